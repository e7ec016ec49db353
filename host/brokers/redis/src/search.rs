//! Decides when a source searches the group's pending entries for those that are due.
//!
//! Redis can't sort pending entries by the time since their last delivery. So a search reads all of
//! them, and blocks the server for about 10 ms per 100,000. A source therefore searches only once a
//! second, and also when a delay that it has set itself ends. After each search it pauses, and the
//! pause grows with the number of pending entries.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

/// The time between regular searches. They find leases that have ended, and delays that other hosts
/// have set.
const INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a search, for each pending entry. It is fifty times as long as the search, so
/// one source takes at most 2 % of the server's time.
const PAUSE_PER_ENTRY: Duration = Duration::from_micros(5);

/// Delays that end within the same tick share a search.
const TICK_MILLIS: u64 = 25;
/// The longest delay that gets an extra search at its end. Longer delays rely on the regular
/// search, which bounds the size of `delay_ends`.
const MAX_REMEMBERED_DELAY: Duration = Duration::from_mins(1);

/// The cursor at the first pending entry.
const FROM_START: &str = "-";

pub(crate) struct SearchSchedule {
    /// The time from which ticks count.
    created: Instant,
    /// Where an unfinished search continues. A search stops early whenever its receive has enough
    /// messages.
    cursor: Option<String>,
    next_regular: Instant,
    not_before: Instant,
    delay_ends: BTreeSet<Instant>,
}

impl SearchSchedule {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            created: now,
            cursor: None,
            next_regular: now,
            not_before: now,
            delay_ends: BTreeSet::new(),
        }
    }

    /// When a receive should search again.
    pub(crate) fn next_search(&self) -> Instant {
        if self.cursor.is_some() {
            // Any time in the past means now.
            return self.created;
        }
        let wanted =
            self.delay_ends.first().map_or(self.next_regular, |it| self.next_regular.min(*it));
        wanted.max(self.not_before)
    }

    /// Returns the cursor for a receive, or `None` if it is too early to search.
    pub(crate) fn take_cursor(&mut self, now: Instant) -> Option<String> {
        if self.next_search() > now {
            return None;
        }
        if let Some(cursor) = self.cursor.take() {
            return Some(cursor);
        }
        self.next_regular = now + INTERVAL;
        self.delay_ends.retain(|end| *end > now);
        Some(FROM_START.to_owned())
    }

    /// Lets the next receive search from the start, even during the pause after a search.
    pub(crate) fn restart_now(&mut self) {
        self.continue_at(FROM_START.to_owned());
    }

    /// Lets the next receive continue a search.
    pub(crate) fn continue_at(&mut self, cursor: String) {
        self.cursor = Some(cursor);
    }

    /// Records the end of a search through this many entries.
    pub(crate) fn finish(&mut self, pending: u32, now: Instant) {
        self.not_before = now + PAUSE_PER_ENTRY.saturating_mul(pending);
    }

    /// Plans a search for the end of a release's delay.
    pub(crate) fn add_delay(&mut self, delay: Duration, now: Instant) {
        if delay > MAX_REMEMBERED_DELAY {
            return;
        }
        let millis = (now + delay - self.created).as_millis() as u64;
        let tick = (millis + 1).next_multiple_of(TICK_MILLIS);
        self.delay_ends.insert(self.created + Duration::from_millis(tick));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn millis(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// A schedule whose first search has just ended.
    fn after_search(pending: u32) -> (SearchSchedule, Instant) {
        let now = Instant::now();
        let mut schedule = SearchSchedule::new(now);
        assert_eq!(schedule.take_cursor(now).as_deref(), Some(FROM_START));
        schedule.finish(pending, now);
        (schedule, now)
    }

    #[test]
    fn the_next_search_depends_on_delays_and_on_the_number_of_pending_entries() {
        // `delay` and `next`, the time of the next search, are in milliseconds.
        for (pending, delay, next) in
            [(0, 0, 25), (0, 110, 125), (0, 5_000, 1_000), (100_000, 0, 500), (1_000_000, 0, 5_000)]
        {
            let (mut schedule, now) = after_search(pending);
            schedule.add_delay(millis(delay), now);
            assert_eq!(schedule.take_cursor(now + millis(next - 1)), None, "{pending} {delay}");
            assert!(schedule.take_cursor(now + millis(next)).is_some(), "{pending} {delay}");
            assert_eq!(schedule.take_cursor(now + millis(next)), None, "{pending} {delay}");
        }
    }

    #[test]
    fn an_unfinished_search_continues_without_a_pause() {
        let (mut schedule, now) = after_search(1_000_000);
        schedule.continue_at("(7-0".to_owned());
        assert_eq!(schedule.take_cursor(now).as_deref(), Some("(7-0"));
        assert_eq!(schedule.take_cursor(now), None);
    }

    #[test]
    fn many_delays_take_little_memory() {
        let (mut schedule, now) = after_search(0);
        (0..200_000).for_each(|delay| schedule.add_delay(millis(delay), now));
        assert_eq!(schedule.delay_ends.len(), 2_401);
    }
}
