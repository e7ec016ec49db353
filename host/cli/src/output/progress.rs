//! Shows on standard error that a slow step is still running.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use indicatif::ProgressBar;

use crate::exit::note;

const FIRST_DELAY: Duration = Duration::from_secs(2);
const INTERVAL: Duration = Duration::from_secs(10);

/// Prints lines such as `still building (12s)` until it is dropped. Unlike a spinner, they work in
/// a log file, and between the lines of a build tool.
pub(crate) struct ProgressLines {
    stop: Sender<()>,
    /// The thread that prints the lines. `None` if it couldn't start, and the step then runs
    /// silently.
    thread: Option<JoinHandle<()>>,
}

impl ProgressLines {
    pub(crate) fn start(activity: &'static str) -> Self {
        Self::spawn(FIRST_DELAY, INTERVAL, move |elapsed| {
            note(format!("still {activity} ({}s)", elapsed.as_secs()));
        })
    }

    /// Starts the lines only if `spinner` is hidden, as it is without a terminal.
    pub(crate) fn start_if_hidden(spinner: &ProgressBar, activity: &'static str) -> Option<Self> {
        spinner.is_hidden().then(|| Self::start(activity))
    }

    fn spawn(
        mut delay: Duration,
        interval: Duration,
        show: impl Fn(Duration) + Send + 'static,
    ) -> Self {
        let started = Instant::now();
        let (stop, stopped) = mpsc::channel();
        let thread = thread::Builder::new().spawn(move || {
            while stopped.recv_timeout(delay) == Err(RecvTimeoutError::Timeout) {
                show(started.elapsed());
                delay = interval;
            }
        });
        Self { stop, thread: thread.ok() }
    }
}

impl Drop for ProgressLines {
    /// Waits for the thread, so that no line follows the step's result.
    fn drop(&mut self) {
        let _ = self.stop.send(());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(delay: Duration) -> (ProgressLines, mpsc::Receiver<Duration>) {
        let (sender, shown) = mpsc::channel();
        (ProgressLines::spawn(delay, delay, move |elapsed| sender.send(elapsed).unwrap()), shown)
    }

    #[test]
    fn a_quick_step_shows_nothing() {
        let (progress, shown) = start(Duration::from_secs(60));
        drop(progress);
        assert_eq!(shown.try_recv(), Err(mpsc::TryRecvError::Disconnected));
    }

    #[test]
    fn a_slow_step_shows_its_duration_repeatedly() {
        let (progress, shown) = start(Duration::from_millis(1));
        let (first, second) = (shown.recv().unwrap(), shown.recv().unwrap());
        drop(progress);
        assert!(first < second);
    }
}
