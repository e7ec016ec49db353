//! The table that keeps the lease of every message that the host has received.
//!
//! Pumps and the jobs that read dead letters insert each delivery here, and get a
//! [`LeasedDelivery`]. Whatever the message waits for, the table extends its lease for as long as
//! the broker allows. The `LeasedDelivery` is the handle that settles the delivery, and each
//! lease's reserve leaves time for that.
//!
//! `keeper.rs` extends the leases, and `settler.rs` sends settlements in batches.

mod keeper;
mod settler;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use pumphouse_contract::ports::{Action, Settlement, Source};
use pumphouse_contract::{Clock, Delivery, Message};
use tokio::task::coop::unconstrained;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

pub use self::keeper::LeaseSettings;
use self::keeper::{Entry, Keeper, QueueKey};
use self::settler::SettleQueue;
pub use self::settler::Unsettled;
use crate::linger::Linger;

/// The maximum number of concurrent requests of one [`LeaseTable::settle_all`].
const MAX_CONCURRENT_BATCHES: usize = 16;

/// The leases of the deliveries from one source.
pub struct LeaseTable {
    keeper: Arc<Keeper>,
    _keeper_task: AbortOnDropHandle<()>,
    settle_queue: SettleQueue,
}

impl LeaseTable {
    /// Starts a table on the current runtime. It works until it and all its handles are dropped.
    #[must_use]
    pub fn start(
        source: Arc<dyn Source>,
        clock: Arc<dyn Clock>,
        settings: LeaseSettings,
    ) -> Arc<Self> {
        Self::start_with_linger(source, clock, settings, Arc::default())
    }

    /// Starts a table whose settlements wait briefly for each other, so that they can share a
    /// request. `linger` knows whether more settlements are likely to come soon.
    pub(crate) fn start_with_linger(
        source: Arc<dyn Source>,
        clock: Arc<dyn Clock>,
        settings: LeaseSettings,
        linger: Arc<Linger>,
    ) -> Arc<Self> {
        let settle_queue = SettleQueue::start(source.clone(), clock.clone(), settings, linger);
        let keeper = Arc::new(Keeper::new(source, clock, settings));
        let _keeper_task = AbortOnDropHandle::new(tokio::spawn(keeper.clone().run()));
        Arc::new(Self { keeper, _keeper_task, settle_queue })
    }

    /// Keeps the lease of a delivery until it is settled, or until the handle is dropped.
    #[must_use]
    pub fn insert(self: &Arc<Self>, delivery: Delivery) -> LeasedDelivery {
        let entry = Arc::new(Entry::new(delivery));
        let queue_key = self.keeper.add(&entry);
        LeasedDelivery { table: self.clone(), entry, queue_key }
    }

    /// Settles many different deliveries, and returns the result of each. Unlike concurrent calls
    /// of [`LeasedDelivery::settle`], it fills the batches and starts them in the given order.
    ///
    /// For a release, the table stops extending these leases before it sends anything. For a
    /// removal, it keeps extending each lease until the broker confirms.
    pub async fn settle_all(
        &self,
        deliveries: &[&LeasedDelivery],
        action: Action,
    ) -> Vec<Result<(), Unsettled>> {
        if action != Action::Remove {
            deliveries.iter().for_each(|delivery| delivery.entry.stop_extending());
        }

        let batches = deliveries.chunks(self.keeper.source.capabilities().settle_batch);
        let mut requests = Vec::new();
        for (number, batch) in batches.enumerate() {
            requests.push(async move { (number, self.settle_batch(batch, action).await) });
        }

        // Unordered, so that one slow batch doesn't keep later ones from starting.
        let answers = stream::iter(requests).buffer_unordered(MAX_CONCURRENT_BATCHES);
        answers.collect::<BTreeMap<_, _>>().await.into_values().flatten().collect()
    }

    async fn settle_batch(
        &self,
        batch: &[&LeasedDelivery],
        action: Action,
    ) -> Vec<Result<(), Unsettled>> {
        let mut settlements = Vec::new();
        for LeasedDelivery { entry, .. } in batch {
            // An extension that is under way could undo a release, so wait for it. `unconstrained`
            // keeps Tokio from yielding at a free lock, which would reorder the batches.
            if action != Action::Remove {
                drop(unconstrained(entry.request_lock.lock()).await);
            }
            let receipt = entry.delivery.receipt.clone();
            settlements.push((Settlement { receipt, action }, entry.lease_end()));
        }

        let results = self.settle_queue.settle_now(settlements).await;
        for (delivery, result) in batch.iter().zip(&results) {
            if result.is_ok() {
                delivery.entry.stop_extending();
            }
        }
        results
    }

    /// Fails the settlements that are still in the queue, so that the source can be closed.
    pub fn stop_settling(&self) {
        self.settle_queue.stop();
    }
}

