//! How much memory the host has.

use std::fs;
use std::path::Path;

/// Applies if the system doesn't say how much memory it has.
const UNLIMITED: u64 = 1 << 50;

/// The memory that the host may use, in bytes: the machine's memory, or its container's limit if
/// that is lower. Other systems than Linux count as unlimited.
#[must_use]
pub fn host_memory() -> u64 {
    let container = read_cgroup_limit(|path| fs::read_to_string(path).ok());
    machine_memory().min(container.unwrap_or(UNLIMITED))
}

/// The machine's memory in bytes, regardless of any container's limit.
pub(crate) fn machine_memory() -> u64 {
    read_machine_memory(|path| fs::read_to_string(path).ok()).unwrap_or(UNLIMITED)
}

fn read_machine_memory(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let text = read(Path::new("/proc/meminfo"))?;
    let kib = text.strip_prefix("MemTotal:")?.split_whitespace().next()?;
    Some(kib.parse::<u64>().ok()? * 1024)
}

/// The lowest limit of this process's cgroup and its ancestors. See cgroups(7).
fn read_cgroup_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    groups.lines().find_map(|line| {
        let (_id, rest) = line.split_once(':')?;
        // The line for cgroup v2 names no controller. With v1, each controller has a line.
        let (mount, group, file) = match rest.split_once(":/")? {
            ("", group) => ("/sys/fs/cgroup", group, "memory.max"),
            ("memory", group) => ("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes"),
            _ => return None,
        };

        let limit = |group| read(&Path::new(mount).join(group).join(file))?.trim().parse().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files<'a>(files: &'a [(&str, &str)]) -> impl Fn(&Path) -> Option<String> + 'a {
        |path| Some(files.iter().find(|(name, _)| Path::new(name) == path)?.1.to_owned())
    }

    #[test]
    fn limits_are_found_in_a_service_and_in_a_container() {
        let service = [
            ("/proc/meminfo", "MemTotal:     9 kB\nMemFree:      1 kB\n"),
            ("/proc/self/cgroup", "0::/a.slice/b.service\n"),
            ("/sys/fs/cgroup/a.slice/b.service/memory.max", "max\n"),
            ("/sys/fs/cgroup/a.slice/memory.max", "4096\n"),
        ];
        assert_eq!(read_machine_memory(files(&service)), Some(9 * 1024));
        assert_eq!(read_cgroup_limit(files(&service)), Some(4096));
        assert_eq!(read_cgroup_limit(files(&service[..3])), None);

        // With cgroup v1, a container sees its own group at the top of the mount.
        let container = [
            ("/proc/self/cgroup", "5:cpu:/docker/1\n4:memory:/docker/1\n0::/\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "8192\n"),
        ];
        assert_eq!(read_cgroup_limit(files(&container)), Some(8192));
    }
}
