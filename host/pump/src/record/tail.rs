//! Keeps the latest deliveries while `pumphouse tail` runs. The pumps never wait for a reader to
//! catch up. If the buffer is full, the oldest record is dropped.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::activity::{Deliveries, DeliveryPage, DeliveryRecord};
use pumphouse_contract::names::tenant_of;
use tokio::time::Instant;

/// The size of the buffer. A record takes up to 7 KiB, plus about 100 bytes for each published
/// message that it lists.
const MAX_RECORDS: usize = 512;
/// A call can publish a thousand messages, so a record lists only the first ones.
pub(super) const MAX_PUBLISHED: usize = 20;
/// How long recording continues after a read.
const WATCH_TIME: Duration = Duration::from_secs(30);

/// The latest deliveries of all pumps.
#[derive(Debug, Default)]
pub struct Tail {
    /// Lets pumps skip locking `state` while nobody watches.
    is_watched: AtomicBool,
    state: Mutex<Buffer>,
}

#[derive(Debug, Default)]
struct Buffer {
    /// Until when each subscription is watched. `None` stands for all.
    watched: HashMap<Option<Arc<str>>, Instant>,
    /// `None` in place of an erased tenant's record.
    records: VecDeque<Option<Arc<DeliveryRecord>>>,
    /// The number of records so far, including dropped ones.
    total: u64,
}

impl Tail {
    pub(crate) fn is_watching(&self, subscription: &Arc<str>) -> bool {
        if !self.is_watched.load(Ordering::Relaxed) {
            return false;
        }

        let (now, mut state) = (Instant::now(), self.state.lock());
        state.watched.retain(|_, until| now < *until);
        if state.watched.is_empty() {
            self.is_watched.store(false, Ordering::Relaxed);
            state.records.clear();
        }
        state.watched.contains_key(&None) || state.watched.contains_key(&Some(subscription.clone()))
    }

    pub(crate) fn push(&self, record: DeliveryRecord) {
        let (record, mut state) = (Arc::new(record), self.state.lock());
        if state.records.len() == MAX_RECORDS {
            state.records.pop_front();
        }
        state.records.push_back(Some(record));
        state.total += 1;
    }

    /// Drops a tenant's records, so that no later tenant with its name can read them.
    pub fn erase_tenant(&self, tenant: &str) {
        for record in &mut self.state.lock().records {
            record.take_if(|record| tenant_of(&record.handler) == tenant);
        }
    }
}

impl Deliveries for Tail {
    fn read(&self, subscription: Option<&str>, cursor: Option<u64>) -> DeliveryPage {
        let mut state = self.state.lock();
        state.watched.insert(subscription.map(Arc::from), Instant::now() + WATCH_TIME);
        self.is_watched.store(true, Ordering::Relaxed);

        let cursor = cursor.unwrap_or(state.total);
        let oldest = state.total - state.records.len() as u64;
        let unread = state.records.iter().skip(cursor.saturating_sub(oldest) as usize).flatten();
        let wanted =
            unread.filter(|record| subscription.is_none_or(|name| name == &*record.subscription));
        DeliveryPage {
            deliveries: wanted.cloned().collect(),
            skipped: oldest.saturating_sub(cursor),
            next: state.total,
        }
    }
}
