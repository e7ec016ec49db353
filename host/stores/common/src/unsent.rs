//! Keeps unsent messages in the store's queues, which bound them and move them with a host.

use std::sync::Arc;

use bytes::Bytes;
use pumphouse_contract::Message;
use pumphouse_contract::ports::{UnsentKey, UnsentStore};
use pumphouse_contract::store::{StoreError, StoreResult};

use crate::queues::{MAX_QUEUED_BYTES, QueueName, StoreQueues};

/// No tenant's name has a slash.
const SUFFIX: &str = "/unsent";

const FULL: &str = "there is no more room for this tenant's unsent messages; redrive or discard \
    their dead letters, or free space on the disk";

/// The name under which the queues have a tenant's unsent messages. It differs from the tenant's,
/// so that readers of dead letters don't get them.
#[must_use]
pub fn owner_name(tenant: &str) -> String {
    format!("{tenant}{SUFFIX}")
}

/// The tenant of a queue, whether that has dead letters or unsent messages.
#[must_use]
pub fn tenant_of(queue: &QueueName) -> &str {
    queue.tenant.strip_suffix(SUFFIX).unwrap_or(&queue.tenant)
}

/// One queued message has all unsent messages of a call.
pub struct QueuedUnsent(pub Arc<dyn StoreQueues>);

impl UnsentStore for QueuedUnsent {
    fn load<'a>(&'a self, key: &'a UnsentKey) -> StoreResult<'a, Option<Bytes>> {
        self.0.body(key.id.clone())
    }

    fn save<'a>(&'a self, key: &'a UnsentKey, body: Bytes) -> StoreResult<'a, ()> {
        Box::pin(async {
            if self.0.replace_body(key.id.clone(), body.clone()).await? {
                return Ok(());
            }

            let queue = QueueName { tenant: owner_name(&key.tenant), subscription: String::new() };
            let message = Message { id: key.id.clone(), body, ..Message::default() };
            if self.0.push(queue, vec![message], MAX_QUEUED_BYTES).await? {
                return Ok(());
            }
            Err(StoreError { location: format!("of {}", key.tenant), text: FULL.to_owned() })
        })
    }

    fn remove<'a>(&'a self, key: &'a UnsentKey) -> StoreResult<'a, ()> {
        self.0.remove(owner_name(&key.tenant), vec![key.id.clone()])
    }
}
