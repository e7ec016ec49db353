//! Runs the queries of the alerts and the dashboard with Prometheus's `promtool`, on the metrics of
//! a host.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use pumphouse_contract::ports::{Condition, Depth, Event, SettleFailure, UnreadQueue};
use pumphouse_contract::{
    CallUsage, Count, DeadLetterResult, Decision, Destination, FaultKind, Reason,
};
use pumphouse_telemetry::{HostStatus, Metrics, SharedStoreStatus};
use serde_json::{Value, json};

use crate::scrape::{ALL_HANDLERS, ORDERS, handler, status, tenant};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/alerts");
const FIRING: &str = r#"group by (alertname) (ALERTS{alertstate="firing"})"#;
const TOOK: Duration = Duration::from_millis(3);

fn call(fault: Option<FaultKind>) -> Event<'static> {
    let usage = CallUsage::default();
    Event::CallEnded {
        message_id: "m",
        decision: &Decision::Ack,
        fault,
        count: Count(0),
        took: TOOK,
        usage,
    }
}

fn healthy_host() -> String {
    let metrics = Metrics::new();
    let recorder = metrics.subscription(ORDERS, None);
    recorder.record(Event::Received { messages: 1, took: TOOK });
    recorder.record(call(None));
    recorder.record(Event::Redriven { result: DeadLetterResult::Handled });
    let empty = Depth { messages: Some(0), available: None, oldest_age: None };
    metrics.set_depth(ORDERS.name, Destination::DeadLetter, empty);
    let subscriptions = vec![status(ORDERS.name, Condition::Running)];
    metrics.encode(&HostStatus {
        subscriptions,
        handlers: vec![handler(None)],
        shared_store: Some(SharedStoreStatus {
            is_available: true,
            living_hosts: 3,
            silent_hosts: 0,
        }),
        ..HostStatus::default()
    })
}

/// The metrics of a host for which every alert should fire. Its subscription has several handlers,
/// so the queries must join series with different labels.
fn host_with_every_problem() -> String {
    let metrics = Metrics::new();
    let (subscription, binding) =
        (metrics.subscription(ALL_HANDLERS, None), metrics.binding(ORDERS, None));
    let (took, reason) = (TOOK, Reason::Unacceptable);
    for event in [
        Event::Received { messages: 1, took },
        Event::ReceiveFailed { kind: "unavailable", took },
        Event::ReceiveTimedOut,
        Event::Unmatched,
        Event::Settled { action: "ack", failure: Some(SettleFailure::Gone), took },
    ] {
        subscription.record(event);
    }
    for event in [
        call(Some(FaultKind::Trap)),
        Event::CopyPublished { to: Destination::DeadLetter, reason, took },
        Event::CopyPublished { to: Destination::InvalidMessage, reason, took },
        Event::CopyFailed { to: Destination::DeadLetter, reason },
        Event::Discarded { reason },
        Event::Redriven { result: DeadLetterResult::Failed },
    ] {
        binding.record(event);
    }
    let two_days = Some(Duration::from_hours(48));
    let depth = Depth { messages: Some(1), available: None, oldest_age: two_days };
    metrics.set_depth(ORDERS.name, Destination::DeadLetter, depth);
    metrics.set_source_stats(ORDERS.name, 0, 0, 1);
    let mut stuck = status(ORDERS.name, Condition::Waiting);
    stuck.oldest_in_progress = two_days;
    metrics.encode(&HostStatus {
        subscriptions: vec![stuck, status("a", Condition::Paused)],
        handlers: vec![handler(Some("not a component"))],
        tenants: vec![tenant()],
        unread_queues: vec![UnreadQueue { name: "old".into(), messages: 1, is_destination: false }],
        is_config_rejected: true,
        isolation: None,
        shared_store: Some(SharedStoreStatus {
            is_available: false,
            living_hosts: 3,
            silent_hosts: 1,
        }),
    })
}

/// Repeats a scrape for 90 minutes, with growing counters and depths. Each entry of `queries` is a
/// query and the label sets of the series that it must then return, each with the value 1.
fn assert_queries(name: &str, scrape: &str, queries: Vec<(String, Vec<String>)>) {
    let series = scrape.lines().filter(|line| !line.starts_with('#')).map(|line| {
        let (series, value) = line.rsplit_once(' ').unwrap();
        let grows = ["_total{", "_count{", "_bucket{", "_depth{"].iter().any(|it| series.contains(it));
        json!({ "series": series, "values": format!("{value}+{}x180", if grows { value } else { "0" }) })
    });
    let checks = queries.into_iter().map(|(expr, labels)| {
        let samples = labels.into_iter().map(|labels| json!({ "labels": labels, "value": 1 }));
        json!({ "expr": expr, "eval_time": "90m", "exp_samples": Vec::from_iter(samples) })
    });
    let test = json!({
        "interval": "30s", "input_series": Vec::from_iter(series), "promql_expr_test": Vec::from_iter(checks),
    });
    let tests = json!({ "rule_files": [format!("{FOLDER}/pumphouse.rules.yml")], "tests": [test] });
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("promtool-{name}.json"));
    std::fs::write(&file, format!("{tests:#}")).unwrap();

    let output = Command::new("promtool").args(["test", "rules"]).arg(file).output();
    assert!(
        output.is_ok(),
        "can't run promtool, which `cargo xtask test prometheus` installs: {output:?}"
    );
    let output = output.unwrap();
    assert!(output.status.success(), "{output:#?}");
}

#[test]
#[ignore = "needs promtool"]
fn no_alert_fires_for_a_healthy_host() {
    assert_queries("healthy", &healthy_host(), vec![(FIRING.into(), vec![])]);
}

/// The `s_7` in the test's name refers to rule S-7 in `docs/how-it-works/rules.md`.
#[test]
#[ignore = "needs promtool"]
fn s_7_each_alert_fires_for_its_problem() {
    let rules = std::fs::read_to_string(format!("{FOLDER}/pumphouse.rules.yml")).unwrap();
    let names = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: "));
    let labels = names.map(|name| format!("{{alertname={name:?}}}"));
    // `PumphouseGone` fires when there are no metrics at all, so it needs an empty scrape.
    let (gone, others) = labels.partition(|labels| labels.contains("PumphouseGone"));
    assert_queries("problems", &host_with_every_problem(), vec![(FIRING.into(), others)]);
    assert_queries("gone", "", vec![(FIRING.into(), gone)]);
}

#[test]
#[ignore = "needs promtool"]
fn each_panel_of_the_dashboard_has_data() {
    let dashboard = std::fs::read(format!("{FOLDER}/dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_slice(&dashboard).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let queries = panels.flat_map(|panel| panel["targets"].as_array().unwrap()).map(|target| {
        let query = target["expr"].as_str().unwrap().replace("$subscription", ".*");
        (format!("group(({}) > 0)", query.replace("$__rate_interval", "5m")), vec!["{}".to_owned()])
    });
    assert_queries("dashboard", &host_with_every_problem(), queries.collect());
}
