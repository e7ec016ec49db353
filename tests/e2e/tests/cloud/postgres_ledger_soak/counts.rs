//! Counts the faults and their effects. A run without them would prove nothing.

use std::collections::BTreeMap;

use pumphouse_e2e::Metrics;

#[derive(Clone, Default)]
pub(super) struct Counts(BTreeMap<&'static str, usize>);

impl Counts {
    pub(super) fn add(&mut self, what: &'static str, number: usize) {
        *self.0.entry(what).or_default() += number;
    }

    /// Adds what a host has counted. Whatever it counts between this and its kill is missing.
    pub(super) fn add_metrics(&mut self, metrics: &Metrics) {
        let transactions =
            |result| metrics.sum("pumphouse_transactions_total", &[("result", result)]);
        for (what, number) in [
            ("deadlocks", transactions("conflict")),
            ("transactions that were rolled back", transactions("rolled-back")),
            ("transactions that were cut off", transactions("outage")),
            ("failed attempts to publish", metrics.sum("pumphouse_publish_failures_total", &[])),
            ("duplicates found by their marks", metrics.sum("pumphouse_dedup_hits_total", &[])),
        ] {
            self.add(what, number as usize);
        }
    }

    pub(super) fn has_deadlocks(&self) -> bool {
        self.0.get("deadlocks").is_some_and(|number| *number > 0)
    }

    pub(super) fn print(&self) {
        for (what, number) in &self.0 {
            println!("soak: {what}: {number}");
        }
    }

    pub(super) fn assert_none_is_zero(&self) {
        for (what, number) in &self.0 {
            assert!(*number > 0, "there were no {what}");
        }
    }
}
