//! The outgoing messages of a committed transaction, which their destination hasn't taken (T-6).

use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::store::StoreResult;

/// Identifies one handler's work on one incoming message, also after it became a dead letter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsentKey {
    /// The handler's tenant.
    pub tenant: String,
    /// A hash. Stores have this format.
    pub id: String,
}

impl UnsentKey {
    /// `handler` is the full name, and `message_id` the id at the source. The body counts too,
    /// because on some brokers a sender can give two messages the same id.
    #[must_use]
    pub fn new(handler: &str, message_id: &str, body: &[u8]) -> Self {
        let parts = [handler.as_bytes(), message_id.as_bytes(), body];
        let hash = parts.iter().fold(Sha256::new(), |hash, part| {
            hash.chain_update((part.len() as u64).to_le_bytes()).chain_update(part)
        });
        let id = hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
        Self { tenant: crate::names::tenant_of(handler).to_owned(), id }
    }
}

/// Keeps unsent messages, in the format of a mark, until they are removed.
pub trait UnsentStore: Send + Sync {
    /// Returns the messages, if there are any.
    fn load<'a>(&'a self, key: &'a UnsentKey) -> StoreResult<'a, Option<Bytes>>;

    /// Adds the messages, or replaces those with the same key. Fails if the tenant has no room.
    fn save<'a>(&'a self, key: &'a UnsentKey, messages: Bytes) -> StoreResult<'a, ()>;

    /// Does nothing if there are none.
    fn remove<'a>(&'a self, key: &'a UnsentKey) -> StoreResult<'a, ()>;
}
