//! Keeps the received messages of a pump within its part of the host's memory. All sizes are bytes.
//!
//! A broker doesn't say beforehand how large its messages are. So a receive asks for as many as fit
//! if they are as large as the recent ones. If they turn out to be much larger, the source returns
//! fewer than were asked for, if its broker allows that.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use pumphouse_contract::Delivery;
use pumphouse_contract::message_memory::{CountedBytes, MessageHolder, MessageMemory};
use tokio::time::sleep;

/// The expected size until the first message arrives.
const FIRST_SIZE: usize = 1 << 20;
/// How often a receive that waits for memory checks again. It has to poll, because other
/// subscriptions don't notify it when they free memory.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) struct ReceivedMessages {
    holder: Arc<MessageHolder>,
    /// The size of the largest recent message. Each receive that returns only smaller messages
    /// lowers it, by half at most.
    recent_size: AtomicUsize,
    /// The estimated size of the messages that unanswered receives may still return.
    expected: AtomicUsize,
    is_full: AtomicBool,
}

impl ReceivedMessages {
    pub(crate) fn new(memory: &MessageMemory) -> Arc<Self> {
        let (expected, is_full) = Default::default();
        let recent_size = AtomicUsize::new(FIRST_SIZE);
        Arc::new(Self { holder: memory.add_holder().into(), recent_size, expected, is_full })
    }

    /// Waits until another message fits, and returns how many do. A pump without messages may
    /// always receive one. Cancel-safe.
    pub(crate) async fn wait_for_room(&self) -> usize {
        loop {
            let held = self.holder.held();
            let taken = held + self.expected.load(Relaxed);
            let room = self.holder.limit().saturating_sub(taken) / self.recent_size.load(Relaxed);

            self.is_full.store(room == 0 && held > 0, Relaxed);
            if room > 0 || taken == 0 {
                return room.max(1);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reserves room for this many messages until the guard is dropped, so that other receives
    /// don't count on the same room.
    pub(crate) fn expect(self: &Arc<Self>, messages: usize) -> ExpectedMessages {
        let bytes = messages * self.recent_size.load(Relaxed);
        self.expected.fetch_add(bytes, Relaxed);
        ExpectedMessages { all: self.clone(), bytes }
    }

    /// Counts each message of a receive, until its guard is dropped.
    pub(crate) fn add(&self, deliveries: &[Delivery]) -> Vec<CountedBytes> {
        let sizes = Vec::from_iter(deliveries.iter().map(|it| it.message.footprint()));
        let largest = sizes.iter().copied().fold(self.recent_size.load(Relaxed) / 2, usize::max);
        self.recent_size.store(largest.max(1), Relaxed);

        sizes.into_iter().map(|bytes| self.holder.count(bytes)).collect()
    }

    /// A text for the status, while receives wait for memory.
    pub(crate) fn problem(&self) -> Option<String> {
        let mib = self.holder.held() >> 20;
        (self.is_full.load(Relaxed) && mib > 0).then(|| {
            format!(
                "its {mib}MiB of messages fill its part of the host's memory, so it handles fewer \
                 than its concurrency allows; give the host more memory"
            )
        })
    }
}

pub(crate) struct ExpectedMessages {
    all: Arc<ReceivedMessages>,
    bytes: usize,
}

impl Drop for ExpectedMessages {
    fn drop(&mut self) {
        self.all.expected.fetch_sub(self.bytes, Relaxed);
    }
}
