//! Decides how many records a window reads ahead, from how fast records are received.

use std::time::Duration;

use pumphouse_contract::Mono;

/// A window reads this many records ahead, even if few are received.
pub(super) const MIN_BACKLOG: usize = 250;
/// On top of that, a window reads as many records as the subscription takes in this many seconds.
/// This keeps pauses rare, which matters because each pause of a partition drops what the client
/// has fetched ahead.
const BACKLOG_SECONDS: usize = 4;

/// Counts the records that receives have taken in this second and the last.
#[derive(Default)]
pub(super) struct RecentRecords {
    second_began: Mono,
    current: usize,
    previous: usize,
}

impl RecentRecords {
    pub(super) fn add(&mut self, records: usize, now: Mono) {
        if now.since(self.second_began) >= Duration::from_secs(1) {
            (self.second_began, self.previous) = (now, std::mem::take(&mut self.current));
        }
        self.current += records;
    }

    /// How many records a window may have that no receive has reached yet.
    pub(super) fn max_backlog(&self) -> usize {
        MIN_BACKLOG + BACKLOG_SECONDS * self.current.max(self.previous)
    }
}
