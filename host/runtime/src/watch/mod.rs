//! Notices when files have changed and are no longer being written. The configuration, the
//! handlers' components and the sources in `pumphouse dev` are all watched this way.
//!
//! This module polls, because the system's notifications miss changes on network file systems and
//! behind links. One round of polling is a *scan*. Programs write a file in several steps, so a
//! change counts only when two scans in a row agree.

pub(crate) mod config;

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use crate::error::run_blocking;

/// How often a host checks its files.
pub(crate) const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// Reads the metadata for one [`Watch`]. Returns false when the watch has ended.
type Check = Box<dyn Fn() -> bool + Send>;

/// One task that scans for many watches. It ends when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct Scanner(mpsc::UnboundedSender<Check>);

impl Scanner {
    /// Starts the task. `delay` gets the processor time that the last scan took, and returns how
    /// long to wait before the next scan. Needs a Tokio runtime.
    pub fn start(delay: impl Fn(Duration) -> Duration + Send + 'static) -> Self {
        let (sender, added) = mpsc::unbounded_channel();
        tokio::spawn(scan_repeatedly(added, delay));
        Self(sender)
    }

    /// Watches the metadata that `read` returns. The watch ends when `read` returns `None`. The
    /// first scan compares the metadata with `known`.
    pub fn watch<T>(&self, known: T, read: impl Fn() -> Option<T> + Send + 'static) -> Watch<T>
    where
        T: Clone + PartialEq + Send + Sync + 'static,
    {
        let (sender, scans) = watch::channel(Scan { before: known.clone(), now: known });
        drop(self.0.send(Box::new(move || {
            let Some(now) = read() else { return false };
            sender.send_if_modified(|scan| scan.advance(now));
            true
        })));
        Watch { scans, content: None, repeats: 0 }
    }
}

/// The metadata that the last two scans have found.
#[derive(Clone)]
pub struct Scan<T> {
    pub(crate) before: T,
    pub(crate) now: T,
}

impl<T: PartialEq> Scan<T> {
    /// Records the result of a new scan. Returns whether to wake the watch: after each scan that
    /// finds a change, and after the first scan that finds no more changes.
    fn advance(&mut self, now: T) -> bool {
        let was_changing = self.is_changing();
        self.before = std::mem::replace(&mut self.now, now);
        was_changing || self.is_changing()
    }

    fn is_changing(&self) -> bool {
        self.before != self.now
    }
}

/// The changes of a file or a folder. A clone sees the same changes, and reading a change from the
/// clone doesn't hide it from the original.
#[derive(Clone)]
pub struct Watch<T> {
    scans: watch::Receiver<Scan<T>>,
    /// The content that was read after the last change of the metadata. `repeats` counts how many
    /// reads in a row have found the same content again.
    content: Option<Vec<u8>>,
    repeats: u64,
}

impl<T: Clone + PartialEq> Watch<T> {
    /// Waits until a change is complete, and returns the new metadata. `None` if the watch has
    /// ended. Cancel-safe.
    ///
    /// On some network file systems, the metadata never stops changing. So a change is also
    /// complete if `read_content` finds the same bytes twice in a row. `read_content` returns
    /// `None` if it can't tell what the content is.
    pub async fn written<F>(&mut self, read_content: impl Fn(&Scan<T>) -> F) -> Option<T>
    where
        F: Future<Output = Option<Vec<u8>>>,
    {
        loop {
            self.scans.changed().await.ok()?;
            let scan = self.scans.borrow_and_update().clone();
            if !scan.is_changing() {
                return Some(scan.now);
            }

            let content = read_content(&scan).await;
            let is_repeat = content.is_some() && content == self.content;
            self.repeats = if is_repeat { self.repeats + 1 } else { 0 };
            self.content = content;
            if self.repeats == 1 {
                return Some(scan.now);
            }
        }
    }

    pub(crate) fn last_scan(&self) -> Scan<T> {
        self.scans.borrow().clone()
    }
}

async fn scan_repeatedly(
    mut added: mpsc::UnboundedReceiver<Check>,
    delay: impl Fn(Duration) -> Duration,
) {
    let mut checks = Vec::new();
    let mut cpu_time = Duration::ZERO;
    while !added.is_closed() {
        sleep(delay(cpu_time)).await;
        checks.extend(std::iter::from_fn(|| added.try_recv().ok()));

        let Ok(result) = run_blocking(move || scan(checks)).await else { return };
        (checks, cpu_time) = result;
    }
}

/// Runs each check once. Returns the checks whose watches haven't ended, and the processor time
/// that the scan took.
fn scan(mut checks: Vec<Check>) -> (Vec<Check>, Duration) {
    let start = thread_cpu_time();
    checks.retain(|check| check());
    (checks, thread_cpu_time().saturating_sub(start))
}

fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}
