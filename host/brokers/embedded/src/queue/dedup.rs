//! Recent deduplication ids of a queue in memory. The durable broker stores them on the disk.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use pumphouse_contract::Mono;

use crate::limits::DEDUP_WINDOW;

/// Beyond this number, the oldest id is forgotten early.
const MAX_IDS: usize = 100_000;

/// Maps deduplication ids to message ids for a limited time.
#[derive(Debug, Default)]
pub(crate) struct DedupCache {
    message_ids: HashMap<Arc<str>, String>,
    by_expiry: VecDeque<(Mono, Arc<str>)>,
}

impl DedupCache {
    /// The id of the message that was published with this deduplication id.
    pub(crate) fn find(&mut self, id: &str, now: Mono) -> Option<String> {
        while self.by_expiry.front().is_some_and(|(until, _)| *until <= now) {
            self.forget_oldest();
        }
        self.message_ids.get(id).cloned()
    }

    /// Remembers an id that [`Self::find`] didn't find.
    pub(crate) fn insert(&mut self, id: &str, message_id: &str, now: Mono) {
        if self.by_expiry.len() >= MAX_IDS {
            self.forget_oldest();
        }
        let id: Arc<str> = id.into();
        self.by_expiry.push_back((now.plus(DEDUP_WINDOW), Arc::clone(&id)));
        self.message_ids.insert(id, message_id.to_owned());
    }

    fn forget_oldest(&mut self) {
        if let Some((_, id)) = self.by_expiry.pop_front() {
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
        cache.insert("a", "m-1", start);
        let just_before = start.plus(DEDUP_WINDOW - std::time::Duration::from_millis(1));
        assert_eq!(cache.find("a", just_before).as_deref(), Some("m-1"));
        assert_eq!(cache.find("a", start.plus(DEDUP_WINDOW)), None);
    }

    #[test]
    fn the_number_of_ids_is_limited() {
        let mut cache = DedupCache::default();
        for n in 0..=MAX_IDS {
            cache.insert(&n.to_string(), "m", Mono::default());
        }
        assert_eq!(cache.find("0", Mono::default()), None);
        assert_eq!(cache.message_ids.len(), MAX_IDS);
    }
}
