//! Makes the duplicates of a message wait on this host. In the database, each of them would occupy
//! a connection, and leave none for other messages.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The deduplication keys whose transactions are open, or about to begin.
#[derive(Default)]
pub(super) struct BusyKeys {
    keys: Mutex<HashSet<String>>,
    freed: Notify,
}

/// Dropping it frees the key.
pub(super) struct KeyGuard {
    busy: Arc<BusyKeys>,
    key: String,
}

impl BusyKeys {
    /// Waits until no other message has the key. Cancel-safe.
    pub(super) async fn lock(self: &Arc<Self>, key: String) -> KeyGuard {
        loop {
            let freed = self.freed.notified(); // before the check, so that none is missed
            if self.keys.lock().insert(key.clone()) {
                return KeyGuard { busy: self.clone(), key };
            }
            freed.await;
        }
    }
}

impl Drop for KeyGuard {
    fn drop(&mut self) {
        self.busy.keys.lock().remove(&self.key);
        self.busy.freed.notify_waiters();
    }
}
