//! Measures where the tests spend their time. Processor times come from Linux's `/proc`.

use std::fmt::{self, Display, Formatter};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

/// The unit of the times in `/proc`.
const TICK: Duration = Duration::from_millis(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What one run of a program took.
#[derive(Debug, Default)]
pub(crate) struct Times {
    pub(crate) wall: Duration,
    /// The processor time of the program, and of the processes that it has waited for. This leaves
    /// out a server that its tests share, because that ends after the program.
    pub(crate) processor: Option<Duration>,
    /// The idle time of all the machine's cores together, while the program ran.
    pub(crate) idle: Option<Duration>,
}

impl Times {
    /// The headings of the columns that [`Display`] writes.
    pub(crate) const HEADINGS: &str = "      wall  processor idle cores";

    /// Runs the command to its end.
    pub(crate) fn measure(command: &mut Command) -> io::Result<(ExitStatus, Self)> {
        let (started, idle_before) = (Instant::now(), idle_since_boot());
        let mut child = command.spawn()?;
        let processor = wait_for_processor_time(child.id());
        let status = child.wait()?;

        let idle = idle_since_boot().zip(idle_before).map(|(now, then)| now.saturating_sub(then));
        Ok((status, Self { wall: started.elapsed(), processor, idle }))
    }
}

impl Display for Times {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let processor = self.processor.map(|time| format!("{} s", time.as_secs()));
        let idle_cores = self.idle.map(|idle| format!("{:.1}", idle.div_duration_f64(self.wall)));
        let [processor, idle_cores] = [processor, idle_cores].map(Option::unwrap_or_default);
        write!(f, "{:>8} s {processor:>10} {idle_cores:>10}", self.wall.as_secs())
    }
}

/// Waits until the process has ended, and returns its processor time. Linux keeps the figures of an
/// ended process until `Child::wait` collects it, so call this first.
fn wait_for_processor_time(process: u32) -> Option<Duration> {
    loop {
        let line = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
        let (_name, fields) = line.rsplit_once(") ")?;
        let has_ended = fields.starts_with('Z');
        if has_ended {
            // `utime`, `stime`, `cutime` and `cstime` in `man proc_pid_stat`.
            return add_ticks(fields.split(' ').skip(11).take(4));
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn idle_since_boot() -> Option<Duration> {
    // `idle` and `iowait` in `man proc_stat`.
    add_ticks(fs::read_to_string("/proc/stat").ok()?.split_whitespace().skip(4).take(2))
}

fn add_ticks<'a>(fields: impl Iterator<Item = &'a str>) -> Option<Duration> {
    fields.map(|ticks| Some(TICK.mul_f64(ticks.parse().ok()?))).sum()
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn the_processor_time_includes_children_but_no_waiting() {
        // A child loops until its limit of one second of processor time ends it. Then the shell
        // sleeps for a second, which must not count.
        let script = "(ulimit -c 0; ulimit -t 1; while :; do :; done); sleep 1; exit 3";
        let (status, times) = Times::measure(Command::new("sh").args(["-c", script])).unwrap();

        assert_eq!(status.code(), Some(3));
        assert!((0.5..1.9).contains(&times.processor.unwrap().as_secs_f64()), "{times:?}");
        assert!(times.idle.is_some());
    }
}
