//! The steps that confine a worker or a compiler on Linux, so that a handler that escapes from
//! WebAssembly still can't reach files, the network or other processes.

mod emulate;
mod seccomp;

use std::os::fd::RawFd;
use std::{fs, io};

use landlock::{ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetStatus, Scope};
use pumphouse_contract::isolation::ConfinementPart;
use pumphouse_protocol::common::OPEN_FILES;
use rustix::thread::{CapabilitySet, CapabilitySets, set_capabilities};
use wasmtime::PoolingAllocationConfig;

use super::Step;

/// These steps affect only the calling thread and those that it starts later, so they must run
/// before the process has other threads.
pub(super) const FIRST_STEPS: &[Step] = &[
    (ConfinementPart::InheritedFiles, close_inherited_files),
    (ConfinementPart::OomScore, die_first_without_memory),
    (ConfinementPart::Capabilities, drop_capabilities),
    (ConfinementPart::Landlock, apply_landlock),
];

pub(super) const LAST_STEPS: &[Step] = &[(ConfinementPart::Seccomp, seccomp::apply)];

/// Whether this system lets workers confine themselves with seccomp.
#[must_use]
#[expect(unsafe_code, reason = "no safe function asks this")]
pub fn has_seccomp() -> bool {
    // SAFETY: the pointer to the filter is null, so the call changes nothing. If seccomp is
    // allowed, the call fails with `EFAULT`.
    unsafe { libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, 0, 0_usize) };
    io::Error::last_os_error().raw_os_error() == Some(libc::EFAULT)
}

/// Closes all descriptors except the standard three. The host may have inherited descriptors
/// without close-on-exec, which would then be open here too.
#[expect(unsafe_code, reason = "closes descriptors that have no owner")]
fn close_inherited_files() -> io::Result<()> {
    let entries = fs::read_dir(OPEN_FILES)?.flatten();
    let files: Vec<RawFd> =
        entries.filter_map(|it| it.file_name().to_str()?.parse().ok()).collect();
    for file in files.into_iter().filter(|file| *file > libc::STDERR_FILENO) {
        // SAFETY: the process has one thread and uses none of them. The list includes the folder's
        // own descriptor, and closing that a second time is harmless.
        unsafe { libc::close(file) };
    }
    Ok(())
}

/// Makes the kernel kill this process before the host if the machine runs out of memory.
fn die_first_without_memory() -> io::Result<()> {
    fs::write("/proc/self/oom_score_adj", "1000")
}

/// Drops all Linux capabilities. That matters if the host runs as root.
fn drop_capabilities() -> io::Result<()> {
    let none = CapabilitySet::empty();
    let sets = CapabilitySets { effective: none, permitted: none, inheritable: none };
    Ok(set_capabilities(None, sets)?)
}

/// Denies all access to files, TCP and other processes. Kernels before 6.12 enforce only a part of
/// this, but all that have Landlock deny files.
fn apply_landlock() -> io::Result<()> {
    // Makes the engine open `/proc/self/pagemap` while it still can.
    PoolingAllocationConfig::is_pagemap_scan_available();

    let restrict = || {
        Ruleset::default()
            .handle_access(AccessFs::from_all(ABI::V6))?
            .handle_access(AccessNet::from_all(ABI::V6))?
            .scope(Scope::from_all(ABI::V6))?
            .create()?
            .restrict_self()
    };
    if restrict().map_err(io::Error::other)?.ruleset == RulesetStatus::NotEnforced {
        return Err(io::Error::other("the kernel lacks it, or the container forbids it"));
    }
    Ok(())
}
