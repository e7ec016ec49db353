//! Measures the idle time of the host's processors.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

/// The unit of `/proc/stat`. See proc_stat(5).
const TICK: Duration = Duration::from_millis(10);

/// The kernel's counters at one moment. Two readings give the load between them.
#[derive(Debug, Clone, Copy)]
pub struct ProcessorTimes {
    at: Instant,
    /// The number of cores that the host may use, within its container's quota.
    cores: usize,
    /// The idle time of all cores of the machine.
    machine_idle: Duration,
    /// The processor time of the host's cgroup. Zero without cgroup v2.
    group_usage: Duration,
}

impl ProcessorTimes {
    /// Reads the counters now. Returns `None` on other systems than Linux.
    #[must_use]
    pub fn read() -> Option<Self> {
        let read = |path: &Path| fs::read_to_string(path).ok();
        Some(Self {
            at: Instant::now(),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            machine_idle: read_machine_idle(read)?,
            group_usage: read_group_usage(read).unwrap_or_default(),
        })
    }

    /// The unused share of the host's cores, from 0 to 1. It is the lower of the machine's idle
    /// time and the container's unused quota.
    #[must_use]
    pub fn idle_share_since(&self, earlier: &Self) -> f64 {
        let allowed = (self.at - earlier.at).mul_f64(self.cores as f64);
        let unused = allowed.saturating_sub(self.group_usage.saturating_sub(earlier.group_usage));
        let idle = self.machine_idle.saturating_sub(earlier.machine_idle);
        idle.min(unused).div_duration_f64(allowed)
    }
}

/// Reads the idle time of all cores. The first line of `/proc/stat` is
/// `cpu USER NICE SYSTEM IDLE IOWAIT …`. This adds `IOWAIT`, because a core that waits for a disk
/// is idle too.
fn read_machine_idle(read: impl Fn(&Path) -> Option<String>) -> Option<Duration> {
    let text = read(Path::new("/proc/stat"))?;
    let idle = text.split_whitespace().skip(4).take(2);
    let ticks: Option<u64> = idle.map(|field| field.parse::<u64>().ok()).sum();
    Some(TICK.mul_f64(ticks? as f64))
}

/// Reads the processor time that this process's cgroup has used. See the kernel's `cgroup-v2.rst`.
fn read_group_usage(read: impl Fn(&Path) -> Option<String>) -> Option<Duration> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let group = groups.lines().find_map(|line| line.strip_prefix("0::/"))?;
    let stat = read(&Path::new("/sys/fs/cgroup").join(group).join("cpu.stat"))?;
    let micros = stat.lines().find_map(|line| line.strip_prefix("usage_usec "))?;
    micros.parse().ok().map(Duration::from_micros)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_files_are_read() {
        let read = |path: &Path| {
            let text = match path.to_str()? {
                "/proc/stat" => "cpu  1 2 3 400 50 6 7 0 0 0\ncpu0 1 2 3 4 5 6 7 0 0 0\n",
                "/proc/self/cgroup" => "0::/a.slice\n",
                "/sys/fs/cgroup/a.slice/cpu.stat" => "usage_usec 2500000\nuser_usec 1\n",
                _ => return None,
            };
            Some(text.to_owned())
        };
        assert_eq!(read_machine_idle(read), Some(Duration::from_millis(4_500)));
        assert_eq!(read_group_usage(read), Some(Duration::from_millis(2_500)));
    }

    #[test]
    fn idle_cores_beyond_the_containers_quota_do_not_count() {
        let start = Instant::now();
        let times = |[elapsed, machine_idle, group_usage]: [u64; 3]| ProcessorTimes {
            at: start + Duration::from_secs(elapsed),
            cores: 2,
            machine_idle: Duration::from_secs(machine_idle),
            group_usage: Duration::from_secs(group_usage),
        };
        let percent = |seconds| (times(seconds).idle_share_since(&times([0; 3])) * 100.0) as u32;

        assert_eq!(percent([10, 600, 20]), 0, "the quota is used up");
        assert_eq!(percent([10, 0, 5]), 0, "other programs use the machine");
        assert_eq!(percent([10, 600, 5]), 75);
    }
}
