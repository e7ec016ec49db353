//! Receives the messages of a destination and keeps them leased, so that the broker delivers each
//! one only once.

use std::collections::HashMap;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::ports::{
    Action, Ordering, ReceiveError, ReceiveRequest, SettleError, SettleFailure, Settlement, Source,
};
use pumphouse_contract::{Delivery, Lease, Mono, Receipt, RejectionCause};
use pumphouse_store::dead_letters::{DeadLetter, Stored};
use tokio::time::{sleep, timeout};

use crate::context::Context;

const LEASE: Duration = Duration::from_secs(60);
/// The lease on brokers that can't extend it.
const FIXED_LEASE: Duration = Duration::from_mins(5);
const EXTEND_INTERVAL: Duration = Duration::from_secs(1);
const MAX_CONCURRENT_REQUESTS: usize = 16;
/// A batch is in memory until the index has stored it.
const MAX_BATCH: usize = 32;
const SETTLE_ATTEMPTS: usize = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Reader<'a> {
    context: &'a Context,
    destination: &'a str,
    source: Arc<dyn Source>,
    /// By the dead letter's id.
    leased: Mutex<HashMap<String, Leased>>,
}

struct Leased {
    receipt: Receipt,
    lease: Lease,
    /// Its place in the receive that returned it.
    place: usize,
}

/// Why a removal failed.
pub(super) enum RemovalError {
    /// The broker hasn't delivered the message.
    Blocked,
    LeaseEnded,
    /// The pass has failed before it asked the broker.
    NotAttempted,
    Refused(String),
    /// The message may be gone, for example because only the broker's answer was lost.
    Unconfirmed(String),
}

impl fmt::Display for RemovalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match self {
            Self::Blocked => "an earlier dead letter has the same ordering key and must go first",
            Self::LeaseEnded => "its lease has ended",
            Self::NotAttempted => return f.write_str("the job stopped before its removal"),
            Self::Refused(why) => why,
            Self::Unconfirmed(why) => {
                return write!(f, "it is unknown whether the broker has removed it: {why}");
            }
        };
        write!(f, "still in its destination: {why}")
    }
}

impl<'a> Reader<'a> {
    pub(super) fn new(context: &'a Context, destination: &'a str, source: Arc<dyn Source>) -> Self {
        Self { context, destination, source, leased: Mutex::default() }
    }

    /// Whether the destination delivers messages with the same key in order.
    pub(super) fn is_ordered(&self) -> bool {
        self.source.capabilities().ordering == Ordering::Key
    }

    /// How long messages stay invisible if the host is killed.
    pub(super) fn lease(&self) -> Duration {
        if self.source.capabilities().extends_lease { LEASE } else { FIXED_LEASE }
    }

    /// Whether the dead letter was received, but its lease has ended.
    pub(super) fn has_lost(&self, id: &str) -> bool {
        self.leased.lock().get(id).is_some_and(|leased| leased.lease.until <= self.now())
    }

    pub(super) async fn receive(&self, wait: Duration) -> Result<Vec<DeadLetter>, ReceiveError> {
        let max = self.source.capabilities().receive_batch.min(MAX_BATCH);
        let deliveries =
            self.source.receive(ReceiveRequest { max, wait, lease: self.lease() }).await?;

        let mut letters = Vec::new();
        for (place, delivery) in deliveries.into_iter().enumerate() {
            let leased = Leased { receipt: delivery.receipt.clone(), lease: delivery.lease, place };
            let letter = self.identify(delivery).await;
            self.leased.lock().insert(letter.entry.id.clone(), leased);
            letters.push(letter);
        }
        Ok(letters)
    }

    async fn identify(&self, delivery: Delivery) -> DeadLetter {
        let Delivery { message, undecodable, moved_from, position, .. } = delivery;
        let (message, now) = (Arc::unwrap_or_clone(message), self.context.clock.wall());
        let mut letter = DeadLetter::received(self.destination, message, moved_from, now);
        if let Some(error) = undecodable {
            letter.entry.error = RejectionCause::Undecodable(error).to_string();
        }

        // Hosts give their dead letters unique message ids, but other senders may not. One that the
        // index knows keeps its id: it may be this host's, without room for metadata.
        let may_share_id = position.is_some() && !is_dead_letter(&letter.message.headers);
        if may_share_id && !self.is_indexed(&letter.entry.id).await {
            letter.entry.id = letter.id_from_all_fields();
        }
        letter
    }

    /// If the index fails, the pass ends at its next step.
    async fn is_indexed(&self, id: &str) -> bool {
        let stored = self.context.index.stored(vec![id.to_owned()]).await;
        stored.is_ok_and(|stored| stored != [Stored::Nothing])
    }

