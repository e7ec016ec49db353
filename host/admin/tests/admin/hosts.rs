//! Tests the status of hosts that share a store.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::{HostReport, Hosts, Reports};
use pumphouse_contract::Timestamp;
use pumphouse_contract::isolation::{
    ConfinementPart, Isolation, IsolationStatus, MissingPart, Shortage, WorkerFailure, WorkerStatus,
};
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::{
    Activity, BindingStatus, BoxFuture, Condition, SubscriptionStatus,
};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::cluster::Heartbeat;
use serde_json::{Value, json};

use crate::Admin;
use crate::fake_host::FakeHost;

/// The reports of all hosts. The host that answers is named `a`. It has handled 10 messages, and
/// has 2 in flight.
#[derive(Default)]
struct FakeHosts {
    /// The other hosts' heartbeats. `None` if the store never answers.
    others: Option<Vec<Heartbeat>>,
    error: Option<StoreError>,
    embedded_depths: BTreeMap<String, u64>,
}

impl Hosts for FakeHosts {
    fn reports(&self, is_local: bool) -> BoxFuture<'_, Reports> {
        let request = (!is_local).then(|| self.other_hosts());
        Box::pin(Reports::collect(|| self.own_report(), self.error.clone(), request))
    }
}

impl FakeHosts {
    fn own_report(&self) -> HostReport {
        let mut report = fake_host(None).report("a", "old");
        for (name, subscription) in &mut report.subscriptions {
            subscription.embedded_depth = self.embedded_depths.get(name).copied();
        }
        report
    }

    fn other_hosts(&self) -> StoreResult<'_, Vec<Heartbeat>> {
        match self.others.clone() {
            Some(others) => Box::pin(async { Ok(others) }),
            None => Box::pin(pending()),
        }
    }
}

fn fake_host(problem: Option<String>) -> FakeHost {
    let activity =
        Activity { counts: Counts { handled: 10, ..Counts::default() }, ..Activity::default() };
    let orders = SubscriptionStatus {
        name: "orders".into(),
        condition: Condition::Running,
        problem,
        in_flight: 2,
        oldest_in_progress: None,
        handler: "t0000/a".into(),
        bindings: vec![BindingStatus { handler: "t0000/a".into(), activity: activity.clone() }],
        activity,
        ..SubscriptionStatus::default()
    };
    FakeHost { tenants: 1, subscriptions: vec![orders].into(), ..FakeHost::default() }
}

/// The heartbeat of another host. Its report is a copy of `a`'s, edited by `change`.
fn other(name: &str, change: impl FnOnce(&mut Value)) -> Heartbeat {
    let own = FakeHosts::default().own_report().encode();
    let mut report: Value = serde_json::from_str(&own).unwrap();
    report["name"] = name.into();
    change(&mut report);
    Heartbeat { report: report.to_string(), age: Duration::from_secs(1) }
}

async fn get_status(hosts: FakeHosts, query: &str) -> Value {
    let admin = Admin::serve(1, Arc::new(String::new), Some(Arc::new(hosts))).await;
    admin.get_json(&format!("/status?{query}")).await.1
}

async fn status_with(others: impl Into<Vec<Heartbeat>>) -> Value {
    let hosts = FakeHosts { others: Some(others.into()), ..FakeHosts::default() };
    get_status(hosts, "waiting=true").await
}

/// Each problem, with the name of its host. Omits the handler `t0000/b`, which `FakeHost` reports
/// as broken on every host.
fn problems(status: &Value) -> Vec<String> {
    let mut all = Vec::new();
    for host in status["hosts"].as_array().unwrap() {
        let name = host["name"].as_str().unwrap();
        let problems = host["problems"].as_array().unwrap().iter();
        let problems = problems.filter(|problem| problem["about"] != "t0000/b");
        all.extend(problems.map(|it| format!("{name}: {}", it["text"].as_str().unwrap())));
    }
    all
}

#[tokio::test]
async fn the_totals_include_only_living_hosts() {
    let silent = Heartbeat { age: Duration::from_secs(23), ..other("c", |_| {}) };
    let status = status_with([silent, other("b", |_| {})]).await;

    let orders = &status["subscriptions"][0];
    assert_eq!([&orders["handled"], &orders["in_flight"]], [20, 4]);
    // `FakeHost` reports 12 messages in the source, and 4 of them are in flight.
    assert_eq!(orders["waiting"], 12 - 4);
    assert_eq!(orders["concurrency"], 8, "for each host");

    let hosts = status["hosts"].as_array().unwrap().iter();
    let hosts: Vec<_> =
        hosts.map(|it| json!([it["name"], it["is_this_host"], it["is_silent"]])).collect();
    assert_eq!(json!(hosts), json!([["a", true, false], ["b", false, false], ["c", false, true]]));
    assert_eq!([&status["hosts"][0]["handled"], &status["hosts"][1]["handled"]], [10, 10]);
}

