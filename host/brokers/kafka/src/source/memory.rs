//! Divides a subscription's memory among its windows.

use pumphouse_contract::Mono;

use super::state::State;
use super::window::MAX_BYTES;

/// Windows exceed their shares with large records, or if more partitions arrive. At this size, only
/// restores still read.
const MAX_HELD_BYTES: usize = 2 * MAX_BYTES;
/// A window with a small share may instead use this part of the free memory.
const FREE_MEMORY_DIVISOR: usize = 16;

impl State {
    pub(super) fn held_bytes(&self) -> usize {
        self.partitions.values().map(|it| it.window.bytes()).sum()
    }

    /// The size at which a window is full.
    pub(super) fn max_window_bytes(&self, held_bytes: usize) -> usize {
        if held_bytes >= MAX_HELD_BYTES {
            return 0;
        }
        let share = MAX_BYTES / self.partitions.len().max(1);
        share.max(MAX_BYTES.saturating_sub(held_bytes) / FREE_MEMORY_DIVISOR)
    }

    /// Returns the partitions that must not be fetched, now that one has grown.
    pub(super) fn pause_full_windows(
        &mut self,
        grown: i32,
        held_bytes: usize,
        now: Mono,
    ) -> Vec<i32> {
        let (max_bytes, mut full) = (self.max_window_bytes(held_bytes), Vec::new());
        let affected = if max_bytes == 0 { 0..=i32::MAX } else { grown..=grown };
        for (&number, partition) in self.partitions.range_mut(affected) {
            let is_fetched = number == grown || partition.fetch_paused_at.is_none();
            if is_fetched && partition.window.is_full(max_bytes) {
                partition.fetch_paused_at = Some(now);
                full.push(number);
            }
        }
        full
    }

    /// Returns the partitions to fetch again. If memory is short, they take turns.
    pub(super) fn resume_windows(&mut self, now: Mono) -> Vec<i32> {
        let held_bytes = self.held_bytes();
        let max_bytes = self.max_window_bytes(held_bytes);
        let max_partitions = match held_bytes {
            ..MAX_BYTES => usize::MAX,
            MAX_BYTES..MAX_HELD_BYTES => 1,
            _ => 0,
        };

        let mut waiting = Vec::from_iter(self.partitions.iter_mut().filter(|(_, it)| {
            it.fetch_paused_at.is_some_and(|at| it.window.needs_records(max_bytes, now.since(at)))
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

    use pumphouse_contract::{Message, Timestamp};

    use super::*;
    use crate::source::checkpoint::Checkpoint;
    use crate::source::state::OwnedPartition;
    use crate::source::window::{Now, Window};
    use crate::wire::Record;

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
