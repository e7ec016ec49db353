//! Tests the rules that a real host would need minutes of history for.

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::UnfinishedMessage;
use pumphouse_store::dead_letters::Summary;

use super::{find, with_backlog};
use crate::json::{
    BindingCounts, FailedRequest, FailedWorker, Handler, Status, Subscription, TenantShortage,
};
use crate::ports::{TimelineChart, TimelineSeries};

const NOW: Timestamp = Timestamp(1_800_000_000_000);

fn minutes_ago(minutes: u64) -> String {
    Timestamp(NOW.0 - minutes * 60_000).rfc3339()
}

fn running(name: &str) -> Subscription {
    Subscription {
        name: name.into(),
        healthy: true,
        condition: "running".into(),
        ..Subscription::default()
    }
}

fn with_subscriptions<const N: usize>(subscriptions: [Subscription; N]) -> Status {
    Status { subscriptions: subscriptions.into(), ..Status::default() }
}

/// Each item as one line.
fn lines(status: &Status, chart: Option<&TimelineChart>) -> Vec<String> {
    let summary =
        Summary { total: 0, groups: Vec::new(), destinations: Vec::new(), has_hidden: false };
    let items = find(status, Ok(&summary), chart, NOW).into_iter();
    items
        .map(|it| format!("{} {}: {}", it.subject, it.text, it.detail.unwrap_or_default()))
        .collect()
}

#[test]
fn a_failing_subscription_comes_before_a_warning() {
    let status = with_subscriptions([
        Subscription { rejected: 9, ..running("a") },
        Subscription {
            notices: [("lacks memory".into(), "add some".into())].into(),
            ..running("b")
        },
        Subscription {
            healthy: false,
            condition: "failing".into(),
            problem: Some("boom".into()),
            waiting: Some(2),
            ..running("c")
        },
    ]);
    let expected = ["c is failing, with 2 waiting messages: boom", "b lacks memory: add some"];
    assert_eq!(lines(&status, None), expected);
}

#[test]
fn a_backlog_needs_attention_if_it_keeps_growing() {
    let histories = [("burst", [0, 0]), ("growing", [100, 300]), ("shrinking", [400, 900])];
    let status = with_subscriptions(histories.map(|(name, _)| Subscription {
        waiting: Some(500),
        concurrency: Some(20),
        concurrency_held_by: Some("it must".into()),
        ..running(name)
    }));
    assert_eq!(with_backlog(&status.subscriptions).len(), 3);

    let series = histories.map(|(name, [first, middle])| {
        let waiting = [first, 0, 0, middle, 0, 0, 500].map(Some).into();
        (name.to_owned(), TimelineSeries { waiting, ..TimelineSeries::default() })
    });
    let chart = TimelineChart {
        start: NOW,
        total: TimelineSeries::default(),
        subscriptions: series.into(),
    };

    let found = lines(&status, Some(&chart));
    let expected =
        "growing has a growing backlog: 500 messages wait, up from 100 about 6 minutes ago";
    assert!(matches!(&*found, [only] if only.starts_with(expected)), "{found:?}");
    assert!(found[0].ends_with("; the concurrency of growing is 20, because it must"));
}

#[test]
fn a_message_that_stays_unfinished_is_named_with_its_key() {
    let status = with_subscriptions([20, 250].map(|age_seconds| Subscription {
        oldest_unfinished: Some(UnfinishedMessage {
            age_seconds,
            id: "m".into(),
            key: Some("ann".into()),
        }),
        ..running("a")
    }));
    assert_eq!(
        lines(&status, None),
        ["a has a message that is unfinished after 4 min: m, with the key ann"]
    );
}

#[test]
fn only_recent_failures_of_servers_and_workers_need_attention() {
    let request = |detail: &str, minutes, is_denied| FailedRequest {
        detail: detail.into(),
        is_denied,
        times: 7,
        at: minutes_ago(minutes),
    };
    let mut status = Status::default();
    status.handlers.push(Handler {
        name: "acme/a".into(),
        digest: "0123".into(),
        failed_requests: vec![
            request("denied", 0, true),
            request("old", 5, false),
            request("new", 1, false),
        ],
        ..Handler::default()
    });
    status.workers.failures.extend([("acme", 1), ("globex", 20)].map(|(tenant, minutes)| {
        FailedWorker {
            tenant: tenant.into(),
            detail: "it crashed".into(),
            at: minutes_ago(minutes),
            ..FailedWorker::default()
        }
    }));

    let expected =
        ["acme/a had 7 failures: new", "tenant acme had a worker that failed: it crashed"];
    assert_eq!(lines(&status, None), expected);
}

#[test]
fn a_shortage_says_who_waits_and_what_to_do() {
    let mut status = Status::default();
    status.workers.shortages.push(TenantShortage {
        tenant: "acme".into(),
        host: Some("b".into()),
        waits_for: "open-files".into(),
        advice: "raise the limit".into(),
    });
    assert_eq!(lines(&status, None), ["tenant acme waits for open files on b: raise the limit"]);
}

#[test]
fn a_handler_that_is_not_loaded_yet_is_not_called_undeployed() {
    for (condition, is_undeployed) in [("undeployed", true), ("waiting", false)] {
        let bindings = vec![BindingCounts { handler: "a/b".into(), ..BindingCounts::default() }];
        let mut status = with_subscriptions([Subscription {
            condition: condition.into(),
            bindings,
            ..running("a")
        }]);
        status.handlers.push(Handler { name: "a/b".into(), ..Handler::default() });
        assert_eq!(lines(&status, None).concat().contains("no version yet"), is_undeployed);
    }
}

#[test]
fn dead_letters_that_can_not_be_checked_end_the_all_clear() {
    let items = find(&Status::default(), Err("the store is busy"), None, NOW);
    assert_eq!(Vec::from_iter(items.into_iter().filter_map(|it| it.detail)), ["the store is busy"]);
}
