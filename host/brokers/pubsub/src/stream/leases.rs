//! Extends the leases of buffered messages, and releases messages that can't stay in the buffer.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::ReceivedMessage;
use parking_lot::Mutex;
use pumphouse_contract::Mono;
use tokio::time::{MissedTickBehavior, interval};

use super::Stream;
use super::backlog::{Extensions, LeaseCheck, LeaseState, PushResult, ReleaseOutcome, Releases};
use super::lane::PushedMessage;
use crate::settle::{MAX_BATCH, MAX_DELAY, delay_seconds};

/// How often to check leases.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The subscriptions for which a full buffer was already logged, so that it is logged only once.
static WARNED_BUFFER_FULL: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

impl Stream {
    pub(super) async fn on_push(&self, messages: Vec<ReceivedMessage>, lease: Duration) {
        let largest = messages.iter().map(prost::Message::encoded_len).max();
        self.state.lock().deferrals.note_size(largest.unwrap_or(0));

        let now = self.now();
        let lease_end = now.plus(lease);
        let pushed = messages.into_iter().map(|received| PushedMessage {
            received,
            received_at: now,
            lease_start: now,
            lease_end,
            counted: None,
        });
        let pushed = pushed.collect();
        let _guard = self.release_lock.lock().await;
        let result = self.state.lock().backlog.push(pushed, now);
        self.changed.notify_waiters();
        self.apply_push_result(result).await;
    }

    /// Logs the result of a push, and releases what can't stay.
    async fn apply_push_result(&self, result: PushResult) {
        if result.duplicates > 0 {
            let messages = result.duplicates;
            self.duplicates
                .fetch_add(u64::try_from(messages).unwrap_or(u64::MAX), Ordering::Relaxed);
            tracing::debug!(
                subscription = self.name(),
                messages,
                "message delivered again while it is handled"
            );
        }
        if result.overflow > 0 {
            self.warn_buffer_full();
        }
        self.release(result.releases).await;
    }

    fn warn_buffer_full(&self) {
        let mut warned = WARNED_BUFFER_FULL.lock();
        if warned.insert(self.name().to_owned()) {
            tracing::warn!(
                subscription = self.name(),
                "buffer full: pushed messages are released, and the broker counts a delivery for each"
            );
        }
    }

    /// Releases messages in order, with as few requests as possible.
    pub(super) async fn release(&self, releases: Releases) {
        for (delay, ids) in releases.0 {
            for chunk in ids.chunks(MAX_BATCH) {
                let failed =
                    self.settler.modify_ack_deadline(chunk.to_vec(), delay_seconds(delay)).await;
                self.log_failed_releases(failed.len());
                self.note_releases(chunk.len().saturating_sub(failed.len()), delay);
                self.changed.notify_waiters();
            }
        }
    }

    /// Every message that is released with a delay keeps its place in the stream meanwhile.
    pub(super) fn note_releases(&self, messages: usize, delay: Duration) {
        let (mut state, end) = (self.state.lock(), self.now().plus(delay.min(MAX_DELAY)));
        (0..messages).for_each(|_| state.deferrals.add(end));
    }

    pub(super) fn log_failed_releases(&self, messages: usize) {
        if messages > 0 {
            tracing::error!(
                subscription = self.name(),
                messages,
                "buffered messages not released: they come back when their leases end"
            );
        }
    }

    /// Gives up delivered messages that won't be acknowledged or released, and releases the
    /// buffered messages that have the same ordering keys.
    pub(super) async fn abandon(&self, ack_ids: &[String], lease: LeaseState) {
        let _guard = self.release_lock.lock().await;
        for id in ack_ids {
            let releases = self.state.lock().backlog.abandon(id, lease, self.now());
            self.release(releases).await;
        }
    }

    /// Updates the buffer after an attempt to release a message.
    pub(super) async fn finish_release(&self, ack_id: &str, outcome: ReleaseOutcome) {
        let _guard = self.release_lock.lock().await;
        let result = self.state.lock().backlog.finish_release(ack_id, outcome, self.now());
        self.apply_push_result(result).await;
    }

    /// Extends leases. Returns whether each was extended, and when the extended leases end.
    pub(super) async fn extend(&self, ids: Vec<String>) -> (Extensions, Mono) {
        let requested_at = self.now();
        let lease_end = requested_at.plus(self.lease);
        let mut extensions = Extensions::new();
        for chunk in ids.chunks(MAX_BATCH) {
            let failed =
                self.settler.modify_ack_deadline(chunk.to_vec(), delay_seconds(self.lease)).await;
            extensions.extend(chunk.iter().map(|id| (id.clone(), !failed.contains_key(id))));
        }
        self.state.lock().backlog.record_extensions(&extensions, requested_at, lease_end);
        let messages = extensions.values().filter(|extended| **extended).count();
        let requested = extensions.len();
        tracing::debug!(subscription = self.name(), requested, messages, "leases extended");
        (extensions, lease_end)
    }

    /// Checks the leases at intervals, until the future is dropped.
    pub(super) async fn maintain_leases(&self) {
        let mut tick = interval(CHECK_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            let guard = self.release_lock.lock().await;
            let LeaseCheck { extend, releases, expired } =
                self.state.lock().backlog.check_leases(self.now(), self.min_remaining);
            if expired > 0 {
                tracing::debug!(subscription = self.name(), messages = expired, "leases ended");
                self.changed.notify_waiters();
            }
            self.release(releases).await;
            drop(guard);
            if !extend.is_empty() {
                self.extend(extend).await;
            }
        }
    }

    pub(super) async fn release_all(&self) {
        let _guard = self.release_lock.lock().await;
        let releases = self.state.lock().backlog.close(self.now());
        self.release(releases).await;
    }
}
