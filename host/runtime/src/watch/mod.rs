//! Notices when files have changed and are no longer being written. The configuration, the handlers'
//! components and the sources in `pumphouse dev` are all watched this way.
//!
//! It polls, because notifications miss changes on network file systems and behind links. Programs
//! write a file in several steps, so a change counts only when two scans in a row agree.

pub(crate) mod config;

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use crate::error::run_blocking;

/// How often a host checks its files.
pub(crate) const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// Scans for one [`Watch`]. Returns false when that has ended.
type Check = Box<dyn Fn() -> bool + Send>;

/// One task that scans for many watches. It ends when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct Scanner(mpsc::UnboundedSender<Check>);

impl Scanner {
    /// `delay` gets the processor time of a scan, and says how long to wait before the next one.
    /// Needs a Tokio runtime.
    pub fn start(delay: impl Fn(Duration) -> Duration + Send + 'static) -> Self {
        let (sender, added) = mpsc::unbounded_channel();
        tokio::spawn(scan_repeatedly(added, delay));
        Self(sender)
    }

    /// Watches the metadata that `read` returns, until that is `None`. The first scan compares it
    /// with `known`.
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
    /// Returns whether to wake the watch: for each change, and once more when the changes end.
    fn advance(&mut self, now: T) -> bool {
        let was_changing = self.is_changing();
        self.before = std::mem::replace(&mut self.now, now);
        was_changing || self.is_changing()
    }

    fn is_changing(&self) -> bool {
        self.before != self.now
    }
}

/// The changes of a file or a folder. A clone sees the same ones, and hides none from the original.
#[derive(Clone)]
pub struct Watch<T> {
    scans: watch::Receiver<Scan<T>>,
    /// The content after the last change of metadata, and how often it was found again since.
    content: Option<Vec<u8>>,
    repeats: u64,
}

impl<T: Clone + PartialEq> Watch<T> {
    /// Waits until a change is complete, and returns the new metadata. `None` if the watch has
    /// ended. Cancel-safe.
    ///
    /// On some network file systems, the metadata never stops changing. So a change is also complete
    /// if `read_content` finds the same bytes twice in a row. It returns `None` if it can't tell.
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

/// Returns the checks that go on, and the processor time of the scan.
fn scan(mut checks: Vec<Check>) -> (Vec<Check>, Duration) {
    let start = thread_cpu_time();
    checks.retain(|check| check());
    (checks, thread_cpu_time().saturating_sub(start))
}

fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}