#[tokio::test]
async fn the_concurrency_is_the_highest_that_a_host_has_found_within_the_limits() {
    let shown = async |limit: usize| {
        let report = other("b", |it| {
            it["subscriptions"]["orders"]["concurrency"] =
                json!({ "limit": limit, "held_by": "SlowerCalls" });
        });
        let orders = status_with([report]).await["subscriptions"][0].take();
        json!(["", "_limited_by", "_held_by"].map(|end| &orders[format!("concurrency{end}")]))
    };

    // `FakeHost` reports that `host.max_instances` allows 8.
    assert_eq!(shown(6).await, json!([6, null, "more calls at a time make each one slower"]));
    assert_eq!(shown(16).await, json!([8, "host.max_instances", null]));
}

#[tokio::test]
async fn rates_add_up_and_a_shared_source_has_its_last_measured_depth() {
    let faster = other("b", |it| it["subscriptions"]["orders"]["messages_per_second"] = 0.2.into());
    let older = other("c", |it| it["subscriptions"]["orders"] = json!({ "handled": 1 }));
    let hosts = FakeHosts { others: Some(vec![faster, older]), ..FakeHosts::default() };

    let orders = &get_status(hosts, "").await["subscriptions"][0];
    // Host `a` reports 0.1 messages per second, and `b` reports 0.2.
    assert_eq!(orders["messages_per_second"], 0.3);
    // Without `waiting=true`, the depth is `FakeHost`'s last measurement, 9. Hosts `a` and `b` have
    // 2 messages in flight each.
    assert_eq!([&orders["handled"], &orders["waiting"]], [21, 9 - 4]);
}

#[tokio::test]
async fn each_handlers_counts_add_up_while_hosts_have_different_handlers() {
    let host = fake_host(None);
    for orders in &mut *host.subscriptions.lock().unwrap() {
        let activity = Activity {
            counts: Counts { handled: 1, deferred: 2, failed: 3, rejected: 4 },
            ..Activity::default()
        };
        orders.bindings.insert(0, BindingStatus { handler: "t0000/c".into(), activity });
        orders.handler = "t0000/*".into();
        orders.unmatched = 5;
    }
    let updated =
        |name| Heartbeat { report: host.report(name, "new").encode(), age: Duration::ZERO };

    let orders = &status_with([updated("b"), updated("c")]).await["subscriptions"][0];
    let expected = json!([
        { "handler": "t0000/a", "handled": 30, "deferred": 0, "failed": 0, "rejected": 0 },
        { "handler": "t0000/c", "handled": 2, "deferred": 4, "failed": 6, "rejected": 8 },
    ]);
    assert_eq!(orders["handlers"], expected);
    assert_eq!(orders["handler"], "t0000/*");
    assert_eq!(orders["unmatched"], 10);
}

#[tokio::test]
async fn embedded_sources_add_up() {
    let b = other("b", |it| it["subscriptions"]["orders"]["embedded_depth"] = 100.into());
    let embedded_depths = [("orders".to_owned(), 12)].into();
    let hosts = FakeHosts { others: Some(vec![b]), embedded_depths, error: None };

    let status = get_status(hosts, "waiting=true").await;
    // The queues of both hosts, less the 2 messages that each host has in flight.
    assert_eq!(status["subscriptions"][0]["waiting"], 100 + 12 - 4);
}

#[tokio::test]
async fn a_problem_on_one_host_is_shown_with_its_name() {
    let with_orders = |name, orders| other(name, |it| it["subscriptions"]["orders"] = orders);
    let waiting = with_orders("b", json!({ "condition": "waiting", "problem": "no route" }));
    let paused = with_orders("c", json!({ "condition": "paused", "healthy": true }));
    let draining = with_orders("d", json!({ "condition": "draining" }));

    let status = status_with([paused.clone(), draining.clone()]).await;
    assert_eq!(status["subscriptions"][0]["condition"], "running");

    let status = status_with([waiting, paused, draining]).await;
    assert_eq!(status["subscriptions"][0]["problem"], "no route");
    assert_eq!(status["subscriptions"][0]["healthy"], false);
    let expected = [
        "b: orders is waiting: no route",
        "c: orders is paused, but not on all hosts",
        "d: orders is draining",
    ];
    assert_eq!(problems(&status), expected);
}

#[tokio::test]
async fn a_rejected_configuration_is_shown_with_its_host() {
    let host = FakeHost { rejected: Some("unknown key".to_owned()).into(), ..fake_host(None) };
    let report = host.report("b", "old").encode();

    let status = status_with([Heartbeat { report, age: Duration::ZERO }]).await;
    let expected = "b: it has rejected its configuration file; `pumphouse status` there says why";
    assert_eq!(problems(&status), [expected]);
}

