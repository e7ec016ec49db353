//! Notices when deferred messages clog a stream.
//!
//! Pub/Sub stops pushing while a stream's limit of messages or bytes is *outstanding*: neither
//! acknowledged nor released without a delay (`max_outstanding_messages` in `pubsub.proto`). So a
//! deferred message keeps its place until its delay ends. Pulls have no such limit.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use pumphouse_contract::Mono;

#[derive(Debug)]
pub(super) struct Deferrals {
    max_messages: usize,
    /// When the delays end. Only the latest `max_messages` matter, so it has no more.
    ends: BinaryHeap<Reverse<Mono>>,
    /// The size of the largest message so far. Each deferred one counts as this large.
    largest: usize,
}

impl Deferrals {
    pub(super) fn new(max_messages: usize) -> Self {
        Self { max_messages, ends: BinaryHeap::new(), largest: 0 }
    }

    pub(super) fn set_max(&mut self, max_messages: usize) {
        self.max_messages = max_messages;
    }

    pub(super) fn note_size(&mut self, bytes: usize) {
        self.largest = self.largest.max(bytes);
    }

    pub(super) fn add(&mut self, end: Mono) {
        self.ends.push(Reverse(end));
        if self.ends.len() > self.max_messages {
            self.ends.pop();
        }
    }

    /// Whether deferred messages take at least one `divisor`th of the stream's limits.
    pub(super) fn take_part(&mut self, divisor: usize, max_bytes: usize, now: Mono) -> bool {
        while self.ends.peek().is_some_and(|Reverse(end)| *end <= now) {
            self.ends.pop();
        }
        let messages = self.ends.len() * divisor;
        messages >= self.max_messages || (messages > 0 && messages * self.largest >= max_bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_few_large_messages_take_half_of_the_bytes_until_their_delays_end() {
        let (mut deferrals, end) = (Deferrals::new(1_000), Mono(Duration::from_secs(60)));
        deferrals.note_size(10);
        for is_clogged in [false, false, true] {
            deferrals.add(end);
            assert_eq!(deferrals.take_part(2, 60, Mono::default()), is_clogged);
        }
        assert!(!deferrals.take_part(2, 60, end));
    }
}
