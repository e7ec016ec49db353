//! The leases of a single host. They end with its process, so they never have to expire.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::store::{Key, KeyLease};

#[derive(Debug, Default, Clone)]
pub(crate) struct Leases(Arc<Mutex<Tokens>>);

#[derive(Debug, Default)]
struct Tokens {
    by_key: HashMap<Key, i64>,
    last: i64,
}

impl Leases {
    /// Returns `None` if the key is leased.
    pub(crate) fn acquire(&self, key: &Key) -> Option<KeyLease> {
        let Tokens { by_key, last } = &mut *self.0.lock();
        let Entry::Vacant(entry) = by_key.entry(key.clone()) else { return None };
        *last += 1;
        let token = *entry.insert(*last);

        let (leases, leased) = (self.clone(), key.clone());
        Some(KeyLease::new(key.clone(), token, move || leases.release(&leased, token)))
    }

    pub(crate) fn is_held(&self, lease: &KeyLease) -> bool {
        self.0.lock().by_key.get(lease.key()) == Some(&lease.token())
    }

    /// Does nothing if the key has another lease by now.
    pub(crate) fn release(&self, key: &Key, token: i64) {
        let by_key = &mut self.0.lock().by_key;
        if by_key.get(key) == Some(&token) {
            by_key.remove(key);
        }
    }
}