#[tokio::test]
async fn the_failed_requests_of_all_hosts_add_up_in_a_bounded_list() {
    let failing = |name: &str, at: &str| {
        let mut requests = vec![json!({ "detail": "api:443 answered 503", "times": 5, "at": at })];
        requests.extend((0..10).map(|it| json!({ "detail": format!("{name}{it}"), "times": 1 })));
        requests.push(json!({ "detail": "denied", "is_denied": true, "times": 1 }));
        other(name, |it| it["handlers"]["t0000/a"]["failed_requests"] = requests.into())
    };

    let status = status_with([failing("b", "2"), failing("c", "1")]).await;
    let requests = status["handlers"][0]["failed_requests"].as_array().unwrap();
    assert_eq!((requests.len(), &requests[0]["detail"]), (16, &json!("denied")));
    let expected =
        json!({ "is_denied": false, "detail": "api:443 answered 503", "times": 10, "at": "2" });
    assert_eq!(requests[1], expected);
}

#[tokio::test]
async fn a_handlers_last_error_comes_from_any_host() {
    let failing = |name, at| {
        let error = json!({ "fault": "trap", "detail": "boom", "times": 2, "at": at });
        other(name, |it| it["handlers"]["t0000/a"]["last_error"] = error)
    };

    let status = status_with([failing("b", "2026-12-25"), failing("c", "2026-12-24")]).await;
    let expected = json!({ "fault": "trap", "detail": "boom", "times": 4, "at": "2026-12-25" });
    assert_eq!(status["handlers"][0]["last_error"], expected);
}

#[tokio::test]
async fn failed_workers_shortages_and_missing_confinement_are_shown_with_their_host() {
    let heartbeat = |name: &str, isolation, workers| {
        let host = FakeHost { isolation: Some(isolation), workers, ..fake_host(None) };
        let report = host.report(name, "old");
        Heartbeat { report: report.encode(), age: Duration::ZERO }
    };
    let missing =
        vec![MissingPart { part: ConfinementPart::Landlock, error: "refused".to_owned() }];
    let failed = WorkerStatus {
        processes: vec![4321],
        memory: 1 << 20,
        failures: vec![(WorkerFailure::Cpu, 1), (WorkerFailure::Memory, 2)],
        last_failure: Some((WorkerFailure::Memory, Timestamp(1_000))),
        waits_for: Some(Shortage::Memory),
        shortage_cause: Some("it uses 9MiB; give the host more memory".into()),
    };
    let b = heartbeat("b", IsolationStatus { isolation: Isolation::Process, missing }, failed);
    let c = heartbeat("c", IsolationStatus::NONE, WorkerStatus::default());

    let expected = json!({
        "warnings": [
            "on b, workers are not fully confined (Landlock: refused)",
            "on c, isolation is off: handlers run in the host's process",
        ],
        "shortages": [{
            "tenant": "t0000", "host": "b", "waits_for": "memory",
            "advice": "it uses 9MiB; give the host more memory",
        }],
        "failures": [{
            "tenant": "t0000", "host": "b", "times": 2, "at": Timestamp(1_000).rfc3339(),
            "reason": "memory", "detail": "it exceeded its memory limit",
        }],
    });
    assert_eq!(status_with([b, c]).await["workers"], expected);
}

#[tokio::test]
async fn the_minority_differs() {
    let updated = |name| {
        other(name, |it| {
            it["configuration_digest"] = "new".into();
            it["handlers"]["t0000/a"]["digest"] = "4567".into();
        })
    };

    let expected = [
        "b: its configuration differs from that of a",
        "b: t0000/a has version 4567, but 0123abcd on a",
    ];
    assert_eq!(problems(&status_with([updated("b")]).await), expected);

    let expected = [
        "a: its configuration differs from that of b",
        "a: t0000/a has version 0123abcd, but 4567 on b",
    ];
    assert_eq!(problems(&status_with([updated("b"), updated("c")]).await), expected);
}

#[tokio::test]
async fn reports_of_other_versions_do_not_break_the_status() {
    let newer = other("b", |it| it["subscriptions"]["orders"]["new_field"] = json!([1]));
    let older = other("c", |it| *it = json!({ "name": "c" }));
    let unreadable = other("d", |it| it["subscriptions"] = 1.into());

    let status = status_with([newer, older, unreadable]).await;
    assert_eq!(status["subscriptions"][0]["handled"], 20);
    let problems = problems(&status);
    assert!(problems.len() == 1 && problems[0].contains("report can't be read"), "{problems:?}");
}

#[tokio::test]
async fn without_the_store_a_host_answers_for_itself() {
    let error = StoreError { location: "db".into(), text: "refused".into() };
    for (error, query, problem) in [
        (Some(error), "", json!("store db: refused")),
        (None, "", json!("store: no answer within 2s")),
        (None, "local=true", Value::Null),
    ] {
        let status = get_status(FakeHosts { error, ..FakeHosts::default() }, query).await;
        assert_eq!(status["store_problem"], problem);
        assert_eq!(status["subscriptions"][0]["handled"], 10);
        assert_eq!(status["hosts"].as_array().unwrap().len(), 1);
    }
}

#[test]
fn a_long_error_does_not_make_a_long_report() {
    let host = fake_host(Some("€".repeat(100_000)));
    let report = host.report("a", "old").encode();
    assert!(report.len() < 1_000, "{report}");
}
