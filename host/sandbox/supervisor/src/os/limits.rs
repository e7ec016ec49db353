//! Checks whether the operating system's limits suffice for the handlers in memory.

use std::fs;

use pumphouse_protocol::common::OPEN_FILES;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Each component in memory keeps the file with its compiled code open, because the initial pages
/// of each instance's memory are mapped from that file.
const FILES_PER_COMPONENT: u64 = 1;
/// Code, read-only data and writable data have separate mappings.
const MAPS_PER_COMPONENT: u64 = 4;
/// Further open files, for connections, folders and the compiler's pipes. Also covers the
/// components that load before the ones that they replace are gone.
const SPARE_FILES: u64 = 256;
const SPARE_MAPS: u64 = 4_096;

/// macOS reports no hard limit on open files, but may refuse a soft limit above this one.
const MACOS_OPEN_MAX: u64 = 10_240;

/// Raises the soft limit on open files to the hard limit, which needs no privileges. Returns the
/// new limit, or `None` if there is none.
pub fn raise_open_files() -> Option<u64> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raise_to = |current| setrlimit(Resource::Nofile, Rlimit { current, maximum });

    if raise_to(maximum).is_err() && current.is_some_and(|current| current < MACOS_OPEN_MAX) {
        let _ = raise_to(Some(MACOS_OPEN_MAX));
    }
    getrlimit(Resource::Nofile).current
}

/// Returns a warning for each limit of the operating system that is too low for this many
/// components in memory. Includes the files and mappings that this process already has, so call it
/// after creating the sandbox.
#[must_use]
pub fn check_system_limits(components: usize) -> Vec<String> {
    let components = components as u64;
    check_open_files(components).into_iter().chain(check_memory_maps(components)).collect()
}

fn check_open_files(components: u64) -> Option<String> {
    let in_use = fs::read_dir(OPEN_FILES).map_or(0, Iterator::count) as u64;
    let needed = FILES_PER_COMPONENT.saturating_mul(components) + SPARE_FILES + in_use;
    let limit = getrlimit(Resource::Nofile).current.filter(|limit| *limit < needed)?;
    Some(format!(
        "the limit on open files is {limit}, and the handlers in memory may need {needed}; \
         run `ulimit -Hn {needed}`, or set `LimitNOFILE={needed}` in the service's unit"
    ))
}

/// Checks the limit on memory mappings, which only Linux has.
fn check_memory_maps(components: u64) -> Option<String> {
    let maps = fs::read("/proc/self/maps").unwrap_or_default();
    let in_use = maps.iter().filter(|byte| **byte == b'\n').count() as u64;
    let needed = MAPS_PER_COMPONENT.saturating_mul(components) + SPARE_MAPS + in_use;
    let limit = fs::read_to_string("/proc/sys/vm/max_map_count").ok()?;
    let limit = limit.trim().parse::<u64>().ok().filter(|limit| *limit < needed)?;
    Some(format!(
        "the limit on memory maps is {limit}, and the handlers in memory may need {needed}; \
         run `sysctl vm.max_map_count={needed}`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
    fn on_linux_a_limit_that_is_too_low_is_reported_with_the_value_to_set() {
        assert_eq!(check_system_limits(0), Vec::<String>::new());
        let warning = check_system_limits(u32::MAX as usize).pop().unwrap();
        let (_, needed) = warning.trim_end_matches('`').split_once("vm.max_map_count=").unwrap();
        assert!(needed.parse::<u64>().unwrap() > 4 * u64::from(u32::MAX), "{warning}");
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
    fn on_linux_the_soft_limit_becomes_the_hard_one() {
        let raised = raise_open_files();
        let limits = getrlimit(Resource::Nofile);
        assert_eq!((limits.current, limits.maximum), (raised, raised));
    }
}
