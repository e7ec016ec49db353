//! Checks whether the operating system's limits suffice for the handlers in memory.

use std::fmt;
use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The artifact's file stays open, because the initial pages of a guest's memory are mapped from it.
const FILES_EACH: u64 = 1;
/// Code, read-only data and writable data have separate mappings.
const MAPS_EACH: u64 = 4;
/// For connections, folders, the compiler's pipes, and components that load while others are evicted.
const FILES_SPARE: u64 = 256;
const MAPS_SPARE: u64 = 4_096;

/// A limit of the operating system that is too low.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    /// The limited resource.
    pub what: &'static str,
    /// The current limit.
    pub limit: u64,
    /// The required limit.
    pub needed: u64,
    /// How to raise the limit.
    pub remedy: String,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, limit, needed, remedy } = self;
        write!(
            f,
            "the limit on {what} is {limit}, and the handlers in memory may need {needed}: {remedy}, or lower \
             `host.resident_handlers`"
        )
    }
}

/// Raises the soft limit on open files to the hard limit, which needs no privileges. Returns the new limit, or `None`
/// if there is none.
pub fn raise_open_files() -> Option<u64> {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    if raised.is_ok() { maximum } else { getrlimit(Resource::Nofile).current }
}

/// Returns the limits of the operating system that are too low for `resident` handlers in memory. Includes the files
/// and mappings that this process already has, so call it after creating the sandbox.
#[must_use]
pub fn shortages(resident: usize) -> Vec<Shortage> {
    let resident = resident as u64;
    let files = FILES_EACH.saturating_mul(resident) + FILES_SPARE + open_files();
    let maps = MAPS_EACH.saturating_mul(resident) + MAPS_SPARE + maps();
    let shortage = |what, limit: Option<u64>, needed: u64, remedy: String| {
        let limit = limit.filter(|limit| *limit < needed)?;
        Some(Shortage { what, limit, needed, remedy })
    };
    let of_files = shortage(
        "open files",
        getrlimit(Resource::Nofile).current,
        files,
        format!("`ulimit -Hn {files}`, or `LimitNOFILE={files}` in the service's unit"),
    );
    let of_maps =
        shortage("memory maps", map_limit(), maps, format!("`sysctl vm.max_map_count={maps}`"));
    of_files.into_iter().chain(of_maps).collect()
}

/// Returns `None` if the system has no such limit.
fn map_limit() -> Option<u64> {
    fs::read_to_string("/proc/sys/vm/max_map_count").ok()?.trim().parse().ok()
}

fn open_files() -> u64 {
    fs::read_dir("/proc/self/fd").map_or(0, |entries| entries.count() as u64)
}

fn maps() -> u64 {
    let maps = fs::read("/proc/self/maps").unwrap_or_default();
    maps.iter().filter(|byte| **byte == b'\n').count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_too_low_is_said_with_what_to_raise_it_to() {
        assert_eq!(shortages(0), []);
        let needed = 4 * u64::from(u32::MAX);
        let short = shortages(u32::MAX as usize);
        let maps = short.iter().find(|one| one.what == "memory maps").unwrap();
        assert!(maps.needed > needed && maps.limit < needed);
        let text = maps.to_string();
        for part in [&format!("vm.max_map_count={}", maps.needed), "`host.resident_handlers`"] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn the_soft_limit_becomes_the_hard_one() {
        let raised = raise_open_files();
        let limits = getrlimit(Resource::Nofile);
        assert_eq!((limits.current, limits.maximum), (raised, raised));
    }
}
