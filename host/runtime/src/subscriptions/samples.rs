//! Remembers how often a subscription's `concurrency` was the bottleneck. `tasks/concurrency.rs`
//! takes the samples.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// The status suggests a higher `concurrency` if that limit was the bottleneck in at least this
/// many of the last eight samples. So a short burst of messages doesn't cause the hint.
const MIN_LIMITED_SAMPLES: u32 = 5;

/// The last eight samples of a subscription. A bit is set if its `concurrency` was the bottleneck.
#[derive(Default)]
pub(crate) struct ConcurrencySamples(AtomicU8);

impl ConcurrencySamples {
    pub(crate) fn needs_more_concurrency(&self) -> bool {
        self.0.load(Relaxed).count_ones() >= MIN_LIMITED_SAMPLES
    }

    pub(crate) fn add(&self, is_limited: bool) {
        self.0.store(self.0.load(Relaxed) << 1 | u8::from(is_limited), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_needs_most_of_the_recent_samples() {
        let samples = ConcurrencySamples::default();
        let after = |count: usize, is_limited: bool| {
            (0..count).for_each(|_| samples.add(is_limited));
            samples.needs_more_concurrency()
        };
        let hints = [after(4, true), after(1, true), after(3, false), after(1, false)];
        assert_eq!(hints, [false, true, true, false]);
    }
}
