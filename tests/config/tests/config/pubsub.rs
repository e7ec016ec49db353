//! Tests the errors for a Pub/Sub configuration, especially one with keys that belong to another
//! broker.

use pumphouse_config::Code;
use pumphouse_contract::Severity;

use crate::common::{at_key, diagnostics, errors, parse_invalid, with_pubsub, with_sqs};

const DEAD: &str = "dead_letter = { pubsub.topic = \"orders-dead\" }\n";
const NATIVE: &str =
    "native = { max_delivery_attempts = 5, dead_letter.topic = \"orders-native\" }\n";

/// A valid subscription with a native policy and a destination. `more` adds keys to its source.
fn valid_source(more: &str) -> String {
    with_pubsub(&format!("subscription = \"orders-work\"{more}"), &format!("{DEAD}{NATIVE}"))
}

/// Each broker has its own names for the keys of `native`. If a file uses another broker's name,
/// the error suggests the right one (C-15, C-16).
#[test]
fn c_15_a_key_of_another_brokers_policy_names_the_right_one() {
    let with = |native: &str| {
        with_pubsub("subscription = \"abc\"", &format!("{DEAD}native = {{ {native} }}\n"))
    };
    let topic = "dead_letter.topic = \"orders-native\"";
    let table: &[(String, &str, Code)] = &[
        (format!("max_delivery_attempts = 4, {topic}"), "max_delivery_attempts", Code::WrongValue),
        (
            format!("max_delivery_attempts = 101, {topic}"),
            "max_delivery_attempts",
            Code::WrongValue,
        ),
        (topic.to_owned(), "max_delivery_attempts", Code::Missing),
        ("max_delivery_attempts = 5".to_owned(), "", Code::Missing),
    ];
    for (native, key, code) in table {
        let key = if key.is_empty() { "native".to_owned() } else { format!("native.{key}") };
        assert_eq!(errors(&with(native)), at_key(&key, *code), "{native}");
    }
    let swapped = parse_invalid(&with(&format!("max_receive_count = 5, {topic}")));
    let nearest: Vec<_> = swapped
        .iter()
        .filter(|it| it.severity == Severity::Error)
        .map(|it| (it.key.as_str(), it.nearest.as_deref()))
        .collect();
    let limit = "subscriptions.orders.native.max_receive_count";
    assert!(nearest.contains(&(limit, Some("max_delivery_attempts"))), "{swapped}");
    let queue = parse_invalid(&with("max_delivery_attempts = 5, dead_letter.queue = \"q\""));
    let error = queue.iter().find(|it| it.key.ends_with("dead_letter.queue")).expect("an error");
    assert_eq!((error.code, error.nearest.as_deref()), (Code::UnknownKey, Some("topic")));
    let sqs = |native: &str| with_sqs("queue = \"q\"", &format!("{DEAD}native = {{ {native} }}\n"));
    let attempts = parse_invalid(&sqs("max_delivery_attempts = 5"));
    let error = attempts.iter().next().expect("an error");
    assert_eq!(
        (error.code, error.nearest.as_deref()),
        (Code::UnknownKey, Some("max_receive_count"))
    );
}

/// Compares the complete error output, without colours, with a snapshot.
#[test]
fn mistakes_on_pubsub_are_shown() {
    let text = with_pubsub(
        "subscription = \"ab\", topic = \"goog-orders\", mode = \"strem\", queue = \"q\"",
        "dead_letter = { pubsub.topic = \"projects/p/subscriptions/dead\" }\nnative = { max_receive_count = 3, dead_letter.queue = \"q\" }\n",
    );
    let policy = valid_source("").replace("max_delivery_attempts", "max_receive_count")
        + "[pubsub]\nprovision = \"create\"\n";
    let uncounted = with_pubsub("subscription = \"orders-work\"", DEAD);
    let output: Vec<String> =
        [text, policy, uncounted].iter().map(|text| diagnostics(text).render(false)).collect();
    insta::assert_snapshot!(output.join("\n---\n"));
}
