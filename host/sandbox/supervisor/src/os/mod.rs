//! What the supervisor needs from the operating system.

mod limits;
mod memory;
mod process_id;

use std::fs::File;
use std::path::PathBuf;

pub use limits::{check_system_limits, raise_open_files};
pub use memory::host_memory;
pub(crate) use memory::machine_memory;
pub(crate) use process_id::ProcessId;

/// The path of the running program. Only on Linux does it lead to the same program after its file
/// was replaced. Empty if the system doesn't know it.
pub(crate) fn this_program() -> PathBuf {
    if cfg!(target_os = "linux") {
        return "/proc/self/exe".into();
    }
    // The path may be relative, or a link that an upgrade changes.
    std::env::current_exe().and_then(std::fs::canonicalize).unwrap_or_default()
}

/// Whether the file's content counts as memory, as on tmpfs.
#[cfg(target_os = "linux")]
pub(crate) fn is_in_memory(file: &File) -> bool {
    const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;
    rustix::fs::fstatfs(file).is_ok_and(|mount| mount.f_type == TMPFS_MAGIC)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn is_in_memory(_file: &File) -> bool {
    false
}