/// A delivery in a [`LeaseTable`]. If it is dropped without a settlement, the broker delivers the
/// message again when the lease ends.
pub struct LeasedDelivery {
    table: Arc<LeaseTable>,
    entry: Arc<Entry>,
    /// `None` if the source can't extend leases.
    queue_key: Option<QueueKey>,
}

impl LeasedDelivery {
    /// The message.
    #[must_use]
    pub fn message(&self) -> &Arc<Message> {
        &self.entry.delivery.message
    }

    /// The delivery as it was received. Its `lease` doesn't show extensions.
    #[must_use]
    pub fn delivery(&self) -> &Delivery {
        &self.entry.delivery
    }

    /// The time until the lease ends, unless it is extended again.
    #[must_use]
    pub fn time_left(&self) -> Duration {
        self.table.keeper.time_left(&self.entry)
    }

    /// The longest delay that the broker still accepts in a release of this delivery.
    #[must_use]
    pub fn max_delay(&self) -> Duration {
        self.table.keeper.max_delay(&self.entry)
    }

    /// Whether another reader may already have the message.
    #[must_use]
    pub fn has_expired(&self) -> bool {
        self.time_left().is_zero() || self.wait_until_lease_lost().now_or_never().is_some()
    }

    /// Whether the lease allows work that takes this long. Cancel-safe.
    ///
    /// A lease that can't be extended must last longer than `work`, not counting its reserve. A
    /// lease that can be extended allows any work, for as long as the table keeps extending it. If
    /// only its reserve is left, this function waits for the next extension. It returns false if
    /// none succeeds until shortly before the lease ends.
    pub async fn confirm_time_for(&self, work: Duration) -> bool {
        if self.wait_until_lease_lost().now_or_never().is_some() {
            return false;
        }
        if !self.is_extendable() {
            return self.usable_time() > work;
        }

        if self.usable_time().is_zero() {
            let is_known = || self.entry.is_extending_stopped() || !self.usable_time().is_zero();
            let max_wait = self.time_left().saturating_sub(self.safety_margin());
            if Box::pin(timeout(max_wait, self.entry.wait_until(is_known))).await.is_err() {
                return false;
            }
        }
        !self.entry.is_extending_stopped()
    }

    /// Waits until it is time to call [`Self::confirm_time_for`] again: the lease is about to end,
    /// or the source reports it as lost. The time is computed at the start, so this may return
    /// although the lease has since been extended. Cancel-safe.
    pub async fn wait_until_in_doubt(&self, work: Duration) {
        let needed = if self.is_extendable() { Duration::ZERO } else { work };
        let _ =
            timeout(self.usable_time().saturating_sub(needed), self.wait_until_lease_lost()).await;
    }

    /// Removes or releases the message, and waits for the broker's confirmation. Concurrent
    /// settlements share requests.
    ///
    /// Calls `on_queued` as soon as the settlement is in the queue for the broker. That takes a
    /// while only if the broker is far behind.
    ///
    /// # Errors
    /// The broker refuses, or all tries have failed. The table then still keeps the lease.
    pub async fn settle(&self, action: Action, on_queued: impl FnOnce()) -> Result<(), Unsettled> {
        let _no_extension = self.entry.request_lock.lock().await;

        let settlement = Settlement { receipt: self.delivery().receipt.clone(), action };
        self.table.settle_queue.settle(settlement, self.entry.lease_end(), on_queued).await?;
        self.entry.stop_extending();
        Ok(())
    }

    pub(crate) fn stop_extending(&self) {
        self.entry.stop_extending();
    }

    pub(crate) fn is_extendable(&self) -> bool {
        self.queue_key.is_some()
    }

    fn usable_time(&self) -> Duration {
        self.table.keeper.usable_time(&self.entry)
    }

    /// If no extension succeeds, the message's work stops this long before the lease's end. The
    /// broker started its timer when it sent the message, and we started ours when the message
    /// arrived, so the lease ends a little earlier than we think. Without this margin, another host
    /// could handle the message, and the next one with its ordering key, while our call still runs
    /// (S-6).
    ///
    /// The margin is the reserve, but at most a quarter of the lease. In a short lease, the reserve
    /// begins at about the time when the extension is sent, so a full margin would stop the work
    /// before the broker could answer.
    fn safety_margin(&self) -> Duration {
        let lease = self.delivery().lease;
        self.table.keeper.reserve().min(lease.left(lease.received) / 4)
    }

    fn wait_until_lease_lost(&self) -> impl Future<Output = ()> {
        self.table.keeper.source.wait_until_lost(&self.delivery().receipt)
    }
}

impl Drop for LeasedDelivery {
    fn drop(&mut self) {
        self.entry.stop_extending();
        if let Some(key) = self.queue_key {
            self.table.keeper.remove(key);
        }
    }
}
