//! Tests which series each event and each status changes.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::scrape::{ALL_HANDLERS, ORDERS, Scrape, encode_all_metrics, handler, status};
use pumphouse_contract::decide::RejectionCause;
use pumphouse_contract::ports::{Condition, Depth, Event, HandlerStatus, SettleFailure};
use pumphouse_contract::{CallUsage, Count, Decision, Destination, FaultKind, Reason};
use pumphouse_telemetry::{HostStatus, Metrics, SharedStoreStatus, Subscription};

const SECOND: Duration = Duration::from_secs(1);

const REQUESTS: &str = "messaging_client_operation_duration_seconds_count";
const CALLS: &str = "messaging_process_duration_seconds_count";
const DELIVERIES: &str = "pumphouse_deliveries_total";

fn call_ended(decision: &Decision, count: u32, fault: Option<FaultKind>) -> Event<'_> {
    Event::CallEnded {
        message_id: "m",
        decision,
        fault,
        count: Count(count),
        took: SECOND,
        usage: CallUsage::default(),
    }
}

#[test]
fn every_metric_is_declared_once_and_has_a_sample() {
    let text = encode_all_metrics();
    let scrape = Scrape::parse(&text);
    let mut names = BTreeSet::new();
    for name in text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
        assert!(names.insert(name), "{name} is declared twice");
        let has_sample = |suffix| scrape.labels(&format!("{name}{suffix}")).is_some();
        assert!(["", "_total", "_info", "_bucket"].into_iter().any(has_sample), "{name}");
    }
    assert!(names.len() >= 45, "a metric was removed: {names:#?}");
    assert!(text.ends_with("# EOF\n"), "{text}");
}

