//! Makes a handler run the component in its `component` file, and loads the file again whenever it
//! changes. If the new file can't be used, the handler keeps its code, and its status says why.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_sandbox::{ComponentError, Fingerprint};
use tokio::sync::oneshot;

use super::activator::{Activator, Code};
use crate::watch::{Scan, Scanner, Watch};

/// Limits how often the host scans the component files. If a scan takes 10 ms of processor time,
/// the next one starts at least 1.92 s later. So scanning uses less than 1% of a core, however many
/// files there are.
const DELAY_FACTOR: u32 = 192;

/// Checks the files at this interval, or less often if there are thousands.
pub(super) fn start_scanner(interval: Duration) -> Scanner {
    Scanner::start(move |cpu_time| interval.max(cpu_time.saturating_mul(DELAY_FACTOR)))
}

#[derive(Clone)]
pub(super) struct FileFollower {
    activator: Arc<Activator>,
    path: PathBuf,
    watch: Watch<Fingerprint>,
}

impl FileFollower {
    pub(super) fn new(activator: Arc<Activator>, path: &Path, scanner: &Scanner) -> Self {
        let (scanned, owner) = (path.to_owned(), Arc::downgrade(&activator));
        let read = move || (owner.strong_count() > 0).then(|| Fingerprint::read(&scanned));
        Self {
            activator,
            path: path.to_owned(),
            watch: scanner.watch(Fingerprint::read(path), read),
        }
    }

    /// Loads the file now and after each change. Drops `first_attempt` when the first load has
    /// succeeded or failed, which wakes the start or the reload that waits for it.
    pub(super) async fn run(mut self, first_attempt: oneshot::Sender<()>) -> Option<()> {
        let (mut first_attempt, mut failures) = (Some(first_attempt), 0_u32);
        loop {
            let error = self.load().await.err().map(|error| error.with_path(&self.path));
            let handler = &self.activator.loaded;
            match error.as_ref().map(|error| &error.cause) {
                // The file changed while it was being loaded. The status needn't show that, because
                // the file is loaded again when it stops changing.
                Some(ComponentError::FileChanged) => {}
                // The sandbox already shows missing grants in the handler's status.
                None | Some(ComponentError::MissingGrants(_)) => handler.set_problem(None),
                Some(_) => handler.set_problem(error.as_ref().map(ToString::to_string)),
            }
            drop(first_attempt.take());

            let retry = error.and_then(|it| Some((it.cause.retry_after(failures)?, it.cause)));
            failures = if retry.is_some() { failures.saturating_add(1) } else { 0 };
            self.wait_for_next_attempt(retry).await?;
        }
    }

    async fn load(&self) -> Result<(), ComponentError> {
        let Self { activator, path, .. } = self;
        // The digest shows whether the file still has the handler's earlier code. If there is no
        // earlier code, reading the file for the digest would only delay the start.
        let digest = if activator.has_earlier_code() {
            activator.loaded.read_digest(path).await
        } else {
            None
        };

        tokio::select! {
            result = activator.reconcile(Code::File(path), digest.as_deref()) => result,
            Some(()) = self.clone().wait_until_replaced(digest.clone()) => {
                Err(ComponentError::FileChanged)
            }
        }
    }

    /// Returns when the file's content differs from the content that is being loaded. `digest`
    /// identifies that content, if the caller has read it.
    async fn wait_until_replaced(mut self, digest: Option<String>) -> Option<()> {
        loop {
            self.wait_until_written().await?;
            let handler = &self.activator.loaded;
            let Some(new) = handler.read_digest(&self.path).await else { continue };
            // The status field `compiling` is the digest of the component that is being compiled.
            if Some(new) != digest.clone().or_else(|| handler.status().compiling) {
                return Some(());
            }
        }
    }

    /// Waits until the file has changed, or until the failed load should be retried. `retry` has
    /// the delay and the last error. Returns `None` if the file is no longer watched.
    async fn wait_for_next_attempt(
        &mut self,
        retry: Option<(Duration, ComponentError)>,
    ) -> Option<()> {
        let (watch, activator) = (self.watch.clone(), self.activator.clone());
        let retry = async {
            let (delay, error) = retry?;
            activator.wait_for_retry(&error, delay).await;
            // Don't retry with a file that is still being written. The other branch waits for it.
            (!is_resized(&watch.last_scan())).then_some(())
        };

        tokio::select! {
            written = self.wait_until_written() => written,
            Some(()) = retry => Some(()),
        }
    }

    /// Waits until the file has changed and is no longer being written.
    async fn wait_until_written(&mut self) -> Option<()> {
        let (handler, path) = (&self.activator.loaded, &self.path);
        let read_digest = |scan: &Scan<Fingerprint>| {
            let is_resized = is_resized(scan);
            async move {
                if is_resized {
                    return None;
                }
                // An unreadable file counts as empty content. So the wait ends for such a file too,
                // and the next load reports the problem.
                Some(handler.read_digest(path).await.unwrap_or_default().into_bytes())
            }
        };
        self.watch.written(read_digest).await.map(drop)
    }
}

/// Whether the file's size has changed between the last two scans. Such a file is probably still
/// being written, so it isn't worth reading.
fn is_resized(scan: &Scan<Fingerprint>) -> bool {
    scan.now.size != scan.before.size
}
