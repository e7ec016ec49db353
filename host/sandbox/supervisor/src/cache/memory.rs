//! Limits the number of components in memory.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Instant;

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use pumphouse_protocol::common::as_nanos;

/// An eviction has to sort all entries. To make evictions rarer, each frees an extra 1/256 of the
/// capacity, such as 8 of 2,048 entries. Freeing more would delay new components, because their
/// code can't be mapped into memory while the evicted code is being unmapped.
const EVICTION_DIVISOR: usize = 256;

/// Evicts the least recently used values. There is no lookup by key: each caller keeps its own
/// `CacheEntry`, and reads the value from there without a lock. The cache has only weak references
/// to the entries, and evicts a value by emptying its entry.
pub(crate) struct MemoryCache<T> {
    capacity: usize,
    created: Instant,
    /// The entries that have a value.
    entries: Mutex<Vec<Weak<CacheEntry<T>>>>,
}

pub(crate) struct CacheEntry<T> {
    value: ArcSwapOption<T>,
    /// In nanoseconds since the cache was created.
    last_used: AtomicU64,
    is_evictable: AtomicBool,
}

impl<T> CacheEntry<T> {
    pub(crate) fn empty() -> Arc<Self> {
        Arc::new(Self { value: None.into(), last_used: 0.into(), is_evictable: false.into() })
    }
}

impl<T> MemoryCache<T> {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), created: Instant::now(), entries: Mutex::default() }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.len() >= self.capacity
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.lock().iter().filter(|entry| entry.strong_count() > 0).count()
    }

    pub(crate) fn get(&self, entry: &CacheEntry<T>) -> Option<Arc<T>> {
        entry.last_used.store(as_nanos(self.created.elapsed()), Relaxed);
        entry.value.load_full()
    }

    /// Puts a value into an entry, and evicts other values if there are too many. The new value is
    /// never evicted unless `is_evictable` is set.
    pub(crate) fn insert(&self, entry: &Arc<CacheEntry<T>>, value: Arc<T>, is_evictable: bool) {
        entry.last_used.store(as_nanos(self.created.elapsed()), Relaxed);
        entry.is_evictable.store(is_evictable, Relaxed);
        if entry.value.swap(Some(value)).is_some() {
            return;
        }
        self.entries.lock().push(Arc::downgrade(entry));
        self.shrink_to(self.capacity);
    }

    /// Evicts the least recently used values if there are more than `capacity`.
    pub(crate) fn shrink_to(&self, capacity: usize) {
        let mut entries = self.entries.lock();
        if entries.len() <= capacity {
            return;
        }

        let mut live: Vec<_> = entries.iter().filter_map(Weak::upgrade).collect();
        let mut evicted = Vec::new();
        if live.len() > capacity {
            // Read each key only once, because calls change `last_used` during the sort.
            live.sort_by_cached_key(|entry| Reverse(entry.last_used.load(Relaxed)));
            let keep = capacity - capacity / EVICTION_DIVISOR;
            evicted.extend(live.extract_if(keep.., |entry| entry.is_evictable.load(Relaxed)));
        }

        *entries = live.iter().map(Arc::downgrade).collect();
        drop(entries);
        evicted.iter().for_each(|entry| entry.value.store(None));
    }
}
