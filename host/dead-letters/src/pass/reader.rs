//! Receives the messages of a destination for one pass of a job, and keeps them leased until they
//! are removed or released.
//!
//! A [`LeaseTable`] extends the leases, and sends the removals and releases to the broker. Ordinary
//! subscriptions use the same type.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::host_headers::{is_dead_letter, is_redriven};
use pumphouse_contract::ports::{
    Action, Ordering, ReceiveError, ReceiveRequest, SettleFailure, Source,
};
use pumphouse_contract::{Delivery, Message, RejectionCause, Timestamp};
use pumphouse_pump::{LeaseSettings, LeaseTable, LeasedDelivery, Unsettled};
use pumphouse_store::dead_letters::{DeadLetter, Stored};
use tokio::time::timeout;

use super::memory::{self, PassMemory};
use crate::context::Context;

/// The lease that each receive and each extension asks for.
const LEASE: Duration = Duration::from_secs(60);
/// The lease on brokers that can't extend it.
const FIXED_LEASE: Duration = Duration::from_mins(5);
/// The most messages in one receive. They stay in memory until the store's index has copied them.
const MAX_BATCH: usize = 128;
/// The first guess at a message's size, on brokers where one receive can return several messages
/// with the same ordering key. A receive asks for as many messages as fit in memory, and the usual
/// first guess is so large that it asks for only one. On these brokers, that message's lease would
/// then hide all later messages with its key. A smaller guess gets several of them together.
const FIRST_SIZE_WITH_SHARED_KEYS: usize = 1 << 20;

const LEASE_SETTINGS: LeaseSettings = LeaseSettings {
    length: LEASE,
    reserve: Duration::ZERO,
    request_timeout: Duration::from_secs(20),
    settle_tries: 3,
    delay_after_refusal: Duration::from_secs(1),
    max_concurrent_extensions: 16,
};

pub(super) struct Reader<'a> {
    context: &'a Context,
    destination: &'a str,
    job_started_at: Timestamp,
    source: Arc<dyn Source>,
    leases: Arc<LeaseTable>,
    /// The messages that were received and not removed, by the dead letter's id.
    leased: HashMap<String, LeasedMessage>,
    next_sequence: usize,
    /// A guess at the size of the next messages, which decides how many a receive asks for. After
    /// each receive, it becomes the size of the largest message received, or half of the previous
    /// guess if that is more.
    expected_size: usize,
}

struct LeasedMessage {
    delivery: LeasedDelivery,
    /// Its place in the order of arrival.
    sequence: usize,
}

/// Why a removal failed.
pub(super) enum RemovalError {
    /// The broker hasn't delivered the message, and only a delivered one can be removed.
    Blocked,
    LeaseEnded,
    /// The pass failed before it asked the broker.
    NotAttempted,
    Refused(String),
    /// The message may be gone, for example because only the broker's answer was lost.
    Unconfirmed(String),
}

impl From<Unsettled> for RemovalError {
    fn from(Unsettled { failure, text, was_retried }: Unsettled) -> Self {
        // The broker may refuse a second try just because the first one has succeeded.
        if failure == SettleFailure::Refused && !was_retried {
            Self::Refused(text)
        } else {
            Self::Unconfirmed(text)
        }
    }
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
    pub(super) fn new(
        context: &'a Context,
        destination: &'a str,
        job_started_at: Timestamp,
        source: Arc<dyn Source>,
    ) -> Self {
        let leases = LeaseTable::start(source.clone(), context.clock.clone(), LEASE_SETTINGS);
        let may_share_key = source.capabilities().batch_may_share_key;
        Self {
            context,
            destination,
            job_started_at,
            source,
            leases,
            leased: HashMap::new(),
            next_sequence: 0,
            expected_size: if may_share_key {
                FIRST_SIZE_WITH_SHARED_KEYS
            } else {
                memory::MAX_BYTES
            },
        }
    }

    /// Whether the destination delivers messages with the same key in order.
    pub(super) fn is_ordered(&self) -> bool {
        self.source.capabilities().ordering == Ordering::Key
    }

    /// The length of each lease, and so how long messages stay invisible if the host is killed.
    pub(super) fn lease_length(&self) -> Duration {
        if self.source.capabilities().extends_lease { LEASE } else { FIXED_LEASE }
    }

    /// Whether the dead letter was received, but its lease has ended.
    pub(super) fn has_lost(&self, id: &str) -> bool {
        self.leased.get(id).is_some_and(|leased| leased.delivery.has_expired())
    }

