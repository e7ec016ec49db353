//! Remembers when the host first got a message, while that message is back in its queue.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

use parking_lot::Mutex;
use pumphouse_broker_common::delay_queue::MAX_MESSAGES;
use tokio::time::Instant;

/// When the host first got a message.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    /// A sender chooses the id, so it can be long.
    id_hash: u64,
    pub(super) at: Instant,
}

#[derive(Default)]
pub(super) struct Arrivals {
    hasher: RandomState,
    returned: Mutex<HashMap<u64, Instant>>,
}

impl Arrivals {
    pub(super) fn on_delivery(&self, id: &str, is_retry: bool) -> Arrival {
        let id_hash = self.hasher.hash_one(id);
        let earlier = if is_retry { self.returned.lock().remove(&id_hash) } else { None };
        Arrival { id_hash, at: earlier.unwrap_or_else(Instant::now) }
    }

    pub(super) fn on_return(&self, arrival: Arrival) {
        let mut returned = self.returned.lock();
        // The entry of a message that goes to another host would stay forever.
        if returned.len() >= MAX_MESSAGES {
            returned.clear();
        }
        returned.insert(arrival.id_hash, arrival.at);
    }
}
