//! Checks the logs, metrics and readiness of a host.

use pumphouse_e2e::script::{done, done_after, sequence};
use pumphouse_e2e::{TIMEOUT, TestEnv};
use serde_json::{Value, json};

use crate::support::common::work;

pumphouse_e2e::tests! {
    message_bodies_are_never_logged,
    a_guest_cannot_forge_a_log_line,
    a_log_flood_hides_no_rejection,
    log_lines_have_the_trace_id,
    metrics_count_each_outcome,
}

const DESTINATIONS: &str = "max_deliveries = 2\nretry = { backoff = \"100ms\" }\ndead_letter = { embedded.queue = \"dead\" }\ninvalid_message = { embedded.queue = \"invalid\" }";

fn message_bodies_are_never_logged() {
    const MARKER: &str = "body-mark-5eb63bbbe01eeed0";
    let env = TestEnv::with_host("log.level = \"trace\"", &work(DESTINATIONS));
    let host = env.start();
    for command in [
        json!({ "do": "ack", "mark": MARKER }),
        json!({ "do": "defer", "mark": MARKER }),
        json!({ "do": "reject", "reason": "unacceptable", "text": "no", "mark": MARKER }),
        json!({ "do": "reject", "reason": "delivery-error", "text": "no", "mark": MARKER }),
        json!({ "do": "trap", "text": "on purpose", "mark": MARKER }),
        // This message must become a dead letter. But on a busy machine, the host may blame a
        // loop's missed deadline on the lack of a free processor, and then doesn't reject the
        // message. So later deliveries miss their deadline by sleeping.
        sequence(&[json!({ "do": "loop", "mark": MARKER }), done_after(600_000)]),
        Value::from(format!("plain {MARKER}")),
    ] {
        env.publish("work", &command);
    }
    host.wait_until(TIMEOUT, "everything settled", || {
        env.peek("work").is_empty() && env.peek("dead").len() == 4
    });
    // The dead letters contain the marker, which shows that the bodies really had it.
    assert!(env.peek("dead").iter().all(|copy| copy.to_string().contains(MARKER)));
    assert_eq!(host.stop(), 0);
    let text = env.logs()[0].text();
    assert!(text.lines().count() > 30, "{text}");
    assert!(!text.contains(MARKER), "{}", text.lines().find(|line| line.contains(MARKER)).unwrap());
}

/// Every line starts with the host's timestamp and has no control characters.
fn a_guest_cannot_forge_a_log_line() {
    let env = TestEnv::with_host(
        "log.level = \"trace\"\nlog.format = \"text\"",
        &work(DESTINATIONS).replace("conformance.wasm", "hostile.wasm"),
    );
    let host = env.start();
    env.publish("work", &json!("forge"));
    host.wait_until(TIMEOUT, "the rejection", || env.peek("invalid").len() == 1);
    assert_eq!(host.stop(), 0);
    let text = env.logs()[0].text();
    assert!(text.contains("FORGED"), "the guest's lines are in the log");
    for line in text.split('\n').filter(|line| !line.is_empty()) {
        let time = line.split_whitespace().next().unwrap_or_default();
        assert!(time.parse::<jiff::Timestamp>().is_ok(), "{line:?}");
        let is_control =
            |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}' | '\u{202e}');
        assert!(!line.chars().any(is_control), "{line:?}");
    }
}

/// The host limits the handler's log lines and the lines about its faults. It logs every rejection,
/// with a shortened text.
fn a_log_flood_hides_no_rejection() {
    let text =
        work(DESTINATIONS).replace("deadline = \"2s\"", "deadline = \"2s\", log_rate = \"1KiB\"");
    let env = TestEnv::new(&text);
    let host = env.start();
    let long = "x".repeat(3_000);
    let reject = json!({ "do": "reject", "text": long });
    let log = json!({ "do": "log", "text": long, "then": reject });
    let trap = json!({ "do": "trap", "text": long });
    env.publish_all("work", &[], &[vec![log; 200], vec![trap; 200]].concat());
    let count = |message| host.log.with_message(message).len();
    host.wait_until(TIMEOUT, "every rejection's line", || count("message rejected") == 400);
    host.wait_until(TIMEOUT, "a report of every dropped line", || {
        let reports = host.log.with_message("log lines dropped");
        let reported = reports.iter().filter_map(|line| line.number("lines")).sum::<u64>();
        let dropped = host.metrics().sum("pumphouse_handler_log_dropped_total", &[]);
        reported > 500 && reported as f64 == dropped
    });
    assert!((1..100).contains(&count("handler log")));
    assert!((1..100).contains(&count("handler failed")));
    assert_eq!(host.stop(), 0);
    let size = env.logs()[0].text().len();
    assert!(size < 1_000_000, "{size} bytes");
}

