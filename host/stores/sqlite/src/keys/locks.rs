//! The locks of a single host, in memory. They end with its process, so they never have to expire.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::store::{Key, KeyLock};

#[derive(Debug, Default, Clone)]
pub(crate) struct Locks(Arc<Mutex<Tokens>>);

#[derive(Debug, Default)]
struct Tokens {
    by_key: HashMap<Key, i64>,
    last: i64,
}

impl Locks {
    /// Locks a key. Returns `None` if it is already locked.
    pub(crate) fn acquire(&self, key: &Key) -> Option<KeyLock> {
        let Tokens { by_key, last } = &mut *self.0.lock();
        let Entry::Vacant(entry) = by_key.entry(key.clone()) else { return None };
        *last += 1;
        let token = *entry.insert(*last);

        let (locks, locked) = (self.clone(), key.clone());
        Some(KeyLock::new(key.clone(), token, move || locks.release(&locked, token)))
    }

    pub(crate) fn is_held(&self, lock: &KeyLock) -> bool {
        self.0.lock().by_key.get(lock.key()) == Some(&lock.token())
    }

    /// Unlocks a key, unless it has been locked again since, with another token.
    pub(crate) fn release(&self, key: &Key, token: i64) {
        let by_key = &mut self.0.lock().by_key;
        if by_key.get(key) == Some(&token) {
            by_key.remove(key);
        }
    }
}
