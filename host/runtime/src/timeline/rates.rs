//! The outcomes per second of each subscription.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

/// A rate is the average over this period.
const WINDOW: Duration = Duration::from_secs(10);

/// Each subscription's recent counts with their times, oldest first.
#[derive(Default)]
pub(super) struct Rates(BTreeMap<String, VecDeque<(Instant, u64)>>);

impl Rates {
    pub(super) fn count(&mut self, subscription: &str, outcomes: u64) {
        self.0.entry(subscription.to_owned()).or_default().push_back((Instant::now(), outcomes));
    }

    pub(super) fn per_second(&self, subscription: &str) -> f64 {
        let counts = self.0.get(subscription).into_iter().flatten();
        let sum: u64 = counts.filter(|(at, _)| at.elapsed() < WINDOW).map(|(_, count)| count).sum();
        sum as f64 / WINDOW.as_secs_f64()
    }

    pub(super) fn drop_old(&mut self) {
        self.0.retain(|_, counts| {
            counts.retain(|(at, _)| at.elapsed() < WINDOW);
            !counts.is_empty()
        });
    }
}
