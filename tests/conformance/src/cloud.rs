//! Keeps track of the queues and other resources that the suite creates in a real cloud account, so
//! that a run leaves nothing behind (ADR 99).

use std::fmt::Debug;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{RwLock, watch};
use tokio::time::{sleep, timeout};

const CREATE_TIMEOUT: Duration = Duration::from_secs(120);
const REMOVE_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_REMOVE_ATTEMPTS: u32 = 4;
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// The state that all trials of [`Suite::run_in_cloud`](crate::Suite::run_in_cloud) share.
pub struct CloudRun {
    prefix: String,
    skipped: &'static [(&'static str, &'static str)],
    is_stopped: watch::Sender<bool>,
    /// Each resource that couldn't be removed, with its error.
    leftovers: Mutex<Vec<String>>,
}

impl CloudRun {
    /// Creates a run with a random prefix for its resources. `skipped` has the title of each case
    /// that can't run in the cloud, and the reason.
    #[must_use]
    pub fn new(skipped: &'static [(&'static str, &'static str)]) -> Arc<Self> {
        let random = RandomState::new().hash_one(std::process::id()) >> 16;
        Arc::new(Self {
            prefix: format!("pumphouse-test-{random:012x}-"),
            skipped,
            is_stopped: watch::Sender::new(false),
            leftovers: Mutex::default(),
        })
    }

    /// The prefix with which the names of all this run's resources start.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    pub(crate) fn reason_to_skip(&self, title: &str) -> Option<&'static str> {
        if *self.is_stopped.borrow() {
            return Some("the run was stopped");
        }
        self.skipped.iter().find(|(case, _)| *case == title).map(|(_, reason)| *reason)
    }

    /// Ends the running trials, and skips the others.
    pub(crate) fn stop(&self) {
        self.is_stopped.send_replace(true);
    }

    /// Stops the run on `SIGINT`, `SIGTERM` or `SIGHUP`. Further signals don't interrupt the
    /// removal of resources. Must be called inside a Tokio runtime.
    pub(crate) fn stop_on_signals(self: &Arc<Self>) -> Result<()> {
        for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
            let (mut signals, run) = (signal(kind)?, self.clone());
            tokio::spawn(async move {
                signals.recv().await;
                run.stop();
            });
        }
        Ok(())
    }

    pub(crate) async fn until_stopped<T>(
        &self,
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let mut is_stopped = self.is_stopped.subscribe();
        tokio::select! {
            biased;
            _ = is_stopped.wait_for(|is_stopped| *is_stopped) => bail!("the run was stopped"),
            result = work => result,
        }
    }

    pub(crate) fn ensure_complete(&self) -> Result<()> {
        let leftovers = self.leftovers.lock().join("\n");
        ensure!(leftovers.is_empty(), "these resources may be left; delete them:\n{leftovers}");
        ensure!(!*self.is_stopped.borrow(), "the run was stopped, and has removed its resources");
        Ok(())
    }
}

/// The resources that one trial has created. The trial removes only these, and never searches the
/// account for others.
pub struct Resources<R> {
    run: Arc<CloudRun>,
    created: Mutex<Vec<R>>,
    /// Each creation holds a read lock, so that `remove_all` can wait for them with a write lock.
    creations: Arc<RwLock<()>>,
}

impl<R: Clone + Debug + PartialEq> Resources<R> {
    /// An empty list.
    #[must_use]
    pub fn new(run: Arc<CloudRun>) -> Self {
        Self { run, created: Mutex::default(), creations: Arc::default() }
    }

    /// Records the resources, and then runs `creation`. The creation continues even if the trial is
    /// cancelled. A cancelled request could take effect after the cleanup, and leave its resource
    /// behind.
    ///
    /// # Errors
    /// The creation failed or timed out.
    pub async fn create(
        &self,
        resources: Vec<R>,
        creation: impl Future<Output = Result<()>> + Send + 'static,
    ) -> Result<()> {
        let guard = self.creations.clone().read_owned().await;
        for resource in resources {
            let mut created = self.created.lock();
            if !created.contains(&resource) {
                created.push(resource);
            }
        }

        let task = tokio::spawn(async move {
            let result = timeout(CREATE_TIMEOUT, creation).await;
            if !matches!(result, Ok(Ok(()))) {
                // The resource may exist without being visible yet. Wait, so that the cleanup finds
                // it.
                sleep(RETRY_DELAY).await;
            }
            drop(guard);
            result
        });
        task.await?.context("creating resources")?
    }

    /// Takes a resource off the list, after the trial has removed it itself.
    pub fn forget(&self, resource: &R) {
        self.created.lock().retain(|other| other != resource);
    }

    /// Removes all resources, the newest first. `remove` must succeed for a resource that doesn't
    /// exist. If a removal keeps failing, the whole run stops, so that no more resources are left
    /// behind.
    pub async fn remove_all<F: Future<Output = Result<()>>>(&self, remove: impl Fn(R) -> F) {
        let _guard = self.creations.write().await;
        let mut created = std::mem::take(&mut *self.created.lock());
        while let Some(resource) = created.pop() {
            for attempt in 1..=MAX_REMOVE_ATTEMPTS {
                let error = match timeout(REMOVE_TIMEOUT, remove(resource.clone())).await {
                    Ok(Ok(())) => break,
                    Ok(Err(error)) => error,
                    Err(elapsed) => anyhow::Error::from(elapsed),
                };
                if attempt < MAX_REMOVE_ATTEMPTS {
                    sleep(RETRY_DELAY * attempt).await;
                } else {
                    self.run.leftovers.lock().push(format!("{resource:?}: {error:#}"));
                    self.run.stop();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use anyhow::anyhow;

    use super::*;

    #[test]
    fn each_run_has_another_prefix() {
        assert_ne!(CloudRun::new(&[]).prefix(), CloudRun::new(&[]).prefix());
    }

    #[tokio::test(start_paused = true)]
    async fn the_removal_waits_for_the_creation_of_a_cancelled_trial() {
        let resources = Resources::new(CloudRun::new(&[]));
        let events = Arc::new(Mutex::new(Vec::new()));
        let creator_events = events.clone();
        let creation = resources.create(vec!["queue"], async move {
            sleep(Duration::from_secs(5)).await;
            creator_events.lock().push("created");
            Ok(())
        });
        assert!(timeout(Duration::from_secs(1), creation).await.is_err());

        let remove = |_| {
            events.lock().push("removed");
            ready(Ok(()))
        };
        resources.remove_all(remove).await;
        assert_eq!(*events.lock(), ["created", "removed"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_removal_stops_the_run_and_names_each_resource() {
        let run = CloudRun::new(&[]);
        let resources = Resources::new(run.clone());
        resources.create(vec!["a", "b"], ready(Err(anyhow!("no answer")))).await.unwrap_err();
        resources.remove_all(|_| ready(Err(anyhow!("denied")))).await;

        assert!(run.reason_to_skip("C-2").is_some());
        let error = run.ensure_complete().unwrap_err().to_string();
        assert!(error.ends_with("\"b\": denied\n\"a\": denied"), "{error}");
    }
}
