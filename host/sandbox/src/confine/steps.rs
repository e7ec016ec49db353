//! Applies the parts of the confinement in order, and records those that fail.

use std::io;

use rustix::process::Resource;

use super::{Step, linux};
use crate::os::set_limit;

/// A process that is partly confined, and can still start threads.
#[must_use]
pub(crate) struct Confinement {
    missing: Vec<String>,
}

impl Confinement {
    /// The process must have only one thread, and need no descriptor except the standard three.
    pub(crate) fn begin() -> Self {
        let confinement = Self { missing: Vec::new() };
        confinement.apply(&[("resource limits", forbid_writing_files)]).apply(linux::FIRST_STEPS)
    }

    /// Confines all threads, and forbids new ones. Returns the parts that the system has refused, as
    /// `PART: ERROR`.
    pub(crate) fn finish(self) -> Vec<String> {
        self.apply(linux::LAST_STEPS).missing
    }

    fn apply(mut self, steps: &[Step]) -> Self {
        for (name, step) in steps {
            self.missing.extend(step().err().map(|error| format!("{name}: {error}")));
        }
        self
    }
}

fn forbid_writing_files() -> io::Result<()> {
    set_limit(Resource::Fsize, 0, 0)?;
    set_limit(Resource::Core, 0, 0)
}
