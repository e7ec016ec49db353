//! The outcomes per second of each subscription.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

/// A rate is the average of this time.
const WINDOW: Duration = Duration::from_secs(10);

/// The counts in the window, oldest first, each with its time and its subscription.
#[derive(Default)]
pub(super) struct Rates(VecDeque<(Instant, String, u64)>);

impl Rates {
    pub(super) fn count(&mut self, subscription: &str, outcomes: u64) {
        self.drop_old();
        self.0.push_back((Instant::now(), subscription.to_owned(), outcomes));
    }

    /// Omits idle subscriptions.
    pub(super) fn per_second(&mut self) -> BTreeMap<String, f64> {
        self.drop_old();

        let mut sums = BTreeMap::<&str, u64>::new();
        for (_, subscription, outcomes) in &self.0 {
            *sums.entry(subscription).or_default() += outcomes;
        }

        let seconds = WINDOW.as_secs_f64();
        sums.into_iter().map(|(name, sum)| (name.to_owned(), sum as f64 / seconds)).collect()
    }

    fn drop_old(&mut self) {
        let old = self.0.partition_point(|(at, ..)| at.elapsed() >= WINDOW);
        self.0.drain(..old);
    }
}
