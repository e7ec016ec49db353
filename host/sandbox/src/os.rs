//! Everything that the sandbox does differently on Linux and on other Unix systems, such as macOS.
//!
//! `docs/how-it-works/security.md` lists the protections that only Linux has.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use rustix::process::{Pid, Resource, Rlimit, getppid, setrlimit};

const IS_LINUX: bool = cfg!(target_os = "linux");

/// The folder with one entry for each file that this process has open.
pub(crate) const OPEN_FILES: &str = if IS_LINUX { "/proc/self/fd" } else { "/dev/fd" };

/// A process on macOS starts with hundreds of GiB of address space, and refuses a lower limit.
pub(crate) const CAN_LIMIT_ADDRESS_SPACE: bool = !cfg!(target_vendor = "apple");

/// Gives background work about a tenth of the normal share of a busy processor. With the lowest
/// priority, starting a host on a busy machine would take minutes.
const LOW_PRIORITY: i32 = 10;

/// The path of the running program. Only on Linux does it lead to the same program after its file
/// was replaced. Empty if the system doesn't know it.
pub(crate) fn this_program() -> PathBuf {
    if IS_LINUX {
        return "/proc/self/exe".into();
    }
    // The path may be relative, or a link that an upgrade changes.
    std::env::current_exe().and_then(std::fs::canonicalize).unwrap_or_default()
}

/// Lowers the priority of this thread. If that isn't possible, the thread keeps its priority.
pub(crate) fn lower_thread_priority() {
    // On Linux this affects only the calling thread. Elsewhere it would slow the whole host down.
    if IS_LINUX {
        let _ = rustix::process::setpriority_process(None, LOW_PRIORITY);
    }
}

/// Lowers the priority of this process, which must lead its session.
pub(crate) fn lower_process_priority(niceness: i32) -> io::Result<()> {
    rustix::process::nice(niceness)?;

    // If Linux schedules each session as a group, a priority counts only within the session. This
    // sets the session's own priority.
    if IS_LINUX {
        let _ = std::fs::write("/proc/self/autogroup", niceness.to_string());
    }
    Ok(())
}

/// Whether this thread, when it wakes up, waits for a free processor instead of interrupting another
/// thread. Children inherit this. Keeps any other policy that the operator has chosen.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "no safe function sets the scheduling policy")]
pub(crate) fn set_batch_scheduling(is_on: bool) {
    use libc::{SCHED_BATCH, SCHED_OTHER, SYS_sched_getscheduler, SYS_sched_setscheduler};

    let (from, to) = if is_on { (SCHED_OTHER, SCHED_BATCH) } else { (SCHED_BATCH, SCHED_OTHER) };
    let priority: libc::c_int = 0;
    // SAFETY: the kernel only reads the priority. musl has no working functions for these calls.
    unsafe {
        if libc::syscall(SYS_sched_getscheduler, 0) == libc::c_long::from(from) {
            libc::syscall(SYS_sched_setscheduler, 0, to, &raw const priority);
        }
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn set_batch_scheduling(_is_on: bool) {}

/// Makes Linux kill this process when its parent dies. Does nothing on other systems.
pub(crate) fn die_with_parent(parent: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;

    // The parent may have died before the signal was set.
    if getppid() != Pid::from_raw(parent.try_into().map_err(io::Error::other)?) {
        return Err(io::Error::other("the host that started this is gone"));
    }
    Ok(())
}

pub(crate) fn set_limit(resource: Resource, soft: u64, hard: u64) -> io::Result<()> {
    // A process can't raise a limit above the one it inherited.
    let inherited = rustix::process::getrlimit(resource).maximum.unwrap_or(u64::MAX);
    let limits = Rlimit { current: Some(soft.min(inherited)), maximum: Some(hard.min(inherited)) };
    Ok(setrlimit(resource, limits)?)
}

/// Creates a file without a name. On Linux, it needs no disk.
pub(crate) fn memory_file(bytes: &[u8]) -> io::Result<File> {
    #[cfg(target_os = "linux")]
    let mut file =
        File::from(rustix::fs::memfd_create("pumphouse", rustix::fs::MemfdFlags::CLOEXEC)?);
    #[cfg(not(target_os = "linux"))]
    let mut file = tempfile::tempfile()?;

    file.write_all(bytes)?;
    Ok(file)
}

/// Opens a file again for a worker, which must not change it. Other systems than Linux keep the
/// file's access mode, but have no workers.
pub(crate) fn reopen_read_only(file: &File) -> io::Result<File> {
    File::open(format!("{OPEN_FILES}/{}", file.as_raw_fd()))
}

/// Whether the file's pages may be mapped as code.
pub(crate) fn is_executable(file: &File) -> bool {
    const LINUX_NOEXEC: u64 = 8;
    !IS_LINUX
        || rustix::fs::fstatvfs(file).is_ok_and(|mount| mount.f_flag.bits() & LINUX_NOEXEC == 0)
}
