//! The host's own queues. They keep the dead letters of subscriptions without a `dead_letter`,
//! and [unsent messages](crate::unsent).
//!
//! Each subscription adds to its own queue, so that it has its own depth. All queues of a tenant
//! are read together, so a dead letter stays reachable after its subscription was renamed. Reading
//! takes no lease, because only one dead-letter job at a time reads a destination.

use bytes::Bytes;
use pumphouse_contract::store::StoreResult;
use pumphouse_contract::{Message, Timestamp};

/// The room for all tenants' queues, which [`room_in_share`](crate::dead_letters::room_in_share)
/// divides among them. So one tenant can fill half of it.
pub const MAX_QUEUED_BYTES: i64 = 4 << 30;

/// A page ends with the message that reaches this size.
pub const MAX_PAGE_BYTES: i64 = 8 << 20;

/// The queue of one subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueName {
    /// The subscription's tenant.
    pub tenant: String,
    /// The subscription.
    pub subscription: String,
}

/// A message in one of a tenant's queues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuedMessage {
    /// Higher than that of every message that the tenant's queues got earlier.
    pub position: i64,
    /// Whose queue it is in.
    pub subscription: String,
    /// Its id is unique among all queues.
    pub message: Message,
}

/// The figures of a queue that has messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueDepth {
    /// The queue.
    pub queue: QueueName,
    /// The number of its messages.
    pub messages: u64,
    /// When its first message was published.
    pub oldest: Timestamp,
}

/// Keeps messages until they are removed.
pub trait StoreQueues: Send + Sync {
    /// Adds messages, and returns once they are on the disk. Skips those whose ids it already has.
    /// Returns false, and adds none, if the tenant has used up its share of `max_bytes`, or of the
    /// disk.
    fn push(
        &self,
        queue: QueueName,
        messages: Vec<Message>,
        max_bytes: i64,
    ) -> StoreResult<'_, bool>;

    /// Up to `max` of a tenant's messages, in order, after the position `after`. Start with 0.
    fn page(&self, tenant: String, after: i64, max: usize) -> StoreResult<'_, Vec<QueuedMessage>>;

    /// The body of the message with this id.
    fn body(&self, id: String) -> StoreResult<'_, Option<Bytes>>;

    /// Returns false if no message has this id. The message still counts with its first size.
    fn replace_body(&self, id: String, body: Bytes) -> StoreResult<'_, bool>;

    /// Removes a tenant's messages. Ignores the ids that it doesn't have.
    fn remove(&self, tenant: String, ids: Vec<String>) -> StoreResult<'_, ()>;

    /// All queues that have messages.
    fn depths(&self) -> StoreResult<'_, Vec<QueueDepth>>;

    /// Like [`Self::depths`], but reads only these tenants' queues.
    fn depths_of(&self, tenants: Vec<String>) -> StoreResult<'_, Vec<QueueDepth>>;
}
