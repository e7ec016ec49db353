//! Deploys a handler's component whenever its file changes.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_contract::ports::Version;
use pumphouse_sandbox::{ComponentError, LoadedHandler, LoadedVersion};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};

use super::grants::wait_for_grants;
use super::scan::{FileState, Scanner};
use crate::watch::RepeatCounter;

/// How much longer a reload waits for the earlier version to start, if the file loads slowly.
const FALLBACK_TIMEOUT: Duration = Duration::from_secs(3);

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
        Self(Scanner::start(interval))
    }

    /// Loads the handler's file, and watches it until the handler is unloaded or dropped. Does
    /// nothing if the handler takes uploads.
    pub async fn watch(&self, handler: &Arc<LoadedHandler>, fallback: Fallback) {
        let Some(path) = handler.component_file() else { return };
        let file = WatchedFile {
            path: path.to_owned(),
            handler: Arc::downgrade(handler),
            states: self.0.add(path, handler),
            content: RepeatCounter::default(),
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

/// A clone notices the same changes, and doesn't hide them from the original.
#[derive(Clone)]
struct WatchedFile {
    path: PathBuf,
    handler: Weak<LoadedHandler>,
    states: watch::Receiver<FileState>,
    /// The digest of a file whose metadata keeps changing.
    content: RepeatCounter<Option<String>>,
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
            fallback = fallback.filter(|_| handler.current().is_none());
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
        let (states, handler) = (self.states.clone(), self.handler.clone());
        let retry = async {
            sleep(retry_after?).await;
            wait_for_grants(&handler).await;
            (*states.borrow() != FileState::Resized).then_some(())
        };

        tokio::select! {
            written = self.wait_until_written() => written,
            Some(()) = retry => Some(()),
        }
    }

    /// Waits until the file has changed and is no longer being written.
    async fn wait_until_written(&mut self) -> Option<()> {
        loop {
            self.states.changed().await.ok()?;
            let state = *self.states.borrow_and_update();
            match state {
                FileState::Resized => self.content = RepeatCounter::default(),
                FileState::Touched => {
                    let digest = self.handler.upgrade()?.read_digest(&self.path).await;
                    if self.content.record(digest) == 2 {
                        return Some(());
                    }
                }
                FileState::Stable => return Some(()),
            }
        }
    }
}

async fn fall_back(handler: &LoadedHandler, version: Option<Arc<LoadedVersion>>) {
    if let Some(version) = version
        && let Err(error) = handler.inherit(&version).await
    {
        tracing::debug!(handler = handler.name(), %error, "earlier handler version not usable");
    }
}