/// The log lines about a message have the trace id from its `traceparent` header.
fn log_lines_have_the_trace_id() {
    let env = TestEnv::new(&work(DESTINATIONS));
    let host = env.start();
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let header = format!("traceparent=00-{trace}-00f067aa0ba902b7-01");
    let reject = json!({ "do": "reject", "text": "no" });
    env.publish_with("work", &["--header", &header], &reject);
    let rejection = host.wait_for_line("message rejected");
    for line in [rejection, host.wait_for_line("handler log")] {
        assert_eq!(line.field("trace_id"), trace, "{line:?}");
    }
    assert_eq!(host.stop(), 0);
}

fn metrics_count_each_outcome() {
    let env = TestEnv::new(&work(DESTINATIONS));
    let mut host = env.spawn();
    let mut statuses = Vec::new();
    host.sample_until(TIMEOUT, "readiness", || {
        statuses.push(host.readiness());
        statuses.last() == Some(&200)
    });
    assert!(statuses.iter().all(|status| [0, 503, 200].contains(status)), "{statuses:?}");
    for body in [
        done(),
        json!({ "do": "reject", "reason": "unacceptable" }),
        json!({ "do": "trap" }),
        json!({ "do": "sequence", "steps": ["defer", "ack"] }),
    ] {
        env.publish("work", &body);
    }
    host.wait_until(TIMEOUT, "all settled", || {
        env.peek("work").is_empty() && env.peek("dead").len() == 1
    });
    host.wait_until_settled(TIMEOUT);
    let metrics = host.metrics();
    let sum = |name: &str, labels: &[(&str, &str)]| {
        let common = [("subscription", "work"), ("tenant", "acme"), ("handler", "acme/work")];
        metrics.sum(name, &[&common[..], labels].concat())
    };
    assert_eq!(sum("pumphouse_deliveries_total", &[("outcome", "ack")]), 2.0);
    assert_eq!(sum("pumphouse_deliveries_total", &[("outcome", "defer")]), 2.0);
    assert_eq!(sum("pumphouse_deliveries_total", &[("outcome", "reject")]), 2.0);
    assert_eq!(sum("pumphouse_deliveries_total", &[("reason", "unacceptable")]), 1.0);
    assert_eq!(sum("pumphouse_deliveries_total", &[("redelivered", "true")]), 2.0);
    assert_eq!(sum("pumphouse_faults_total", &[("kind", "trap")]), 2.0);
    assert_eq!(sum("pumphouse_dead_letter_messages_total", &[]), 2.0);
    assert_eq!(sum("messaging_client_consumed_messages_total", &[]), 6.0);
    assert_eq!(sum("messaging_process_duration_seconds_count", &[]), 6.0);
    assert_eq!(metrics.sum("pumphouse_subscription_healthy", &[("subscription", "work")]), 1.0);
    assert_eq!(metrics.sum("pumphouse_inflight", &[("subscription", "work")]), 0.0);
    assert!(metrics.has("pumphouse_oldest_in_progress_age_seconds"));
    assert!(metrics.has("pumphouse_handler_version_info"));
    assert_eq!(metrics.value("pumphouse_config_rejected"), Some(0.0));
    host.signal(pumphouse_e2e::Signal::TERM);
    assert_eq!(host.wait_exit(TIMEOUT), 0);
    assert_eq!(host.readiness(), 0);
}
