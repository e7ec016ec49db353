//! Checks what `status` and `tail` show of a running host.

use std::fs::{self, File};
use std::process::Child;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, guest};
use serde_json::json;

use crate::support::common::work;

pumphouse_e2e::tests! {
    tail_and_status_show_successes_and_failures,
    tail_status_and_metrics_show_each_handler_of_a_subscription,
    status_ready_names_what_is_not_ready,
    messages_in_a_renamed_queue_are_reported,
}

/// Checks that a line of the text has all these parts. Ignores the alignment of columns.
pub(crate) fn assert_line(text: &str, parts: &[&str]) {
    let mut lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    assert!(lines.any(|line| parts.iter().all(|part| line.contains(part))), "{parts:?} in\n{text}");
}

/// Starts `pumphouse tail`. Returns its process, which ends with the host, and a function that
/// reads its output.
pub(crate) fn start_tail(env: &TestEnv, host: &Host) -> (Child, impl Fn() -> String + use<>) {
    let path = env.path("tail");
    let file = File::create(&path).unwrap();
    let mut tail = env.pumphouse(&["tail", "--subscription", "work"]);
    let tail = tail.stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap();

    let shown = move || fs::read_to_string(&path).unwrap();
    host.wait_until(TIMEOUT, "the tail", || shown().contains("waiting for deliveries"));
    (tail, shown)
}

fn tail_and_status_show_successes_and_failures() {
    let keys = "max_deliveries = 2\nretry.backoff = \"0s\"\ndead_letter.embedded.queue = \"dead\"";
    let keys = format!("{keys}\nconcurrency = 400");
    let env = TestEnv::new(&work(&keys).replace("\"2s\"", "\"30s\""));
    let host = env.start();
    assert_line(&env.command("tail", &["--subscription", "wrok"]).stderr, &["no subscription"]);
    let (mut tail, shown) = start_tail(&env, &host);

    let good = env.publish("work", &done());
    host.wait_until(TIMEOUT, "the handler's output", || shown().contains("done"));
    let bad = env.publish("work", &json!({ "do": "trap", "text": "boom" }));
    host.wait_until(TIMEOUT, "the rejection", || shown().contains("rejected"));
    host.wait_until_settled(TIMEOUT);
    let status = env.command("status", &[]).ok().stdout;
    assert_line(&status, &["work running ", "/s 0 0 48 1 0 2 1 acme/work"]);
    assert_line(&status, &["tenants.acme.limits.concurrency limits the concurrency of work to 48"]);
    assert_line(&status, &["acme/work", "Z 2 ", "boom"]);
    assert_line(&status, &["error: acme/work has 1 dead letter; run `pumphouse dead-letters`"]);
    assert!(!host.metrics().has("pumphouse_unread_queue_messages"));
    let handler = host.status_of("handlers", "acme/work");
    let version = format!("work@{:.12} ", handler["digest"].as_str().unwrap());

    assert_eq!(host.stop(), 0);
    assert_eq!(tail.wait().unwrap().code(), Some(1));
    assert_line(&shown(), &[&version, &good, "delivery 1", "ms ack"]);
    assert_line(&shown(), &[&bad, "delivery 2", "failed (trap), rejected", "boom"]);
}

