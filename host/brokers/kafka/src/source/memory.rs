//! Divides a subscription's memory among its windows, and pauses those that have enough records.

use pumphouse_contract::Mono;

use super::state::State;
use super::window::MAX_BYTES;

/// A subscription's windows get at least this many bytes, even if other subscriptions have used up
/// the host's memory for messages.
const MIN_BYTES: usize = 256 << 10;
/// With many partitions, an equal share of the memory is tiny. So a window may instead grow to a
/// sixteenth of the subscription's free memory, if that is more.
const FREE_MEMORY_DIVISOR: usize = 16;

impl State {
    pub(super) fn held_bytes(&self) -> usize {
        self.partitions.values().map(|it| it.window.bytes()).sum()
    }

    /// The number of bytes that is divided among the windows. It is only half of the subscription's
    /// limit, because windows exceed their shares if records are large, or if more partitions
    /// arrive.
    fn shared_bytes(&self) -> usize {
        (self.memory.limit() / 2).clamp(MIN_BYTES, MAX_BYTES)
    }

    /// Whether the windows together have reached the subscription's limit. Then all partitions
    /// pause, except that of `leading_restore`. The largest record that is being handled or
    /// deferred doesn't count, because one huge record must not hold up all other keys.
    fn is_at_limit(&self, held_bytes: usize) -> bool {
        let limit = 2 * self.shared_bytes();
        let largest = || self.partitions.values().map(|it| it.window.largest_head()).max();
        held_bytes >= limit && held_bytes.saturating_sub(largest().unwrap_or(0)) >= limit
    }

    /// The size at which a window is full. 0 if the subscription is at its limit.
    pub(super) fn max_window_bytes(&self, held_bytes: usize) -> usize {
        if self.is_at_limit(held_bytes) {
            return 0;
        }
        let shared_bytes = self.shared_bytes();
        let share = shared_bytes / self.partitions.len().max(1);
        share.max(shared_bytes.saturating_sub(held_bytes) / FREE_MEMORY_DIVISOR)
    }

    /// The one restoring partition that is read even at the limit. A restore can't deliver anything
    /// until it has all its records, so restores would otherwise wait for each other forever.
    /// `None` if there is no restore, or if the other windows alone reach the limit.
    fn leading_restore(&self) -> Option<i32> {
        let windows = self.partitions.iter().map(|(number, it)| (*number, &it.window));
        let (mut restoring, others): (Vec<_>, Vec<_>) =
            windows.partition(|(_, window)| window.left_to_restore() > 0);
        if self.is_at_limit(others.iter().map(|(_, window)| window.bytes()).sum()) {
            return None;
        }

        restoring.retain(|(number, _)| !self.without_leader.contains(number));
        restoring.into_iter().max_by_key(|(_, window)| window.bytes()).map(|(number, _)| number)
    }

    pub(super) fn is_restoring(&self) -> bool {
        self.partitions.values().any(|it| it.window.left_to_restore() > 0)
    }

    /// Call this after the window of the partition `grown` got a record. Marks the partitions that
    /// must stop fetching as paused, and returns them.
    pub(super) fn pause_full_windows(
        &mut self,
        grown: i32,
        held_bytes: usize,
        now: Mono,
    ) -> Vec<i32> {
        self.memory.set(held_bytes);
        let max_backlog = self.recently_taken.max_backlog();
        let (max_bytes, mut full) = (self.max_window_bytes(held_bytes), Vec::new());
        let is_at_limit = max_bytes == 0;
        let affected = if is_at_limit { 0..=i32::MAX } else { grown..=grown };
        let leading_restore = if is_at_limit { self.leading_restore() } else { None };

        for (&number, partition) in self.partitions.range_mut(affected) {
            let is_fetched = number == grown || partition.fetch_paused_at.is_none();
            let has_enough = partition.window.backlog() >= max_backlog;
            let must_pause = is_at_limit || has_enough || partition.window.is_full(max_bytes);
            if is_fetched && must_pause && Some(number) != leading_restore {
                partition.fetch_paused_at = Some(now);
                full.push(number);
            }
        }
        full
    }

