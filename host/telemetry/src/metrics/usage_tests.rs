use std::time::Duration;

use pumphouse_contract::HandlerUsage;
use pumphouse_contract::isolation::{WorkerFailure, WorkerStatus};

use super::*;

/// Simulates the usage of tenants. A tenant's total includes handlers that were removed.
#[derive(Default)]
struct Host {
    tenants: BTreeMap<String, (Usage, BTreeMap<String, Usage>)>,
}

impl Host {
    fn call(&mut self, handler: &str, calls: u64) {
        let tenant = handler.split('/').next().unwrap_or_default();
        let (total, handlers) = self.tenants.entry(tenant.to_owned()).or_default();
        let handler = handlers.entry(handler.to_owned()).or_default();
        for usage in [total, handler] {
            usage.calls += calls;
            usage.acks += calls;
            usage.cpu += Duration::from_micros(calls);
        }
    }

    /// Removes a handler from the configuration. Its tenant's total keeps its usage.
    fn remove(&mut self, handler: &str) {
        for (_, handlers) in self.tenants.values_mut() {
            handlers.remove(handler);
        }
    }

    fn list(&self) -> Vec<TenantStatus> {
        let tenants = self.tenants.iter();
        tenants
            .map(|(name, (usage, handlers))| TenantStatus {
                name: name.clone(),
                usage: *usage,
                handlers: handlers
                    .iter()
                    .map(|(name, usage)| HandlerUsage { name: name.clone(), usage: *usage })
                    .collect(),
                weight: 100,
                running: 0,
                waiting: 0,
                throttled: false,
                workers: WorkerStatus::default(),
            })
            .collect()
    }

    fn total(&self) -> u64 {
        self.tenants.values().map(|(usage, _)| usage.calls).sum()
    }
}

/// The calls of each series, by tenant and handler label.
fn calls(series: &UsageSeries) -> BTreeMap<(String, String), u64> {
    let rows = series.by_handler().into_iter();
    rows.map(|(tenant, handler, usage)| ((tenant.into(), handler.into()), usage.calls)).collect()
}

/// Updates the series. Returns the handler label and the calls of each.
fn scrape<'a>(series: &'a mut UsageSeries, host: &Host) -> Vec<(&'a str, u64)> {
    series.update(&host.list());
    series.by_handler().into_iter().map(|(_, handler, usage)| (handler, usage.calls)).collect()
}

#[test]
fn a_handler_gets_a_label_when_it_is_first_called() {
    let (mut series, mut host) = (UsageSeries::new(10), Host::default());
    host.call("acme/idle", 0);
    host.call("acme/orders", 3);
    assert_eq!(scrape(&mut series, &host), [("acme/orders", 3)]);
    host.call("acme/idle", 1);
    host.call("acme/orders", 1);
    assert_eq!(scrape(&mut series, &host), [("acme/idle", 1), ("acme/orders", 4)]);
}

#[test]
fn handlers_beyond_the_limit_share_a_label() {
    let (mut series, mut host) = (UsageSeries::new(2), Host::default());
    for (name, calls) in [("a/1", 5), ("a/2", 900), ("a/3", 5), ("b/1", 900)] {
        host.call(name, calls);
    }
    assert_eq!(scrape(&mut series, &host), [("a/2", 900), ("_other", 10), ("b/1", 900)]);
    host.call("a/3", 5_000);
    assert_eq!(scrape(&mut series, &host), [("a/2", 900), ("_other", 5_010), ("b/1", 900)]);
}

#[test]
fn a_series_continues_if_its_handler_is_removed_and_added_again() {
    let (mut series, mut host) = (UsageSeries::new(4), Host::default());
    host.call("a/1", 5);
    series.update(&host.list());
    host.remove("a/1");
    assert_eq!(scrape(&mut series, &host), [("a/1", 5)]);
    host.call("a/1", 2);
    assert_eq!(scrape(&mut series, &host), [("a/1", 7)]);
}

#[test]
fn the_series_of_an_unloaded_tenant_continue_when_it_returns() {
    // With no labels, the tenant counts as `_other`.
    for (max_labels, label) in [(0, OTHER), (1, "a/1")] {
        let (mut series, mut expected) = (UsageSeries::new(max_labels), 0);
        for (loads, calls) in (1..).zip([5, 2, 9]) {
            let mut host = Host::default();
            host.call("a/1", calls);
            let mut tenants = host.list();
            tenants[0].workers.memory = 1 << 20;
            tenants[0].workers.failures = vec![(WorkerFailure::Crashed, 1)];
            series.update(&tenants);
            series.update(&tenants);

            expected += calls;
            assert_eq!(scrape(&mut series, &Host::default()), [(label, expected)]);
            let (_, load) = series.load_by_tenant().next().unwrap();
            assert_eq!((load.worker_memory, load.worker_failures["crashed"]), (0, loads));
            assert!(series.last_reported.is_empty());
        }
    }
}

/// No series decreases or disappears, their sum is the total number of calls, and their number is
/// limited.
#[test]
fn totals_stay_exact_under_random_calls_and_removals() {
    // A simple random number generator with the same sequence in every run.
    let mut state = 7_u64;
    let mut random = |below: u64| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    };
    for max in [1, 2, 5, 40] {
        let (mut series, mut host) = (UsageSeries::new(max), Host::default());
        let mut before = BTreeMap::new();
        for round in 0..300 {
            for _ in 0..random(6) {
                let name = format!("t{}/h{}", random(8), random(6));
                match random(12) {
                    0 => host.remove(&name),
                    n => host.call(&name, n * n * random(40)),
                }
            }
            series.update(&host.list());
            let now = calls(&series);
            for (labels, calls) in &before {
                assert!(
                    now.get(labels) >= Some(calls),
                    "{labels:?} in round {round} with {max} labels"
                );
            }
            assert_eq!(now.values().sum::<u64>(), host.total(), "round {round} with {max} labels");
            let labelled = now.keys().filter(|(_, handler)| handler != OTHER).count();
            assert!(
                labelled <= max && now.len() <= 2 * max + 1,
                "{labelled} of {} with {max}",
                now.len()
            );
            before = now;
        }
    }
}
