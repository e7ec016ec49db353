//! Takes away a process's access to files, sockets and other processes. None of it needs
//! privileges.
//!
//! seccomp allows only the system calls for computing, and for using descriptors that the process
//! already has. Landlock denies files, connections and signals a second time.

pub(crate) mod limits;
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod linux;
mod steps;

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, RawFd};

use pumphouse_contract::isolation::ConfinementPart;
use pumphouse_protocol::common::OPEN_FILES;

pub use linux::has_seccomp;
pub(crate) use steps::Confinement;

/// A part of the confinement, and the function that applies it.
type Step = (ConfinementPart, fn() -> io::Result<()>);

#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
mod linux {
    /// Whether this system lets workers confine themselves with seccomp.
    #[must_use]
    pub fn has_seccomp() -> bool {
        false
    }

    pub(super) const FIRST_STEPS: &[super::Step] = &[];
    pub(super) const LAST_STEPS: &[super::Step] =
        &[(super::ConfinementPart::Seccomp, || Err(std::io::ErrorKind::Unsupported.into()))];
}

thread_local! {
    /// The descriptor that the next attempt to open a file gets in a confined process. See
    /// [`with_path`].
    static NEXT_FILE: Cell<Option<RawFd>> = const { Cell::new(None) };
}

/// Calls `open` with a path that leads to the file, even in a confined process, and returns its
/// result. This is needed because the engine can map a component only by its path.
///
/// A confined process can't really open the path. Its attempt returns the descriptor of `file`
/// itself, which `open` then owns. If the descriptor wasn't taken over like this, `file` is
/// returned too.
pub(crate) fn with_path<T>(file: File, open: impl FnOnce(&str) -> T) -> (T, Option<File>) {
    let file = std::mem::ManuallyDrop::new(file);
    NEXT_FILE.set(Some(file.as_raw_fd()));
    let result = open(&format!("{OPEN_FILES}/{}", file.as_raw_fd()));
    (result, NEXT_FILE.take().map(|_| std::mem::ManuallyDrop::into_inner(file)))
}
