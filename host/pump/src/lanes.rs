//! Messages that wait for an earlier one with the same ordering key.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use pumphouse_contract::Delivery;

use crate::capacity::Slot;

/// A delivery and its slot.
pub(crate) type Received = (Delivery, Slot);

/// One queue for each ordering key that is being processed.
#[derive(Debug)]
pub(crate) struct Lanes {
    lanes: Mutex<HashMap<String, VecDeque<Received>>>,
    /// The keys whose first messages wait for the end of a pause. A redriven message may go ahead of them.
    idle: Mutex<HashSet<String>>,
    extends_lease: bool,
}

impl Lanes {
    pub(crate) fn new(extends_lease: bool) -> Self {
        Self { lanes: Mutex::default(), idle: Mutex::default(), extends_lease }
    }

    fn lanes(&self) -> MutexGuard<'_, HashMap<String, VecDeque<Received>>> {
        self.lanes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a delivery if its key is being processed. Otherwise creates the key's lane and returns the delivery. The
    /// caller must then process it, and all that [`Lanes::next`] returns.
    pub(crate) fn enter(&self, key: &str, (delivery, mut slot): Received) -> Option<Received> {
        let mut lanes = self.lanes();
        if let Some(waiting) = lanes.get_mut(key) {
            // Avoids a deadlock: the message ahead may wait for this slot for as long as it can extend its lease.
            if self.extends_lease {
                slot.lend();
            }
            waiting.push_back((delivery, slot));
            return None;
        }
        lanes.insert(key.to_owned(), VecDeque::new());
        Some((delivery, slot))
    }

    /// Creates a key's lane if it has none, and returns whether it did. The caller must then process all that
    /// [`Lanes::next`] returns.
    pub(crate) fn try_create(&self, key: &str) -> bool {
        let mut lanes = self.lanes();
        !lanes.contains_key(key) && lanes.insert(key.to_owned(), VecDeque::new()).is_none()
    }

    /// Lets others use a lane, until somebody calls [`Lanes::take_idle`].
    pub(crate) fn set_idle(&self, key: &str) {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).insert(key.to_owned());
    }

    /// Returns whether the lane was idle. If so, the caller may call the handler for its key.
    pub(crate) fn take_idle(&self, key: &str) -> bool {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).remove(key)
    }

    /// Returns the next delivery of a key. Removes the key's lane if there is none.
    pub(crate) fn next(&self, key: &str) -> Option<Received> {
        let mut lanes = self.lanes();
        let next = lanes.get_mut(key).and_then(VecDeque::pop_front);
        if next.is_none() {
            lanes.remove(key);
        }
        next
    }
}
