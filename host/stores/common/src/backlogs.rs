//! The messages that wait for the tenants on plans. A tenant's backlog has one queue for each
//! shared subscription. See ADR 132.
//!
//! Of a queue's messages with the same key, only the oldest is ever *due*. The next one becomes due
//! when that one is removed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Action, Depth};
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::store::StoreResult;
use pumphouse_contract::{Message, Timestamp};
use sha2::{Digest, Sha256};

/// One of a tenant's queues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TenantQueue {
    /// The tenant's name.
    pub tenant: String,
    /// Its [id](crate::signups::Signup::id). With any other id, or once the tenant's erasure has
    /// begun, the queue is empty.
    pub tenant_id: i64,
    /// The queue's name, which is the same for all tenants.
    pub name: String,
}

/// Adds messages to the queues with one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Push {
    /// The queues' name.
    pub queue: String,
    /// Each message with its tenant's name. Ids may repeat.
    pub messages: Vec<(String, Arc<Message>)>,
    /// Whether messages with the same ordering key stay in order.
    pub is_ordered: bool,
    /// The limit of each plan, or `None` if its tenants get no such messages. Any other plan has
    /// the default limit, because only other hosts may know it so far.
    pub plans: Arc<BTreeMap<String, Option<BacklogLimit>>>,
}

impl Push {
    /// The [`key_hash`] of one of the messages. `None` if it needn't stay in order.
    #[must_use]
    pub fn key_of(&self, tenant: &str, message: &Message) -> Option<Vec<u8>> {
        if !self.is_ordered {
            return None;
        }
        Some(key_hash(tenant, &self.queue, message.ordering_key.as_deref()?))
    }
}

/// What has become of a pushed message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PushResult {
    /// It is on the disk.
    Added,
    /// No tenant has the name, or it is being erased.
    UnknownTenant,
    /// It was published before an earlier tenant with this name was erased.
    ForErasedTenant,
    /// The tenant's plan gets no such messages.
    NotInPlan,
    /// The tenant's backlog isn't empty, and would exceed its limit. A later message with the same
    /// key may still be added.
    Full,
}

/// Identifies one delivery of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BacklogReceipt {
    /// The message's position, which no other message ever has.
    pub position: i64,
    /// Differs at each delivery.
    pub token: i64,
}

/// A message that is hidden until its lease ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Received {
    /// Identifies the delivery.
    pub receipt: BacklogReceipt,
    /// The number of its deliveries, including this one.
    pub deliveries: u32,
    /// The time of its first delivery.
    pub first_received_at: Timestamp,
    /// The message, as it was pushed.
    pub message: Message,
}

/// What to do with a delivery. Extending a lease is a release with that delay, because a receipt
/// stays valid until the next delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BacklogSettlement {
    /// The delivery.
    pub receipt: BacklogReceipt,
    /// What to do.
    pub action: Action,
    /// Whether a release takes this delivery off the count. Repeating it doesn't do that again.
    pub undoes_count: bool,
}

/// A message of another store, for [`Backlogs::import`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedMessage {
    /// Its queue.
    pub queue: TenantQueue,
    /// Its position in the other store.
    pub position: i64,
    /// Its [`key_hash`], if it must stay in order.
    pub key: Option<Vec<u8>>,
    /// The microseconds until it is due, unless it waits for its key. Negative if it is overdue.
    pub due_in_micros: i64,
    /// The number of its deliveries so far.
    pub deliveries: u32,
    /// The time of its first delivery.
    pub first_received_at: Option<Timestamp>,
    /// The message.
    pub message: Message,
}

/// Keeps the messages of tenants on plans until they are removed.
pub trait Backlogs: Send + Sync {
    /// Adds the messages in their order, in one transaction. Returns one result for each. Fails if
    /// the disk is nearly full.
    fn push(&self, push: Push) -> StoreResult<'_, Vec<PushResult>>;

    /// Leases up to `max` due messages, the longest due first, and counts a delivery for each. Ends
    /// with the message that reaches [`MAX_PAGE_BYTES`](crate::queues::MAX_PAGE_BYTES).
    fn receive(
        &self,
        queue: TenantQueue,
        max: usize,
        lease: Duration,
    ) -> StoreResult<'_, Vec<Received>>;

    /// Returns for each settlement whether it has taken effect. It hasn't if the message was
    /// delivered again. Removing a message that is already gone succeeds.
    fn settle(
        &self,
        queue: TenantQueue,
        settlements: Vec<BacklogSettlement>,
    ) -> StoreResult<'_, Vec<bool>>;

    /// Those of these queues that have a due message.
    fn with_due_messages(&self, queues: Vec<TenantQueue>) -> StoreResult<'_, Vec<TenantQueue>>;

    /// The number of a queue's messages, and of those that are due. Omits the age.
    fn depth(&self, queue: TenantQueue) -> StoreResult<'_, Depth>;

    /// Adds messages, which must be sorted by position, even beyond their tenants' limits. Skips a
    /// message if its tenant has ever imported this position or a later one, so it is safe to
    /// repeat.
    fn import(&self, messages: Vec<ImportedMessage>) -> StoreResult<'_, ()>;
}

/// Identifies an ordering key among all queues. The stores keep this hash, because a sender chooses
/// the length and the bytes of a key. So the function is part of their formats.
#[must_use]
pub fn key_hash(tenant: &str, queue: &str, key: &str) -> Vec<u8> {
    let parts = [tenant, "\0", queue, "\0", key];
    let digest = parts.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    digest.into_iter().take(16).collect()
}

/// A delay or a lease in microseconds. At most 100 years, so that adding it to a time can't
/// overflow.
#[must_use]
pub fn delay_micros(delay: Duration) -> i64 {
    delay.min(Duration::from_hours(100 * 365 * 24)).as_micros().try_into().unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After a change, new messages would overtake the stored ones with their key.
    #[test]
    fn the_hash_of_a_key_stays_the_same() {
        let hash = u128::from_be_bytes(key_hash("ann", "events", "k").try_into().unwrap());
        assert_eq!(hash, 0xf6a0_5731_2639_baf3_746e_e9d1_6d3f_f590);
    }
}
