//! Extends the leases of buffered messages, and releases messages that can't stay in the buffer.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::ReceivedMessage;
use pumphouse_contract::Mono;
use tokio::time::{MissedTickBehavior, interval};

use super::Stream;
use super::lane::Pushed;
use super::shelf::{Arrived, Due, Left, Lost, Returns, Tried};
use crate::settle::{BATCH, seconds};

/// How often to check leases.
const TICK: Duration = Duration::from_millis(500);

/// The subscriptions for which a full buffer was logged.
static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

impl Stream {
    pub(super) async fn pushed(&self, messages: Vec<ReceivedMessage>) {
        let now = self.now();
        let until = now.plus(self.lease);
        let pushed =
            messages.into_iter().map(|received| Pushed { received, at: now, from: now, until });
        let pushed = pushed.collect();
        let order = self.returning.lock().await;
        let arrived = self.state().shelf.push(pushed, now);
        self.changed.notify_waiters();
        self.arrived(arrived).await;
        drop(order);
    }

    /// Logs the result of a push, and releases what can't stay.
    async fn arrived(&self, arrived: Arrived) {
        if arrived.duplicates > 0 {
            let messages = arrived.duplicates;
            self.duplicates
                .fetch_add(u64::try_from(messages).unwrap_or(u64::MAX), Ordering::Relaxed);
            tracing::debug!(
                subscription = self.name(),
                messages,
                "message delivered again while it is handled"
            );
        }
        if arrived.surplus > 0 {
            self.warn_of_surplus();
        }
        self.give_back(arrived.back).await;
    }

    fn warn_of_surplus(&self) {
        let mut warned = WARNED.lock().unwrap_or_else(PoisonError::into_inner);
        if warned.insert(self.name().to_owned()) {
            tracing::warn!(
                subscription = self.name(),
                "buffer full: pushed messages are released, and the broker counts a delivery for each"
            );
        }
    }

    /// Releases messages in order, with as few requests as possible.
    pub(super) async fn give_back(&self, back: Returns) {
        for (delay, ids) in back.0 {
            for piece in ids.chunks(BATCH) {
                let failed = self.settler.modify(piece.to_vec(), seconds(delay)).await;
                self.say_unreturned(failed.len());
            }
        }
    }

    pub(super) fn say_unreturned(&self, messages: usize) {
        if messages > 0 {
            tracing::error!(
                subscription = self.name(),
                messages,
                "buffered messages not released: they come back when their leases end"
            );
        }
    }

    /// Releases the buffered messages of keys whose current message won't be settled.
    pub(super) async fn give_up(&self, ack_ids: &[String], lost: Lost) {
        let order = self.returning.lock().await;
        for id in ack_ids {
            let back = self.state().shelf.lost(id, lost, self.now());
            self.give_back(back).await;
        }
        drop(order);
    }

    /// Updates the buffer after an attempt to release a message.
    pub(super) async fn went_back(&self, ack_id: &str, left: Left) {
        let order = self.returning.lock().await;
        let arrived = self.state().shelf.released(ack_id, left, self.now());
        self.arrived(arrived).await;
        drop(order);
    }

    /// Returns whether each lease was extended, and their new end.
    pub(super) async fn extend(&self, ids: Vec<String>) -> (Tried, Mono) {
        let from = self.now();
        let until = from.plus(self.lease);
        let mut tried = Tried::new();
        for piece in ids.chunks(BATCH) {
            let failed = self.settler.modify(piece.to_vec(), seconds(self.lease)).await;
            tried.extend(piece.iter().map(|id| (id.clone(), !failed.contains_key(id))));
        }
        self.state().shelf.extended(&tried, from, until);
        let messages = tried.values().filter(|extended| **extended).count();
        let asked = tried.len();
        tracing::debug!(subscription = self.name(), asked, messages, "leases extended");
        (tried, until)
    }

    /// Runs until it is dropped.
    pub(super) async fn keep(&self) {
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            let order = self.returning.lock().await;
            let Due { extend, back, lapsed } = self.state().shelf.due(self.now(), self.need);
            if lapsed > 0 {
                tracing::debug!(subscription = self.name(), messages = lapsed, "leases ended");
                self.changed.notify_waiters();
            }
            self.give_back(back).await;
            drop(order);
            if !extend.is_empty() {
                self.extend(extend).await;
            }
        }
    }

    pub(super) async fn give_all_back(&self) {
        let order = self.returning.lock().await;
        let back = self.state().shelf.close(self.now());
        self.give_back(back).await;
        drop(order);
    }
}
