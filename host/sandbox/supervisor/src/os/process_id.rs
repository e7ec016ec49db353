//! Measures processes.

use std::fs;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

/// The lines of `/proc/PID/status` that make up a process's own memory.
const MEMORY_FIELDS: [&str; 3] = ["RssAnon:", "VmSwap:", "VmPTE:"];

/// Reads what the kernel knows about a process, so the process can't lie about it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProcessId(pub(crate) u32);

impl ProcessId {
    pub(crate) fn signal(self, signal: Signal) {
        if let Some(pid) = Pid::from_raw(self.0.cast_signed()) {
            let _ = kill_process(pid, signal);
        }
    }

    /// The processor time of all its threads.
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "no safe function reads another process's clock")]
    pub(crate) fn cpu_time(self) -> Option<Duration> {
        let mut clock = 0;
        // SAFETY: zero is a valid time, and both functions only write to these variables.
        let time = unsafe {
            let mut time: libc::timespec = std::mem::zeroed();
            let has_clock = libc::clock_getcpuclockid(self.0.cast_signed(), &mut clock) == 0;
            if !has_clock || libc::clock_gettime(clock, &mut time) != 0 {
                return None;
            }
            time
        };
        Some(Duration::new(time.tv_sec.try_into().ok()?, time.tv_nsec.try_into().ok()?))
    }

    #[cfg(not(target_os = "linux"))]
    pub(crate) fn cpu_time(self) -> Option<Duration> {
        None
    }

    /// The process's own memory, in bytes. Leaves out mapped files, because those are the compiled
    /// code that the host has given it. `None` if the process can't be measured.
    pub(crate) fn memory(self) -> Option<u64> {
        // The process chooses its name, which need not be UTF-8.
        let status = fs::read(format!("/proc/{}/status", self.0)).ok()?;
        let status = String::from_utf8_lossy(&status);
        let kib = status.lines().filter_map(|line| {
            let value = MEMORY_FIELDS.iter().find_map(|name| line.strip_prefix(name))?;
            value.trim_end_matches("kB").trim().parse::<u64>().ok()
        });
        kib.reduce(u64::saturating_add).map(|kib| kib * 1024)
    }

    /// Whether its main thread has ended. [`Self::memory`] then finds nothing, although other
    /// threads may still run.
    pub(crate) fn is_zombie(self) -> bool {
        thread_state(format!("/proc/{}/stat", self.0)) == Some(b'Z')
    }

    /// The number of its threads that have a processor or wait for one.
    pub(crate) fn runnable_threads(self) -> usize {
        let threads =
            fs::read_dir(format!("/proc/{}/task", self.0)).into_iter().flatten().flatten();
        threads.filter(|thread| thread_state(thread.path().join("stat")) == Some(b'R')).count()
    }
}

/// Reads a thread's state, such as `R` for running, from a file that begins with `ID (NAME) STATE`.
/// The name may contain parentheses, so this searches from the end.
fn thread_state(stat_file: impl AsRef<std::path::Path>) -> Option<u8> {
    let stat = fs::read(stat_file).ok()?;
    stat.rsplit(|byte| *byte == b')').next()?.get(1).copied()
}
