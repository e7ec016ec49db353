//! Adds this host's dead letters to the store's index in the background, so that rejecting a
//! message never waits for the database.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_store::dead_letters::{
    DeadLetter, MAX_RECORDED_BYTES, StoredLetter, is_job_share, room_in_share, stored_size,
};
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::insert::{insert, read_shares};
use super::queue::Queue;
use crate::database::{Database, Result};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Owns the background task. Dropping it loses the entries that still wait, but not the dead
/// letters: those are at the broker, where `pumphouse dead-letters --scan` finds them.
pub(super) struct Recorder {
    writer: Arc<Writer>,
    _task: AbortOnDropHandle<()>,
}

struct Writer {
    database: Arc<Database>,
    queue: Mutex<Queue>,
    has_letters: Notify,
    progress: watch::Sender<Progress>,
    /// The tenants whose latest dead letter was dropped. The warning isn't repeated for them.
    warned_dropped: Mutex<HashSet<String>>,
}

#[derive(Default)]
struct Progress {
    /// The dead letters with a lower number in the queue have been written or dropped.
    first_queued: u64,
    is_failing: bool,
}

impl Recorder {
    pub(super) fn spawn(database: Arc<Database>) -> Self {
        let writer = Arc::new(Writer {
            database,
            queue: Mutex::default(),
            has_letters: Notify::new(),
            progress: watch::Sender::default(),
            warned_dropped: Mutex::default(),
        });
        Self { writer: writer.clone(), _task: AbortOnDropHandle::new(tokio::spawn(writer.run())) }
    }

    /// Queues a dead letter. Drops it with a warning if its tenant already has too many in the
    /// queue.
    pub(super) fn push(&self, letter: DeadLetter) {
        let tenant = letter.entry.tenant().to_owned();
        if self.writer.queue.lock().push(letter) {
            self.writer.has_letters.notify_one();
        } else {
            self.writer.warn_dropped(&tenant, "too many of them wait for the database");
        }
    }

    /// Waits until the dead letters that were pushed so far are written or dropped.
    pub(super) async fn written(&self) {
        self.wait(|_| false).await;
    }

    /// Like [`written`](Self::written), but also returns if the last attempt to write has failed.
    pub(super) async fn written_or_failing(&self) {
        self.wait(|progress| progress.is_failing).await;
    }

    async fn wait(&self, gives_up: fn(&Progress) -> bool) {
        let end = self.writer.queue.lock().next_number();
        let is_over = |progress: &Progress| progress.first_queued >= end || gives_up(progress);
        let _ = self.writer.progress.subscribe().wait_for(is_over).await;
    }
}

impl Writer {
    async fn run(self: Arc<Self>) {
        loop {
            let batch = self.queue.lock().next_batch();
            if batch.is_empty() {
                self.has_letters.notified().await;
                continue;
            }

            match self.write(&batch).await {
                Ok(()) => {
                    self.queue.lock().remove(&batch);
                    self.report_progress(false);
                }
                Err(error) => {
                    if !self.report_progress(true) {
                        tracing::warn!(%error, "dead letters not indexed yet; retrying");
                    }
                    sleep(RETRY_DELAY).await;
                }
            }
        }
    }

    /// Wakes those who wait for writes. Returns whether the previous attempt to write had failed.
    fn report_progress(&self, is_failing: bool) -> bool {
        let first_queued = self.queue.lock().first_number();
        self.progress.send_replace(Progress { first_queued, is_failing }).is_failing
    }

    /// Writes the dead letters that fit into their tenants' shares, and drops the others. Hosts
    /// that write at the same moment can exceed a share, each by one batch.
    async fn write(&self, batch: &[(u64, DeadLetter)]) -> Result<()> {
        let mut shares = read_shares(&self.database).await?;
        shares.retain(|share, _| !is_job_share(share));
        let mut all: i64 = shares.values().sum();

        let mut letters = Vec::new();
        for (_, letter) in batch {
            let (tenant, size) = (letter.entry.tenant(), stored_size(&letter.message));
            let own = shares.entry(tenant.to_owned()).or_default();
            if size > room_in_share(MAX_RECORDED_BYTES, *own, all) {
                self.warn_dropped(tenant, "the tenant's share of the index is full");
                continue;
            }

            *own += size;
            all += size;
            letters.push(StoredLetter { is_own: true, ..letter.clone().into() });
        }
        insert(&self.database, None, &letters).await?;

        let mut warned = self.warned_dropped.lock();
        for letter in &letters {
            warned.remove(letter.entry.tenant());
        }
        Ok(())
    }

    fn warn_dropped(&self, tenant: &str, problem: &str) {
        if self.warned_dropped.lock().insert(tenant.to_owned()) {
            tracing::warn!(
                tenant,
                problem,
                "dead letters not indexed; `pumphouse dead-letters --scan` finds them"
            );
        }
    }
}
