//! Checks the metadata of all components' files, and reports those that change.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_sandbox::{Fingerprint, LoadedHandler};
use rustix::time::{ClockId, clock_gettime};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use crate::error::run_blocking;

/// The pause after a scan is at least this many times its processor time. So scanning uses less
/// than 1% of a core, however many files there are.
const PAUSE_FACTOR: u32 = 192;

/// How a file has changed since the previous scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileState {
    /// It is probably still being written.
    Resized,
    /// Only its other metadata has changed. On some network file systems, that never ends.
    Touched,
    /// It hasn't changed. This is reported only once after a change.
    Stable,
}

/// The task that scans. It ends when the last clone is dropped.
#[derive(Debug, Clone)]
pub(super) struct Scanner(mpsc::UnboundedSender<ScannedFile>);

impl Scanner {
    pub(super) fn start(interval: Duration) -> Self {
        let (sender, added) = mpsc::unbounded_channel();
        tokio::spawn(scan_repeatedly(added, interval));
        Self(sender)
    }

    /// Reports the changes of a file from now on, until the handler is dropped.
    pub(super) fn add(
        &self,
        path: &Path,
        handler: &Arc<LoadedHandler>,
    ) -> watch::Receiver<FileState> {
        let (state, states) = watch::channel(FileState::Stable);
        let (handler, last_seen) = (Arc::downgrade(handler), Fingerprint::read(path));
        drop(self.0.send(ScannedFile { path: path.to_owned(), handler, last_seen, state }));
        states
    }
}

struct ScannedFile {
    path: PathBuf,
    handler: Weak<LoadedHandler>,
    last_seen: Fingerprint,
    state: watch::Sender<FileState>,
}

impl ScannedFile {
    fn check(&mut self) {
        let now = Fingerprint::read(&self.path);
        let before = std::mem::replace(&mut self.last_seen, now);

        if now.size != before.size {
            self.state.send_replace(FileState::Resized);
        } else if now != before {
            self.state.send_replace(FileState::Touched);
        } else if *self.state.borrow() != FileState::Stable {
            self.state.send_replace(FileState::Stable);
        }
    }
}

async fn scan_repeatedly(mut added: mpsc::UnboundedReceiver<ScannedFile>, interval: Duration) {
    let mut files = Vec::new();
    let mut pause = interval;
    while !added.is_closed() {
        sleep(pause).await;
        files.extend(std::iter::from_fn(|| added.try_recv().ok()));

        let Ok((remaining, cpu_time)) = run_blocking(move || scan(files)).await else { return };
        files = remaining;
        pause = interval.max(cpu_time.saturating_mul(PAUSE_FACTOR));
    }
}

/// Returns the files that are still watched, and the processor time of the scan.
fn scan(mut files: Vec<ScannedFile>) -> (Vec<ScannedFile>, Duration) {
    let start = thread_cpu_time();
    files.retain(|file| file.handler.strong_count() > 0);
    files.iter_mut().for_each(ScannedFile::check);
    (files, thread_cpu_time().saturating_sub(start))
}

fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}
