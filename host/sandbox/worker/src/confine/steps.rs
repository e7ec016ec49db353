//! Confines this process, so that it can't reach files, sockets or other processes. Applies the
//! parts of the confinement in order, and records those that fail.

use std::io;

use pumphouse_contract::isolation::{ConfinementPart, MissingPart};
use rustix::process::Resource;

use super::limits::set_limit;
use super::{Step, linux};

/// A process that is partly confined, and can still start threads.
#[must_use]
pub(crate) struct Confinement {
    missing: Vec<MissingPart>,
}

impl Confinement {
    /// Applies every part except seccomp. The process must have only one thread, and need no
    /// descriptor except the standard three.
    pub(crate) fn begin() -> Self {
        let confinement = Self { missing: Vec::new() };
        confinement
            .apply(&[(ConfinementPart::ResourceLimits, forbid_writing_files)])
            .apply(linux::FIRST_STEPS)
    }

    /// Confines all threads, and forbids new ones. Returns the parts that the system has refused.
    pub(crate) fn finish(self) -> Vec<MissingPart> {
        self.apply(linux::LAST_STEPS).missing
    }

    fn apply(mut self, steps: &[Step]) -> Self {
        for (part, step) in steps {
            if let Err(error) = step() {
                self.missing.push(MissingPart { part: *part, error: error.to_string() });
            }
        }
        self
    }
}

fn forbid_writing_files() -> io::Result<()> {
    set_limit(Resource::Fsize, 0, 0)?;
    set_limit(Resource::Core, 0, 0)
}