/// An alert on an increase notices the first event only if the counter was 0 before.
#[test]
fn counters_exist_before_the_first_event() {
    let metrics = Metrics::new();
    let _recorder = metrics.subscription(ORDERS, None);
    let scrape = Scrape::parse(&metrics.encode(&HostStatus::default()));
    for (name, labels) in [
        (DELIVERIES, r#"outcome="reject",reason="delivery-error",redelivered="true""#),
        ("pumphouse_faults_total", r#"kind="deadline""#),
        ("pumphouse_lease_lost_total", ""),
        ("pumphouse_receive_errors_total", r#"kind="denied""#),
        ("pumphouse_settle_failures_total", r#"action="ack",kind="gone""#),
        ("pumphouse_dead_letter_messages_total", r#"destination="dead_letter",reason="none""#),
        (
            "pumphouse_dead_letter_publish_failures_total",
            r#"destination="invalid_message",reason="unacceptable""#,
        ),
        ("pumphouse_discarded_messages_total", r#"reason="delivery-error""#),
    ] {
        assert_eq!(scrape.value(name, labels), Some(0.0), "{name} {labels}");
    }
}

#[test]
fn each_event_increments_its_metrics() {
    let reject =
        Decision::Reject(Reason::DeliveryError, RejectionCause::Handler("secret text".into()));
    let release = Decision::Release { delay: SECOND, is_shortened: false };
    let lease_lost =
        Event::Settled { action: "ack", failure: Some(SettleFailure::Gone), took: SECOND };
    let settled = Event::Settled { action: "release", failure: None, took: SECOND };
    let (to, reason) = (Destination::DeadLetter, Reason::DeliveryError);
    let table: Vec<(Event<'_>, &[(&str, &str)])> = vec![
        (
            Event::Received { messages: 1, took: SECOND },
            &[
                ("messaging_client_consumed_messages_total", ""),
                (REQUESTS, r#"messaging_operation_name="receive""#),
            ],
        ),
        (
            Event::ReceiveFailed { kind: "denied", took: SECOND },
            &[
                ("pumphouse_receive_errors_total", r#"kind="denied""#),
                (REQUESTS, r#"messaging_operation_name="receive",error_type="denied""#),
            ],
        ),
        (
            Event::ReceiveFailed { kind: "never heard of", took: SECOND },
            &[("pumphouse_receive_errors_total", r#"kind="other""#)],
        ),
        (Event::ReceiveTimedOut, &[("pumphouse_receive_timeouts_total", "")]),
        (
            call_ended(&Decision::Ack, 0, None),
            &[
                (DELIVERIES, r#"outcome="ack",redelivered="false""#),
                (CALLS, r#"messaging_operation_name="process""#),
                ("messaging_process_duration_seconds_sum", r#"messaging_operation_name="process""#),
                ("pumphouse_delivery_count_bucket", r#"le="0.0""#),
            ],
        ),
        (
            call_ended(&release, 2, Some(FaultKind::Deadline)),
            &[
                (DELIVERIES, r#"outcome="defer",redelivered="true""#),
                ("pumphouse_faults_total", r#"kind="deadline""#),
                (CALLS, r#"error_type="deadline""#),
                ("pumphouse_delivery_count_count", ""),
            ],
        ),
        (
            Event::CallInterrupted { took: SECOND, usage: CallUsage::default() },
            &[(CALLS, r#"error_type="host""#)],
        ),
        (
            call_ended(&reject, 9, None),
            &[(DELIVERIES, r#"outcome="reject",reason="delivery-error",redelivered="true""#)],
        ),
        (
            Event::RejectedWithoutCall { reason: Reason::Unacceptable },
            &[(DELIVERIES, r#"outcome="reject",reason="unacceptable""#)],
        ),
        (
            Event::Duplicate,
            &[(DELIVERIES, r#"outcome="duplicate""#), ("pumphouse_dedup_hits_total", "")],
        ),
        (
            Event::BatchEnded { messages: 1, has_failed: true },
            &[("pumphouse_batch_size_count", ""), ("pumphouse_failed_batches_total", "")],
        ),
        (Event::KeyMissing, &[("pumphouse_dedup_missing_keys_total", "")]),
        (
            Event::ReleasedWithoutCall,
            &[(DELIVERIES, r#"outcome="released""#), ("pumphouse_released_total", "")],
        ),
        (Event::Published, &[("pumphouse_published_messages_total", "")]),
        (Event::PublishFailed, &[("pumphouse_publish_failures_total", "")]),
        (
            Event::TransactionEnded { result: "conflict" },
            &[("pumphouse_transactions_total", r#"result="conflict""#)],
        ),
        (Event::DelayShortened, &[("pumphouse_delays_shortened_total", "")]),
        (
            Event::CopyPublished { to, reason, took: SECOND },
            &[
                (
                    "pumphouse_dead_letter_messages_total",
                    r#"destination="dead_letter",reason="delivery-error""#,
                ),
                ("messaging_client_sent_messages_total", ""),
                (REQUESTS, r#"messaging_operation_name="send""#),
            ],
        ),
        (
            Event::CopyFailed { to, reason },
            &[(
                "pumphouse_dead_letter_publish_failures_total",
                r#"destination="dead_letter",reason="delivery-error""#,
            )],
        ),
        (
            Event::Discarded { reason },
            &[("pumphouse_discarded_messages_total", r#"reason="delivery-error""#)],
        ),
        (
            lease_lost,
            &[
                ("pumphouse_settle_failures_total", r#"action="ack",kind="gone""#),
                ("pumphouse_lease_lost_total", ""),
                (REQUESTS, r#"messaging_operation_name="settle",error_type="gone""#),
            ],
        ),
        (settled, &[(REQUESTS, r#"messaging_operation_name="settle""#)]),
    ];
    for (event, expected) in table {
        let metrics = Metrics::new();
        metrics.subscription(ORDERS, None).record(event.clone());
        let text = metrics.encode(&HostStatus::default());
        assert!(!text.contains("secret") && !text.contains("never heard"), "{text}");
        let scrape = Scrape::parse(&text);
        for (name, labels) in expected {
            assert_eq!(scrape.value(name, labels), Some(1.0), "{event:?}: {name} {labels}");
        }
        // No other counter changed.
        let is_counter = |(name, _): &(&str, &str)| name.ends_with("_total");
        let counters = expected.iter().filter(|e| is_counter(e)).count();
        assert_eq!(scrape.nonzero_counters(), counters, "{event:?}\n{text}");
    }
}

#[test]
fn with_several_handlers_only_the_subscription_receives_and_only_handlers_are_called() {
    let metrics = Metrics::new();
    metrics.subscription(ALL_HANDLERS, None).record(Event::Unmatched);
    metrics.binding(ORDERS, None).record(call_ended(&Decision::Ack, 0, None));

    let scrape = Scrape::parse(&metrics.encode(&HostStatus::default()));
    for (name, of_subscription, of_handler) in [
        ("messaging_client_consumed_messages_total", Some(0.0), None),
        ("pumphouse_lease_lost_total", Some(0.0), None),
        ("pumphouse_unmatched_messages_total", Some(1.0), None),
        (CALLS, None, Some(1.0)),
        ("pumphouse_faults_total", None, Some(0.0)),
        ("pumphouse_dead_letter_messages_total", Some(0.0), Some(0.0)),
    ] {
        assert_eq!(scrape.value(name, r#"handler="acme/*""#), of_subscription, "{name}");
        assert_eq!(scrape.value(name, r#"handler="acme/orders""#), of_handler, "{name}");
    }
}

#[test]
fn a_batch_counts_each_of_its_messages() {
    let metrics = Metrics::new();
    let recorder = metrics.subscription(ORDERS, None);
    for messages in [10, 0, 7] {
        recorder.record(Event::Received { messages, took: SECOND });
    }
    let scrape = Scrape::parse(&metrics.encode(&HostStatus::default()));
    assert_eq!(scrape.value("messaging_client_consumed_messages_total", ""), Some(17.0));
}

/// Handlers that are compiled into the host, instead of WebAssembly, aren't measured. Zeros would
/// suggest that they use nothing.
#[test]
fn unmeasured_usage_is_not_recorded() {
    let metrics = Metrics::new();
    let recorder = metrics.subscription(ORDERS, None);
    recorder.record(call_ended(&Decision::Ack, 0, None));
    let usage = CallUsage {
        cpu: Duration::from_micros(30),
        memory_peak: 1 << 20,
        instantiation: Duration::from_micros(5),
        ..CallUsage::default()
    };
    let decision = &Decision::Ack;
    recorder.record(Event::CallEnded {
        message_id: "m",
        decision,
        fault: None,
        count: Count(0),
        took: SECOND,
        usage,
    });
    let scrape = Scrape::parse(&metrics.encode(&HostStatus::default()));
    for (name, labels) in [
        ("pumphouse_handler_cpu_time_seconds_count", ""),
        ("pumphouse_handler_memory_peak_bytes_count", ""),
        ("pumphouse_handler_memory_peak_bytes_bucket", r#"le="1048576.0""#),
        ("pumphouse_handler_instantiation_duration_seconds_bucket", r#"le="0.00001""#),
    ] {
        assert_eq!(scrape.value(name, labels), Some(1.0), "{name} {labels}");
    }
}

#[test]
fn recorders_on_many_threads_lose_nothing() {
    let metrics = Metrics::new();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let recorder = metrics.subscription(ORDERS, None);
                for count in 0..10_000 {
                    recorder.record(call_ended(&Decision::Ack, count % 3, None));
                }
            });
        }
        for _ in 0..20 {
            assert!(metrics.encode(&HostStatus::default()).ends_with("# EOF\n"));
        }
    });
    let scrape = Scrape::parse(&metrics.encode(&HostStatus::default()));
    assert_eq!(scrape.value(CALLS, ""), Some(40_000.0));
    assert_eq!(scrape.value("messaging_process_duration_seconds_sum", ""), Some(40_000.0));
    let first = scrape.value(DELIVERIES, r#"outcome="ack",redelivered="false""#);
    assert_eq!(first, Some(13_336.0));
}

#[test]
fn each_scrape_shows_the_current_status() {
    let metrics = Metrics::new();
    let subscriptions =
        vec![status("orders", Condition::Running), status("returns", Condition::Waiting)];
    let handlers = vec![handler(Some("not a component"))];
    let host = HostStatus {
        subscriptions,
        handlers,
        is_config_rejected: true,
        shared_store: Some(SharedStoreStatus {
            is_available: true,
            living_hosts: 3,
            silent_hosts: 0,
        }),
        ..HostStatus::default()
    };
    let depth = Depth { messages: Some(12), available: None, oldest_age: None };
    metrics.set_depth("orders", Destination::DeadLetter, depth);
    metrics.set_depth("returns", Destination::InvalidMessage, depth);
    metrics.set_source_stats("orders", 7, 2, 4);
    metrics.set_source_stats("returns", 8, 3, 0);
    let scrape = Scrape::parse(&metrics.encode(&host));
    for (name, labels, value) in [
        ("pumphouse_inflight", r#"subscription="orders""#, Some(3.0)),
        ("pumphouse_oldest_in_progress_age_seconds", r#"subscription="orders""#, Some(2.5)),
        ("pumphouse_oldest_unfinished_age_seconds", r#"subscription="orders""#, Some(250.0)),
        ("pumphouse_buffered_messages", r#"subscription="orders""#, Some(7.0)),
        ("pumphouse_lost_messages_total", r#"subscription="orders""#, Some(4.0)),
        ("pumphouse_early_redeliveries_total", r#"subscription="orders""#, Some(2.0)),
        ("pumphouse_subscription_grant_missing", r#"subscription="orders""#, Some(0.0)),
        ("pumphouse_subscription_healthy", r#"subscription="orders""#, Some(1.0)),
        ("pumphouse_subscription_healthy", r#"subscription="returns""#, Some(0.0)),
        (
            "pumphouse_dead_letter_depth",
            r#"subscription="orders",destination="dead_letter""#,
            Some(12.0),
        ),
        ("pumphouse_dead_letter_oldest_age_seconds", "", None),
        (
            "pumphouse_handler_version_info",
            r#"handler="acme/orders",version="0123abcd""#,
            Some(1.0),
        ),
        ("pumphouse_handler_update_rejected", r#"handler="acme/orders""#, Some(1.0)),
        ("pumphouse_config_rejected", "", Some(1.0)),
        ("pumphouse_shared_store_available", "", Some(1.0)),
        ("pumphouse_living_hosts", "", Some(3.0)),
    ] {
        assert_eq!(scrape.value(name, labels), value, "{name} {labels}");
    }
    let subscriptions = vec![status("orders", Condition::Draining)];
    let host = HostStatus { subscriptions, ..HostStatus::default() };
    let scrape = Scrape::parse(&metrics.encode(&host));
    for (name, labels, value) in [
        ("pumphouse_subscription_healthy", r#"subscription="orders""#, Some(0.0)),
        ("pumphouse_subscription_healthy", r#"subscription="returns""#, None),
        ("pumphouse_buffered_messages", r#"subscription="orders""#, Some(7.0)),
        ("pumphouse_early_redeliveries_total", r#"subscription="orders""#, Some(2.0)),
        ("pumphouse_buffered_messages", r#"subscription="returns""#, None),
        ("pumphouse_early_redeliveries_total", r#"subscription="returns""#, None),
        ("pumphouse_dead_letter_depth", r#"subscription="orders""#, Some(12.0)),
        ("pumphouse_dead_letter_depth", r#"subscription="returns""#, None),
        ("pumphouse_handler_version_info", "", None),
        ("pumphouse_config_rejected", "", Some(0.0)),
    ] {
        assert_eq!(scrape.value(name, labels), value, "{name} {labels} in the second scrape");
    }
}

#[test]
fn counters_continue_after_a_reload() {
    let metrics = Metrics::new();
    for _ in 0..2 {
        metrics.subscription(ORDERS, None).record(Event::Duplicate);
    }
    let scrape = Scrape::parse(&metrics.encode(&HostStatus::default()));
    assert_eq!(scrape.value("pumphouse_dedup_hits_total", ""), Some(2.0));
}

#[test]
fn the_tenants_of_a_shared_subscription_share_its_series() {
    let metrics = Metrics::new();
    let labels = Subscription { name: "events@*", tenant: "*", handler: "*/events", ..ORDERS };
    let load = || metrics.subscription(labels, None).record(Event::Duplicate);
    std::thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(load))));

    let mut subscriptions = ["events@ann", "events@bob"].map(|it| status(it, Condition::Running));
    subscriptions[1].oldest_in_progress = Some(SECOND);
    let host = HostStatus { subscriptions: subscriptions.into(), ..HostStatus::default() };
    let text = metrics.encode(&host);
    assert!(!text.contains("events@ann"));
    for (name, value) in [
        ("pumphouse_dedup_hits_total", Some(8.0)),
        ("pumphouse_inflight", Some(6.0)),
        ("pumphouse_oldest_in_progress_age_seconds", Some(2.5)),
        ("pumphouse_subscription_healthy", None),
    ] {
        assert_eq!(Scrape::parse(&text).value(name, r#"subscription="events@*""#), value, "{name}");
    }
}

/// The native limit is the number of deliveries after which the broker itself moves a message to a
/// dead-letter queue. The `s_7` in the test's name refers to rule S-7 in
/// `docs/how-it-works/rules.md`.
#[test]
fn s_7_a_deferral_at_the_native_limit_counts_as_a_dead_letter() {
    let metrics = Metrics::new();
    let observer = metrics.subscription(ORDERS, Some(5));
    let deferral = Decision::Release { delay: SECOND, is_shortened: false };
    for (decision, count) in [(&deferral, 3), (&Decision::Ack, 4), (&deferral, 4)] {
        observer.record(call_ended(decision, count, None));
    }

    let text = metrics.encode(&HostStatus::default());
    let native: Vec<_> =
        text.lines().filter(|line| line.contains(r#"destination="native""#)).collect();
    let [line] = native[..] else { panic!("{native:?}") };
    assert!(
        line.starts_with("pumphouse_dead_letter_messages_total") && line.ends_with(" 1"),
        "{line}"
    );
}

#[test]
fn label_values_are_escaped() {
    let metrics = Metrics::new();
    let name = "or\"ders\\\nforged 1";
    let _recorder = metrics.subscription(Subscription { name, ..ORDERS }, None);
    let subscriptions = vec![status(name, Condition::Running)];
    let host = HostStatus { subscriptions, ..HostStatus::default() };
    let text = metrics.encode(&host);
    assert!(text.lines().all(|line| !line.starts_with("forged")), "{text}");
    assert!(text.contains(r#"subscription="or\"ders\\\nforged 1""#), "{text}");
}

/// Usage is labelled with the names of the tenant and handler. An exceeded limit is labelled with
/// its key in the configuration.
#[test]
fn usage_is_shown_by_tenant_and_handler() {
    let scrape = Scrape::parse(&encode_all_metrics());
    let handler_labels = r#"tenant="acme",handler="acme/orders""#;
    for (name, labels, value) in [
        ("pumphouse_handler_calls_total", r#"outcome="ack""#, Some(1.0)),
        ("pumphouse_handler_calls_total", r#"outcome="fault""#, Some(1.0)),
        ("pumphouse_handler_calls_total", r#"outcome="defer""#, Some(0.0)),
        ("pumphouse_handler_faults_total", r#"kind="memory""#, Some(1.0)),
        ("pumphouse_handler_faults_total", r#"kind="trap""#, None),
        ("pumphouse_handler_limit_trips_total", r#"limit="memory""#, Some(1.0)),
        ("pumphouse_handler_cpu_seconds_total", "", Some(0.0)),
    ] {
        assert_eq!(
            scrape.value(name, &format!("{handler_labels},{labels}")),
            value,
            "{name} {labels}"
        );
    }
    assert_eq!(scrape.value("pumphouse_tenant_throttled", r#"tenant="acme""#), Some(1.0));
}

#[test]
fn workers_are_shown_by_tenant_and_their_failures_by_reason() {
    let scrape = Scrape::parse(&encode_all_metrics());
    for (name, labels, value) in [
        ("pumphouse_tenant_shortage", r#"tenant="acme",resource="memory""#, 1.0),
        ("pumphouse_workers", r#"tenant="acme""#, 1.0),
        ("pumphouse_worker_memory_bytes", r#"tenant="acme""#, 4096.0),
        ("pumphouse_worker_failures_total", r#"tenant="acme",reason="memory""#, 3.0),
    ] {
        assert_eq!(scrape.value(name, labels), Some(value), "{name}");
    }
}

/// With ten thousand handlers, the number of series is limited and the rest is summed.
#[test]
fn the_number_of_handler_series_is_limited() {
    let metrics = Metrics::with_max_labels(10);
    let handlers: Vec<HandlerStatus> = (0..10_000)
        .map(|n| HandlerStatus { name: format!("acme/h{n}"), ..handler(Some("not a component")) })
        .collect();
    let text = metrics.encode(&HostStatus { handlers, ..HostStatus::default() });
    let lines = |name: &str| text.lines().filter(|line| line.starts_with(name)).count();
    assert_eq!(lines("pumphouse_handler_version_info{"), 10);
    assert_eq!(lines("pumphouse_handler_update_rejected{"), 11);
    let others =
        Scrape::parse(&text).value("pumphouse_handler_update_rejected", r#"handler="_other""#);
    assert_eq!(others, Some(9_990.0));
}

#[test]
fn each_part_of_the_confinement_has_a_series() {
    let scrape = Scrape::parse(&encode_all_metrics());
    assert_eq!(scrape.value("pumphouse_worker_confinement", r#"part="seccomp""#), Some(1.0));
    assert_eq!(scrape.value("pumphouse_worker_confinement", r#"part="landlock""#), Some(0.0));
}