fn tail_status_and_metrics_show_each_handler_of_a_subscription() {
    let env = TestEnv::new(
        r#"
        [tenants.acme.handlers]
        billing.component = "{guests}/conformance.wasm"
        shipping.component = "{guests}/conformance.wasm"

        [subscriptions.work]
        source.embedded.queue = "work"
        dead_letter.embedded.queue = "dead"
        max_deliveries = 1
        unmatched = "ack"
        handlers = [
          { handler = "acme/billing", when = { body.do = "ack" } },
          { handler = "acme/shipping", when = { body.do = ["ack", "trap"] } },
        ]
        "#,
    );
    let host = env.start();
    let (mut tail, shown) = start_tail(&env, &host);

    let [both, failing, unmatched] = ["ack", "trap", "other"]
        .map(|command| env.publish("work", &json!({ "do": command, "text": "boom" })));
    host.wait_until(TIMEOUT, "all outcomes", || {
        let work = host.status_of("subscriptions", "work");
        work["handled"] == 3 && work["rejected"] == 1 && shown().matches("delivery 1").count() == 4
    });

    assert_line(&shown(), &["work/acme/billing@", &both, "ms ack"]);
    assert_line(&shown(), &["work/acme/shipping@", &both, "ms ack"]);
    assert_line(&shown(), &["work/acme/shipping@", &failing, "failed (trap), rejected"]);
    assert_line(&shown(), &["work (unmatched)", &unmatched, "no call ack"]);

    let status = env.command("status", &["--subscription", "work"]).ok().stdout;
    assert_line(&status, &["work running ", " 3 0 1 1 2 handlers"]);
    assert_line(&status, &["acme/billing 1 0 0 0"]);
    assert_line(&status, &["acme/shipping 1 0 1 1"]);
    assert_line(&status, &["(1 unmatched)"]);
    assert_line(&status, &["acme/shipping", "Z 1 ", "boom"]);

    let metrics = host.metrics();
    for (name, handler, expected) in [
        ("messaging_client_consumed_messages_total", "acme/*", 3.0),
        ("pumphouse_unmatched_messages_total", "acme/*", 1.0),
        ("pumphouse_deliveries_total", "acme/billing", 1.0),
        ("pumphouse_deliveries_total", "acme/shipping", 2.0),
        ("pumphouse_dead_letter_messages_total", "acme/shipping", 1.0),
    ] {
        assert_eq!(metrics.sum(name, &[("handler", handler)]), expected, "{name} of {handler}");
    }

    assert_eq!(host.stop(), 0);
    tail.wait().unwrap();
}

fn status_ready_names_what_is_not_ready() {
    let env = TestEnv::new(&work("").replace("{guests}/conformance", "late"));
    let mut host = env.spawn();
    host.wait_until(TIMEOUT, "the missing file", || {
        let output = env.command("status", &["--ready"]);
        output.code == 1 && output.stdout.contains("late.wasm")
    });
    env.deploy("late.wasm", &guest("conformance"));
    host.wait_ready();
    assert_eq!(env.command("status", &["--ready"]).ok().stdout, "ready\n");
    env.configure("[subscriptions.work]\nsorce = 1\n");
    host.wait_until(TIMEOUT, "the rejected reload", || !host.is_working());
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
    let output = env.command("status", &["--ready"]);
    assert!(output.code == 1 && output.stderr.contains("sorce"), "{output:#?}");
    assert_eq!(host.stop(), 0);
}

fn messages_in_a_renamed_queue_are_reported() {
    // Without its component, the subscription leaves the messages in the queue.
    let text = work("").replace("conformance.wasm", "missing.wasm");
    let env = TestEnv::new(&text);
    let host = env.spawn();
    host.wait_for_line("pumphouse started");
    env.publish_all("work", &[], &[done(), done(), done()]);
    assert_line(&env.command("status", &[]).ok().stdout, &["work ", " 0/s 3 0 16 0 0 0 0 "]);
    let assert_reported = |host: Host| {
        let warning = host.wait_for_line("queue has messages but no subscription");
        assert_eq!((warning.field("queue"), warning.number("messages")), ("work", Some(3)));
        assert_line(
            &env.command("status", &[]).ok().stdout,
            &["work has 3 messages, but no subscription reads this queue"],
        );
        assert_eq!(
            host.metrics().sum("pumphouse_unread_queue_messages", &[("queue", "work")]),
            3.0
        );
        assert_eq!(host.stop(), 0);
    };
    env.configure(&text.replace("queue = \"work\"", "queue = \"renamed\""));
    assert_reported(host);
    // The host also reports the queue after a restart, even if nothing uses the embedded broker any
    // more.
    env.configure("");
    assert_reported(env.spawn());
}