    /// Extends the leases until it's dropped. If that fails, the broker delivers the message again,
    /// which does no harm.
    pub(super) async fn keep_leases(&self) -> Infallible {
        loop {
            sleep(EXTEND_INTERVAL).await;
            let due = stream::iter(self.expiring());
            due.for_each_concurrent(MAX_CONCURRENT_REQUESTS, |id| self.extend(id)).await;
        }
    }

    /// The ids of the dead letters whose leases should be extended now.
    fn expiring(&self) -> Vec<String> {
        if !self.source.capabilities().extends_lease {
            return Vec::new();
        }

        let now = self.now();
        let is_due = |lease: Lease| lease.until > now && lease.left(now) < LEASE / 2;
        let leased = self.leased.lock();
        leased.iter().filter(|(_, it)| is_due(it.lease)).map(|(id, _)| id.clone()).collect()
    }

    async fn extend(&self, id: String) {
        let Some(receipt) = self.leased.lock().get(&id).map(|it| it.receipt.clone()) else {
            return;
        };

        let until = self.now().plus(LEASE);
        if self.source.extend(receipt, LEASE).await.is_ok()
            && let Some(leased) = self.leased.lock().get_mut(&id)
        {
            leased.lease.until = until;
        }
    }

    /// Removes dead letters from the destination. Returns the errors by id.
    pub(super) async fn remove(&self, ids: &[String]) -> HashMap<String, RemovalError> {
        let (mut errors, mut ids_by_receipt) = (HashMap::new(), HashMap::new());
        for id in ids {
            match self.valid_receipt(id) {
                Ok(receipt) => _ = ids_by_receipt.insert(receipt, id),
                Err(error) => _ = errors.insert(id.clone(), error),
            }
        }

        let receipts = ids_by_receipt.keys().cloned().collect();
        for SettleError { settlement, failure, text } in self.settle(receipts, Action::Ack).await {
            let error = match failure {
                SettleFailure::Refused => RemovalError::Refused(text),
                SettleFailure::Retry | SettleFailure::Gone => RemovalError::Unconfirmed(text),
            };
            if let Some(id) = ids_by_receipt.remove(&settlement.receipt) {
                errors.insert(id.clone(), error);
            }
        }

        for id in ids_by_receipt.into_values() {
            self.leased.lock().remove(id);
        }
        errors
    }

    fn valid_receipt(&self, id: &str) -> Result<Receipt, RemovalError> {
        match self.leased.lock().get(id) {
            None => Err(RemovalError::Blocked),
            // Some brokers confirm a removal after the lease has ended, but keep the message.
            Some(leased) if leased.lease.until <= self.now() => Err(RemovalError::LeaseEnded),
            Some(leased) => Ok(leased.receipt.clone()),
        }
    }

    /// Releases the remaining messages, and closes the source. Returns whether no message is still
    /// leased.
    pub(super) async fn close(&self) -> bool {
        let now = self.now();
        let mut leased = Vec::from_iter(std::mem::take(&mut *self.leased.lock()).into_values());
        leased.retain(|leased| leased.lease.until > now);
        // Some brokers deliver messages in the order of their release.
        leased.sort_by_key(|leased| (leased.lease.received, leased.place));

        let receipts = leased.into_iter().map(|leased| leased.receipt).collect();
        let errors = timeout(LEASE, self.settle(receipts, Action::Release(Duration::ZERO))).await;

        self.source.close().await;
        errors.is_ok_and(|errors| errors.iter().all(|error| error.failure == SettleFailure::Gone))
    }

    async fn settle(&self, receipts: Vec<Receipt>, action: Action) -> Vec<SettleError> {
        let all: Vec<_> =
            receipts.into_iter().map(|receipt| Settlement { receipt, action }).collect();
        let batches = all.chunks(self.source.capabilities().settle_batch);

        let requests: Vec<_> = batches.map(|batch| self.settle_batch(batch.to_vec())).collect();
        stream::iter(requests).buffer_unordered(MAX_CONCURRENT_REQUESTS).concat().await
    }

    async fn settle_batch(&self, mut batch: Vec<Settlement>) -> Vec<SettleError> {
        let mut errors = Vec::new();
        for attempt in 1..=SETTLE_ATTEMPTS {
            let results = self.source.settle(std::mem::take(&mut batch)).await;
            for error in results.into_iter().filter_map(Result::err) {
                if error.failure == SettleFailure::Retry && attempt < SETTLE_ATTEMPTS {
                    batch.push(error.settlement);
                } else if error.failure == SettleFailure::Refused && attempt > 1 {
                    // An earlier attempt may have succeeded.
                    errors.push(SettleError { failure: SettleFailure::Retry, ..error });
                } else {
                    errors.push(error);
                }
            }

            if batch.is_empty() {
                break;
            }
            sleep(RETRY_PAUSE).await;
        }
        errors
    }

    fn now(&self) -> Mono {
        self.context.clock.mono()
    }
}
