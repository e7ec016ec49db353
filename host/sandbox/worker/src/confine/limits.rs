//! Sets the resource limits and the priority of a process that runs or compiles a tenant's
//! handlers.

use std::io;

use rustix::process::{Pid, Resource, Rlimit, getppid, setrlimit};

/// A process on macOS starts with hundreds of GiB of address space, and refuses a lower limit.
pub(crate) const CAN_LIMIT_ADDRESS_SPACE: bool = !cfg!(target_vendor = "apple");

/// Lowers the priority of this process, which must lead its session.
pub(crate) fn lower_process_priority(niceness: i32) -> io::Result<()> {
    rustix::process::nice(niceness)?;

    // With its feature "autogroup", Linux schedules each session as a group, and a process's
    // priority counts only within its session. This sets the session's own priority.
    if cfg!(target_os = "linux") {
        let _ = std::fs::write("/proc/self/autogroup", niceness.to_string());
    }
    Ok(())
}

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
