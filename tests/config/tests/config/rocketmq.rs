//! Tests the errors and leases of a RocketMQ configuration.

use pumphouse_config::Code;

use crate::common::{
    at_key, diagnostics, errors, parse_invalid, parse_valid, with_rocketmq, with_subscription,
};

const DEAD: &str = "dead_letter = { rocketmq.topic = \"orders-dead\" }\n";

/// A valid subscription with a destination. `more` adds keys to its source.
fn valid_source(more: &str) -> String {
    with_rocketmq(&format!("topic = \"orders\", group = \"orders-work\"{more}"), DEAD)
}

/// RocketMQ doesn't apply a delivery limit itself, so the key `native` is refused. The error must
/// say why (C-15).
#[test]
fn c_15_there_is_no_native_policy_on_rocketmq() {
    for native in ["{}", "{ max_receive_count = 5 }", "{ max_delivery_attempts = 5 }"] {
        let text = valid_source("") + &format!("native = {native}\n");
        assert_eq!(errors(&text), at_key("native", Code::Unsupported), "{native}");
        let reported = parse_invalid(&text).to_string();
        assert!(
            reported.contains("retry maximum") && reported.contains("`max_deliveries`"),
            "{reported}"
        );
    }
}

/// Compares the complete error output, without colours, with a snapshot.
#[test]
fn mistakes_on_rocketmq_are_shown() {
    let many = with_rocketmq(
        "topic = \"acme%orders\", group = \"a b\", kind = \"ordered\", tags = \"*\", queue = \"q\"",
        "dead_letter = { rocketmq = { topic = \"rmq_sys_x\", group = \"g\" } }\nordering = \"key\"\n",
    )
    .replace("[\"127.0.0.1:9876\"]", "[\"127.0.0.1\"]");
    let policy = valid_source("") + "native = { max_receive_count = 3 }\n";
    let output: Vec<String> =
        [many, policy].iter().map(|text| diagnostics(text).render(false)).collect();
    insta::assert_snapshot!(output.join("\n---\n"));
}

#[test]
fn b_8_only_a_lease_that_cannot_be_extended_covers_the_calls_after_a_failure() {
    let lease = |text: &str| {
        let config = parse_valid(text);
        config.subscriptions[0].lease(&config.handlers).length().as_secs()
    };
    let batch = "batch = { size = 32, wait = '1s' }\n";
    // A lease that can be extended is only the call's deadline, plus a margin.
    assert_eq!(lease(&with_subscription(batch)), 30 + 10);
    // RocketMQ's lease must also cover the wait for the batch, and the case that four batches of 32
    // fail. Their messages then run alone, sixteen at a time, which takes eight more deadlines.
    assert_eq!(lease(&(valid_source("") + batch)), 1 + 30 + 8 * 30 + 10);

    let slow = "batch.size = 1000\n[tenants.acme.limits]\ndeadline = '1h'";
    assert!(errors(&(valid_source("") + slow)).contains(&at_key("batch", Code::Lease)[0]));
}