    /// Returns the partitions to fetch again. If memory is short, they take turns.
    pub(super) fn resume_windows(&mut self, now: Mono) -> Vec<i32> {
        let held_bytes = self.held_bytes();
        self.memory.set(held_bytes);
        let max_bytes = self.max_window_bytes(held_bytes);
        if max_bytes == 0 {
            let leading_restore = self.leading_restore();
            let resume = |number| {
                self.partitions.get_mut(&number)?.fetch_paused_at.take()?;
                Some(number)
            };
            return Vec::from_iter(leading_restore.and_then(resume));
        }

        let max_backlog = self.recently_taken.max_backlog();
        let max_partitions = if held_bytes >= self.shared_bytes() { 1 } else { usize::MAX };

        let mut waiting = Vec::from_iter(self.partitions.iter_mut().filter(|(_, it)| {
            let needs_records =
                |paused_at| it.window.needs_records(max_bytes, now.since(paused_at));
            it.window.backlog() <= max_backlog / 2 && it.fetch_paused_at.is_some_and(needs_records)
        }));
        waiting.sort_by_key(|(_, it)| it.fetch_paused_at);

        let mut numbers = Vec::new();
        for (number, partition) in waiting.into_iter().take(max_partitions) {
            partition.fetch_paused_at = None;
            numbers.push(*number);
        }
        numbers
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use pumphouse_contract::message_memory::MessageMemory;
    use pumphouse_contract::{Message, Timestamp};

    use super::*;
    use crate::source::checkpoint::Checkpoint;
    use crate::source::read_ahead::MIN_BACKLOG;
    use crate::source::state::OwnedPartition;
    use crate::source::window::{Now, Window};
    use crate::wire::Record;

    /// Reads records of this size into one partition until it is paused. Returns their number.
    fn read_until_paused(state: &mut State, bytes: usize) -> usize {
        let now = Now { mono: Mono::default(), wall: Timestamp(0) };
        let new = || OwnedPartition::new(Window::new(Checkpoint::at(0), 0));
        let message = Arc::new(Message { body: vec![0; bytes].into(), ..Message::default() });
        loop {
            let window = &mut state.partitions.entry(0).or_insert_with(new).window;
            let (offset, message) = (window.position(), message.clone());
            window.insert(Record { offset, message, undecodable: None }, now);

            let backlog = window.backlog();
            if !state.pause_full_windows(0, state.held_bytes(), now.mono).is_empty() {
                return backlog;
            }
        }
    }

    #[test]
    fn a_window_reads_further_ahead_if_its_records_are_taken_quickly() {
        let (mut state, now) = (State::default(), Mono::default());
        assert_eq!(read_until_paused(&mut state, 10), MIN_BACKLOG);
        assert!(state.resume_windows(now).is_empty());

        state.take(100, now, now.plus(Duration::from_secs(1)));
        assert_eq!(state.resume_windows(now), [0]);
        assert_eq!(read_until_paused(&mut state, 10), MIN_BACKLOG + 400);
    }

    #[test]
    fn all_subscriptions_together_stay_within_the_hosts_limit() {
        let memory = MessageMemory::new(512 << 20);
        let mut states = Vec::from_iter((0..8).map(|_| State::new(memory.add_holder())));
        states.iter_mut().for_each(|state| _ = read_until_paused(state, 500_000));
        assert!(states.iter().map(State::held_bytes).sum::<usize>() < memory.capacity());
    }

    #[test]
    fn at_the_limit_one_restore_goes_on_and_the_others_wait() {
        let now = Now { mono: Mono::default(), wall: Timestamp(0) };
        let (body, ordering_key) = (vec![0; 1 << 20].into(), Some("hot".to_owned()));
        let message = Arc::new(Message { body, ordering_key, ..Message::default() });
        let record = |offset| Record { offset, message: message.clone(), undecodable: None };

        // A previous owner with more memory had 40 unfinished records of one key in each partition.
        let mut previous = Window::new(Checkpoint::at(0), 0);
        (0..40).for_each(|offset| previous.insert(record(offset), now));
        previous.take(40, now.mono, now.mono);
        let mut state = State::new(MessageMemory::new(512 << 20).add_holder());
        for number in 0..12 {
            let window = Window::new(previous.checkpoint(now), 0);
            state.partitions.insert(number, OwnedPartition::new(window));
        }

        let mut restored = 0;
        while restored < 12 {
            state.resume_windows(now.mono.plus(Duration::from_secs(1)));
            let fetched = state.partitions.iter().filter(|(_, it)| it.fetch_paused_at.is_none());
            let fetched = Vec::from_iter(fetched.map(|(number, _)| *number));
            assert!(!fetched.is_empty(), "all restores wait");

            for number in fetched {
                let window = &mut state.partitions.get_mut(&number).unwrap().window;
                window.insert(record(window.position()), now);
                if window.left_to_restore() == 0 {
                    state.partitions.remove(&number); // as if its records were handled
                    restored += 1;
                }
                state.pause_full_windows(number, state.held_bytes(), now.mono);
                assert!(state.held_bytes() < 90 << 20);
            }
        }
    }

    #[test]
    fn records_larger_than_a_share_stop_all_partitions_at_the_limit() {
        let (mut state, now) =
            (State::default(), Now { mono: Mono::default(), wall: Timestamp(0) });
        for number in 0..1_000 {
            state.partitions.insert(number, OwnedPartition::new(Window::new(Checkpoint::at(0), 0)));
        }
        let message = Arc::new(Message { body: vec![0; 1 << 20].into(), ..Message::default() });
        let record = Record { offset: 0, message, undecodable: None };

        let mut paused = Vec::new();
        for number in 0..1_000 {
            if !paused.contains(&number) {
                state.partitions.get_mut(&number).unwrap().window.insert(record.clone(), now);
                paused.extend(state.pause_full_windows(number, state.held_bytes(), now.mono));
            }
        }
        assert_eq!((state.held_bytes() >> 20, paused.len()), (128, 1_000));
        assert!(state.resume_windows(now.mono).is_empty());

        state.partitions.remove(&0);
        assert_eq!([(); 2].map(|()| state.resume_windows(now.mono)), [[128], [129]]);
    }
}
