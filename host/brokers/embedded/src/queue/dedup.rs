//! Recent deduplication ids of a queue in memory. The durable broker stores them on the disk.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use pumphouse_contract::Mono;
use pumphouse_contract::message_memory::{MessageHolder, MessageMemory};

use crate::limits::DEDUP_WINDOW;

/// The memory that an entry takes in addition to the deduplication id's text. It includes the
/// message id.
const ID_OVERHEAD: usize = 200;

/// Maps deduplication ids to message ids for a limited time.
#[derive(Debug, Default)]
pub(crate) struct DedupCache {
    message_ids: HashMap<Arc<str>, String>,
    by_expiry: VecDeque<(Mono, Arc<str>)>,
    /// Counts this cache's memory towards the limit for all queues. `None` until the first id is
    /// inserted.
    memory: Option<MessageHolder>,
}

impl DedupCache {
    /// The id of the message that was published with this deduplication id.
    pub(crate) fn find(&mut self, id: &str, now: Mono) -> Option<String> {
        while self.by_expiry.front().is_some_and(|(until, _)| *until <= now) {
            self.forget_oldest();
        }
        self.message_ids.get(id).cloned()
    }

    /// Remembers an id that [`Self::find`] didn't find. Forgets the oldest ones early if the queue has
    /// used up its part of `memory`.
    pub(crate) fn insert(&mut self, id: &str, message_id: &str, now: Mono, memory: &MessageMemory) {
        self.memory.get_or_insert_with(|| memory.add_holder()).add(ID_OVERHEAD + id.len());
        while !self.by_expiry.is_empty() && self.is_over_limit() {
            self.forget_oldest();
        }

        let id: Arc<str> = id.into();
        self.by_expiry.push_back((now.plus(DEDUP_WINDOW), Arc::clone(&id)));
        self.message_ids.insert(id, message_id.to_owned());
    }

    fn is_over_limit(&self) -> bool {
        self.memory.as_ref().is_some_and(|memory| memory.held() > memory.limit())
    }

    fn forget_oldest(&mut self) {
        if let Some(((_, id), memory)) = self.by_expiry.pop_front().zip(self.memory.as_ref()) {
            memory.remove(ID_OVERHEAD + id.len());
            self.message_ids.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_expires_at_the_end_of_the_window() {
        let mut cache = DedupCache::default();
        let start = Mono::default();
        cache.insert("a", "m-1", start, &MessageMemory::default());
        let just_before = start.plus(DEDUP_WINDOW - std::time::Duration::from_millis(1));
        assert_eq!(cache.find("a", just_before).as_deref(), Some("m-1"));
        assert_eq!(cache.find("a", start.plus(DEDUP_WINDOW)), None);
    }

    #[test]
    fn the_ids_of_all_queues_share_one_limit() {
        let memory = MessageMemory::with_capacity(1_000 * ID_OVERHEAD);
        let mut caches = [(); 4].map(|()| DedupCache::default());
        for n in 0..4_000 {
            caches[n % 4].insert(&n.to_string(), "m", Mono::default(), &memory);
        }
        assert!(caches.iter().map(|cache| cache.message_ids.len()).sum::<usize>() < 1_000);
        assert_eq!(caches[0].find("0", Mono::default()), None);
        assert_eq!(caches[0].find("3600", Mono::default()).as_deref(), Some("m"));
    }
}