    pub(super) async fn receive(
        &mut self,
        wait: Duration,
        memory: &PassMemory,
    ) -> Result<Vec<DeadLetter>, ReceiveError> {
        let max = self.source.capabilities().receive_batch.min(MAX_BATCH);
        let max = memory.reserve(std::iter::repeat_n(self.expected_size, max));
        let deliveries =
            self.source.receive(ReceiveRequest { max, wait, lease: self.lease_length() }).await?;

        if let Some(largest) = deliveries.iter().map(|it| it.message.footprint()).max() {
            self.expected_size = largest.max(self.expected_size / 2);
        }

        let mut letters = Vec::new();
        for mut delivery in deliveries {
            // A pass may lease a whole queue. Take the message out of the delivery, so that the
            // lease table doesn't keep all the bodies in memory.
            let message = Arc::unwrap_or_clone(std::mem::take(&mut delivery.message));
            let letter = self.identify(message, &delivery).await;

            // If the broker delivers a message again, the new delivery replaces the old one.
            let leased = LeasedMessage {
                delivery: self.leases.insert(delivery),
                sequence: self.next_sequence,
            };
            self.leased.insert(letter.entry.id.clone(), leased);
            self.next_sequence += 1;
            letters.push(letter);
        }
        Ok(letters)
    }

    /// Reads a message's rejection metadata, and gives it the id that it has in the index.
    async fn identify(&self, message: Message, delivery: &Delivery) -> DeadLetter {
        // A job skips dead letters that were rejected after its start. If a message without any
        // time got the current time, every job would skip it. So it gets the job's start time
        // instead. The exception is a message that was redriven before. This job may just have sent
        // it, so it gets the current time, and is skipped.
        let is_undated = message.published_at.is_none()
            && !is_dead_letter(&message.headers)
            && !is_redriven(&message.headers);
        let latest = if is_undated { self.job_started_at } else { self.context.clock.wall() };

        let moved_from = delivery.moved_from.clone();
        let mut letter = DeadLetter::received(self.destination, message, moved_from, latest);
        if let Some(error) = &delivery.undecodable {
            letter.entry.error = RejectionCause::Undecodable(error.clone()).to_string();
            letter.entry.fault_offset = None;
            letter.entry.is_undecodable = true;
        }

        // An entry's id normally comes from the message's id and body. On some brokers, senders
        // choose the message ids, so two messages may agree in both. Those brokers set `position`.
        // There, derive the entry's id from all of the message's fields. Dead letters that
        // Pumphouse wrote keep the normal id. They are recognized by their rejection metadata, or
        // because the index already has them.
        let senders_choose_ids = delivery.position.is_some();
        let may_share_id = senders_choose_ids && !is_dead_letter(&letter.message.headers);
        if may_share_id && !self.is_indexed(&letter.entry.id).await {
            letter.entry.id = letter.id_from_all_fields();
        }
        letter
    }

    /// Whether the index has an entry with this id. Also false if the index fails; the pass then
    /// ends at its next write to the index.
    async fn is_indexed(&self, id: &str) -> bool {
        let stored = self.context.index.stored(vec![id.to_owned()]).await;
        stored.is_ok_and(|stored| stored != [Stored::Nothing])
    }

    /// Removes dead letters from the destination. Returns the errors by id. A message whose removal
    /// fails is still leased.
    pub(super) async fn remove(&mut self, ids: Vec<String>) -> HashMap<String, RemovalError> {
        let mut errors = HashMap::new();
        let (mut removable_ids, mut deliveries) = (Vec::new(), Vec::new());
        for id in ids {
            match self.leased.get(&id) {
                None => {
                    errors.insert(id, RemovalError::Blocked);
                }
                // Some brokers confirm a removal after the lease has ended, but keep the message.
                Some(leased) if leased.delivery.has_expired() => {
                    errors.insert(id, RemovalError::LeaseEnded);
                }
                Some(leased) => {
                    removable_ids.push(id);
                    deliveries.push(&leased.delivery);
                }
            }
        }

        let results = self.leases.settle_all(&deliveries, Action::Remove).await;
        for (id, result) in removable_ids.into_iter().zip(results) {
            if let Err(unsettled) = result {
                errors.insert(id, unsettled.into());
            } else {
                self.leased.remove(&id);
            }
        }
        errors
    }

    /// Releases the leased messages, and closes the source. Returns whether all their leases are over.
    pub(super) async fn release_all(self) -> bool {
        let mut leased = Vec::from_iter(self.leased.into_values());
        leased.retain(|leased| !leased.delivery.has_expired());
        // Some brokers deliver messages in the order of their release.
        leased.sort_by_key(|leased| leased.sequence);

        let deliveries: Vec<_> = leased.iter().map(|leased| &leased.delivery).collect();
        let release = self.leases.settle_all(&deliveries, Action::Release(Duration::ZERO));
        let results = timeout(LEASE, release).await;

        self.source.close().await;

        let Ok(results) = results else { return false };
        results.into_iter().filter_map(Result::err).all(|it| it.failure == SettleFailure::Gone)
    }
}
