//! Deploys a handler's component whenever its file changes.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_contract::ports::Version;
use pumphouse_sandbox::{ComponentError, Fingerprint, LoadedHandler, LoadedVersion};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::grants::wait_for_grants;
use crate::watch::{Scan, Scanner, Watch};

/// How much longer a reload waits for the earlier version to start, if the file loads slowly.
const FALLBACK_TIMEOUT: Duration = Duration::from_secs(3);

/// The delay after a scan is at least this many times its processor time. So scanning uses less
/// than 1% of a core, however many files there are.
const DELAY_FACTOR: u32 = 192;

/// Keeps handlers up to date with their `component` files. A file that can't be used changes
/// nothing, and the handler's status says why.
#[derive(Debug, Clone)]
pub struct ComponentWatcher(Scanner);

/// What a handler does until its file is loaded.
#[derive(Debug, Clone, Default)]
pub struct Fallback {
    /// How long to wait for the file. After that, it is loaded in the background.
    pub timeout: Duration,
    /// The version whose component the handler uses meanwhile, with its own limits and grants.
    pub version: Option<Arc<LoadedVersion>>,
}

impl ComponentWatcher {
    /// Checks the files at this interval, or less often if there are thousands. Needs a Tokio
    /// runtime. Watching ends when the last clone is dropped.
    #[must_use]
    pub fn start(interval: Duration) -> Self {
        Self(Scanner::start(move |cpu_time| interval.max(cpu_time.saturating_mul(DELAY_FACTOR))))
    }

    /// Loads the handler's file, and watches it until the handler is unloaded or dropped. Does
    /// nothing if the handler takes uploads.
    pub async fn watch(&self, handler: &Arc<LoadedHandler>, fallback: Fallback) {
        let Some(path) = handler.component_file() else { return };
        let (scanned, owner) = (path.to_owned(), Arc::downgrade(handler));
        let read = move || (owner.strong_count() > 0).then(|| Fingerprint::read(&scanned));
        let file = WatchedFile {
            path: path.to_owned(),
            handler: Arc::downgrade(handler),
            watch: self.0.watch(Fingerprint::read(path), read),
        };

        let (tried, first_attempt) = oneshot::channel();
        tokio::spawn(file.follow(fallback.version.clone(), tried));
        if timeout(fallback.timeout, first_attempt).await.is_err() {
            tracing::debug!(handler = handler.name(), "handler still loading");
            let handler = handler.clone();
            let task = tokio::spawn(async move { fall_back(&handler, fallback.version).await });
            let _ = timeout(FALLBACK_TIMEOUT, task).await;
        }
    }
}

#[derive(Clone)]
struct WatchedFile {
    path: PathBuf,
    handler: Weak<LoadedHandler>,
    watch: Watch<Fingerprint>,
}

impl WatchedFile {
    /// Deploys the file now and after each change. Drops `tried` after the first attempt.
    async fn follow(
        mut self,
        mut fallback: Option<Arc<LoadedVersion>>,
        tried: oneshot::Sender<()>,
    ) {
        let mut tried = Some(tried);
        let mut failures = 0_u32;
        while let Some(handler) = self.handler.upgrade().filter(|handler| !handler.is_unloaded()) {
            let retry_after = self.attempt(&handler, fallback.clone(), failures).await;
            // The earlier version can fail to start too, and then gets another try.
            if handler.current().is_some() {
                fallback = None;
            }
            failures = if retry_after.is_some() { failures.saturating_add(1) } else { 0 };
            drop((handler, tried.take()));

            if self.wait_for_next_attempt(retry_after).await.is_none() {
                return;
            }
        }
    }

    /// Deploys the file, or reports why that failed. Returns when to try the same content again.
    async fn attempt(
        &self,
        handler: &LoadedHandler,
        fallback: Option<Arc<LoadedVersion>>,
        failures: u32,
    ) -> Option<Duration> {
        let error = self.deploy(handler, fallback.as_deref()).await.err()?;
        fall_back(handler, fallback).await;

        let retry_after = error.retry_after(failures);
        match error {
            // That is no problem: the file is deployed when it no longer changes.
            ComponentError::FileChanged => {}
            // The status already shows the problem of the grants.
            ComponentError::MissingGrants(_) => handler.set_problem(None),
            error => handler.set_problem(Some(error.with_path(&self.path).to_string())),
        }
        retry_after
    }

    async fn deploy(
        &self,
        handler: &LoadedHandler,
        fallback: Option<&LoadedVersion>,
    ) -> Result<(), ComponentError> {
        let current = handler.current().map(|version| version.digest().to_owned());
        let previous = current.as_deref().or(fallback.map(Version::digest));
        let digest = match previous {
            Some(_) => handler.read_digest(&self.path).await,
            None => None,
        };
        if current.is_some() && current == digest {
            handler.set_problem(None);
            return Ok(());
        }

        tokio::select! {
            version = handler.prepare(&self.path) => handler.activate(version?),
            Some(()) = self.clone().wait_until_replaced(handler, digest) => {
                Err(ComponentError::FileChanged)
            }
        }
    }

    /// Returns when the file has another content than the one that is being deployed.
    async fn wait_until_replaced(
        mut self,
        handler: &LoadedHandler,
        digest: Option<String>,
    ) -> Option<()> {
        loop {
            self.wait_until_written().await?;
            let Some(new) = handler.read_digest(&self.path).await else { continue };
            if Some(new) != digest.clone().or_else(|| handler.status().compiling) {
                return Some(());
            }
        }
    }

    /// Returns `None` if the file is no longer watched.
    async fn wait_for_next_attempt(&mut self, retry_after: Option<Duration>) -> Option<()> {
        let (watch, handler) = (self.watch.clone(), self.handler.clone());
        let retry = async {
            sleep(retry_after?).await;
            wait_for_grants(&handler).await;
            (!is_resized(&watch.last_scan())).then_some(())
        };

        tokio::select! {
            written = self.wait_until_written() => written,
            Some(()) = retry => Some(()),
        }
    }

    /// Waits until the file has changed and is no longer being written.
    async fn wait_until_written(&mut self) -> Option<()> {
        let (handler, path) = (&self.handler, &self.path);
        let read_digest = |scan: &Scan<Fingerprint>| {
            let handler = if is_resized(scan) { None } else { handler.upgrade() };
            // An unreadable file counts as a content too, so that a deployment reports the problem.
            async move { Some(handler?.read_digest(path).await.unwrap_or_default().into_bytes()) }
        };
        self.watch.written(read_digest).await.map(drop)
    }
}

/// Such a file is probably still being written, so it isn't worth reading.
fn is_resized(scan: &Scan<Fingerprint>) -> bool {
    scan.now.size != scan.before.size
}

async fn fall_back(handler: &LoadedHandler, version: Option<Arc<LoadedVersion>>) {
    if let Some(version) = version
        && let Err(error) = handler.inherit(&version).await
    {
        tracing::debug!(handler = handler.name(), %error, "earlier handler version not usable");
    }
}
