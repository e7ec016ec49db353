//! Tests how a host records its outcomes and queue depths minute by minute, and turns them into
//! charts. The tests use paused time. `tests/store` tests the store's part.

use std::collections::BTreeSet;
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::{Activity, BindingStatus, Condition, SubscriptionStatus};
use pumphouse_store::timeline::{DeploymentRow, Figures, start_of};
use tokio::time::advance;

use super::chart::Chart;
use super::rates::Rates;
use super::recorder::{Recorder, Sources, SubscriptionKey};

/// The minute, counted from 1970, that the store's clock shows when a test begins. This machine's
/// clock is decades ahead, so a test fails if the recorder uses the wrong clock.
const FIRST: i64 = 1_000;
const MINUTE: Duration = Duration::from_mins(1);

fn key(name: &str) -> SubscriptionKey {
    SubscriptionKey::new("acme/work", name)
}

fn handled(handled: u64) -> Counts {
    Counts { handled, ..Counts::default() }
}

fn source(name: &str, shared_depth: Option<u64>) -> (SubscriptionKey, Figures) {
    (key(name), Figures { shared_depth, ..Figures::default() })
}

/// A subscription with two handlers.
fn status(name: &str) -> SubscriptionStatus {
    let binding =
        |name: &str| BindingStatus { handler: name.into(), activity: Activity::default() };
    SubscriptionStatus {
        name: name.into(),
        condition: Condition::Running,
        problem: None,
        in_flight: 0,
        oldest_in_progress: None,
        handler: "acme/*".into(),
        activity: Activity::default(),
        bindings: vec![binding("acme/work"), binding("acme/audit")],
        ..SubscriptionStatus::default()
    }
}

/// A recorder 50 seconds into the first minute.
fn started() -> Recorder {
    let mut recorder = Recorder::default();
    recorder.confirm(&BTreeSet::new(), Timestamp(start_of(FIRST).0 + 50_000));
    recorder
}

/// The minute and the handled messages of each row of a series that waits to be written.
fn unwritten(recorder: &Recorder, series: &str) -> Vec<(i64, u64)> {
    let rows = recorder.rows_to_write().into_iter().flatten().filter(|row| row.series == series);
    rows.map(|row| (row.minute - FIRST, row.figures.counts.handled)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_minute_ends_by_the_stores_clock_and_only_once() {
    let (mut recorder, sources) = (started(), Sources::new());
    recorder.count(key("orders"), &handled(3));
    advance(Duration::from_secs(9)).await;
    recorder.start_next_minute(&sources);
    assert_eq!(recorder.rows_to_write(), None);

    advance(Duration::from_secs(1)).await;
    recorder.start_next_minute(&sources);
    assert_eq!(unwritten(&recorder, "acme/orders"), [(0, 3)]);

    // The store's answer shows that the host's estimate of the time was a little ahead. The
    // recorder must not return to the minute that it has already ended.
    recorder.confirm(&[FIRST].into(), Timestamp(start_of(FIRST + 1).0 - 1));
    recorder.count(key("orders"), &handled(4));
    recorder.start_next_minute(&sources);
    recorder.finish();
    assert_eq!(unwritten(&recorder, "acme/orders"), [(1, 4)]);
}

#[tokio::test(start_paused = true)]
async fn five_minutes_outlast_an_outage_of_the_store() {
    let mut recorder = Recorder::default();
    recorder.count(key("orders"), &handled(100));
    recorder.drop_undated_counts();
    recorder.confirm(&BTreeSet::new(), start_of(FIRST));

    for count in 1..=7 {
        recorder.count(key("orders"), &handled(count));
        recorder.drop_undated_counts();
        advance(MINUTE).await;
        recorder.start_next_minute(&Sources::new());
        assert!(unwritten(&recorder, "acme/orders").contains(&(count.cast_signed() - 1, count)));
    }

    assert_eq!(unwritten(&recorder, "acme/orders"), [(2, 3), (3, 4), (4, 5), (5, 6), (6, 7)]);
    assert_eq!(recorder.snapshot(&Sources::new(), None).unwrap().unconfirmed_from, FIRST + 2);
}

#[tokio::test(start_paused = true)]
async fn an_idle_subscription_has_no_row_and_an_unknown_depth_is_not_zero() {
    let mut recorder = started();
    let sources = |flaky| vec![source("idle", Some(0)), source("flaky", flaky)];
    // In three minutes, the source `flaky` has 7 messages, can't be measured, and is empty.
    for depth in [Some(7), None, Some(0)] {
        advance(MINUTE).await;
        recorder.start_next_minute(&sources(depth));
    }

    let rows = recorder.rows_to_write().unwrap();
    let series = Vec::from_iter(rows.iter().map(|row| &*row.series));
    // The series "" is the total of all tenants, and begins the rows of each minute.
    assert_eq!(series, ["", "acme/", "acme/flaky", "", "acme/flaky", ""]);

    let subscriptions = ["idle", "flaky", "unmeasured"].map(status);
    let chart = Chart::new(recorder.snapshot(&sources(Some(2)), Some("acme")).unwrap());
    let hour = chart.draw(Some("acme"), &subscriptions, &[]);
    let waiting = |name: &str| &hour.subscriptions[name].waiting[55..];

    assert_eq!(hour.start, start_of(FIRST + 3 - 59));
    assert_eq!(waiting("idle"), [None, Some(0), Some(0), Some(0), Some(0)]);
    assert_eq!(waiting("flaky"), [None, Some(7), None, Some(0), Some(2)]);
    assert_eq!(waiting("unmeasured"), [None; 5]);
}

#[tokio::test(start_paused = true)]
async fn a_subscription_has_the_counts_and_deployments_of_all_its_handlers() {
    let mut recorder = started();
    for handler in ["acme/work", "acme/audit", "acme/*"] {
        recorder.count(SubscriptionKey::new(handler, "orders"), &handled(2));
    }
    let deployments = ["acme/audit", "acme/other", "acme/work"].map(|handler| DeploymentRow {
        minute: FIRST,
        handler: handler.into(),
        digest: "0123".into(),
    });

    let chart =
        Chart::new(recorder.snapshot(&vec![source("orders", Some(7))], Some("acme")).unwrap());
    let hour = chart.draw(Some("acme"), &[status("orders")], &deployments);
    let orders = &hour.subscriptions["orders"];

    assert_eq!((orders.handled[59], orders.waiting[59]), (6, Some(7)));
    let marked = Vec::from_iter(orders.deployments.iter().map(|mark| &*mark.handler));
    assert_eq!(marked, ["acme/work", "acme/audit"]);
}

#[tokio::test(start_paused = true)]
async fn a_rate_is_the_average_of_ten_seconds() {
    let mut rates = Rates::default();
    for _ in 0..15 {
        advance(Duration::from_secs(1)).await;
        rates.count("orders", 4);
    }
    rates.drop_old();
    assert_eq!(rates.per_second("orders").to_string(), "4");

    advance(Duration::from_secs(10)).await;
    assert_eq!(rates.per_second("orders").to_string(), "0");
}
