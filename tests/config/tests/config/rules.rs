//! Tests the rules for a whole configuration: guarantees, delays, leases and warnings.
//!
//! These tests are here rather than in `host/config` because they need several brokers, or a cloud
//! broker.

use pumphouse_config::Code;
use pumphouse_contract::Rule;

use crate::common::{
    at_key, diagnostics, errors, parse_invalid, warnings, with_handler, with_sqs, with_subscription,
};

#[test]
fn s_1_unsupported_semantics_are_refused() {
    let s1 = Code::S1;
    assert_eq!(
        errors(&with_subscription("semantics = \"deduplicated\"\n")),
        at_key("semantics", s1)
    );
    let given = "semantics = \"deduplicated\"\ndeduplicate = {}\nordering = \"key\"\n";
    assert_eq!(errors(&with_subscription(given)), []);
    assert_eq!(
        errors(&with_subscription("semantics = \"at-least-once\"\nordering = \"none\"\n")),
        []
    );
    let dead = "dead_letter = { sqs.queue = \"d\" }\nordering = \"key\"\n";
    assert_eq!(errors(&with_sqs("queue = \"q\"", dead)), at_key("ordering", s1));
    assert_eq!(errors(&with_sqs("queue = \"q.fifo\"", &dead.replace("\"d\"", "\"d.fifo\""))), []);
    for never in ["exactly-once", "at-most-once"] {
        let reported = errors(&with_subscription(&format!("semantics = \"{never}\"\n")));
        assert_eq!(reported, at_key("semantics", Code::WrongValue));
    }
}

#[test]
fn s_1_a_queue_in_memory_gives_no_guarantee() {
    let in_memory = |text: String| errors(&format!("embedded.mode = \"memory\"\n{text}"));
    let (declared, refused) = ("semantics = \"at-least-once\"\n", at_key("semantics", Code::S1));
    assert_eq!(in_memory(with_subscription(declared)), refused);
    assert_eq!(in_memory(with_subscription("")), []);

    let dead_letter = format!("{declared}dead_letter.embedded.queue = \"dead\"\n");
    assert_eq!(in_memory(with_sqs("queue = \"q\"", &dead_letter)), refused);
    assert_eq!(in_memory(with_sqs("queue = \"q\"", declared)), []);
}

/// SQS allows a delay of 12 hours, counted from the receive. So the handler's deadline of 30 s
/// comes off the maximum (S-2).
#[test]
fn s_2_a_delay_above_the_brokers_maximum_is_refused() {
    let retry = |max: &str| {
        format!("dead_letter = {{ sqs.queue = \"d\" }}\nretry.max_backoff = \"{max}\"\n")
    };
    let s2 = at_key("retry.max_backoff", Code::S2);
    assert_eq!(errors(&with_sqs("queue = \"q\"", &retry("12h"))), s2);
    assert_eq!(errors(&with_sqs("queue = \"q\"", &retry("11h59m31s"))), s2);
    assert_eq!(errors(&with_sqs("queue = \"q\"", &retry("11h59m30s"))), []);
    assert_eq!(errors(&with_subscription("retry.max_backoff = \"7d\"\n")), []);
}

/// The lease follows from the handler's deadline, so the error points at the key `deadline`.
#[test]
fn a_lease_longer_than_the_brokers_is_refused() {
    let with = |limits: &str, deadline: &str| {
        let retry = "retry = { backoff = \"0s\", max_backoff = \"0s\" }";
        with_sqs("queue = \"q\"", &format!("{retry}\n[{limits}]\ndeadline = \"{deadline}\"\n"))
    };
    let limits = "tenants.acme.handlers.orders.limits";
    assert_eq!(errors(&with(limits, "12h")), [(format!("{limits}.deadline"), Code::Lease)]);
    assert_eq!(errors(&with(limits, "11h59m50s")), []);
    let tenants = with("tenants.acme.limits", "12h");
    assert_eq!(errors(&tenants), [("tenants.acme.limits.deadline".to_owned(), Code::Lease)]);
    let text = parse_invalid(&tenants).to_string();
    assert!(text.contains("at most 12h: the deadline can be at most 11h59m50s"), "{text}");
}

#[test]
fn the_deadlines_of_several_handlers_add_up() {
    let with = |deadline: &str, max_backoff: &str| {
        let rest = format!(
            "retry = {{ backoff = \"0s\", max_backoff = \"{max_backoff}\" }}\n[tenants.acme.handlers.other]\n[tenants.acme.limits]\ndeadline = \"{deadline}\"\n"
        );
        let list = "handlers = [\"acme/orders\", \"acme/other\"]";
        errors(&with_sqs("queue = \"q\"", &rest).replace("handler = \"acme/orders\"", list))
    };
    assert_eq!(with("5h", "2h"), []);
    assert_eq!(with("5h", "3h"), at_key("retry.max_backoff", Code::S2));
    assert_eq!(with("6h", "0s"), at_key("handlers", Code::Lease));
}

fn subscription(name: &str, source: &str, dead_letter: &str) -> String {
    format!(
        "[subscriptions.{name}]\nsource = {source}\nhandler = \"acme/orders\"\nmax_deliveries = 1\ndead_letter = {dead_letter}\n"
    )
}

/// Each error names the subscriptions of its loop.
#[test]
fn rejected_messages_cannot_loop() {
    let queue = |name: &str| format!("{{ sqs.queue = \"{name}\" }}");
    let f5 = Code::Rule(Rule::F5);
    let self_loop = subscription("a", &queue("q"), &queue("q"));
    let pair =
        subscription("a", &queue("q"), &queue("r")) + &subscription("b", &queue("r"), &queue("q"));
    let reader = subscription("a", &queue("q"), &queue("dead"))
        + &subscription("b", &queue("dead"), &queue("dead"));
    for (text, named) in
        [(self_loop, vec!["`a`"]), (pair, vec!["`a`", "`b`"]), (reader, vec!["`b`"])]
    {
        let reported = parse_invalid(&with_handler(&text));
        let matches: Vec<_> = reported.iter().filter(|it| it.code == f5).collect();
        assert_eq!(matches.len(), 1, "{reported}");
        assert!(matches[0].key.ends_with(".dead_letter"), "{reported}");
        assert!(named.iter().all(|name| matches[0].message.contains(name)), "{reported}");
    }
    let spellings = [
        "q",
        "https://sqs.eu-west-1.amazonaws.com/123456789012/q",
        "http://127.0.0.1:9324/123456789012/q/",
        "arn:aws:sqs:eu-west-1:123456789012:q",
    ];
    for from in spellings {
        for to in spellings {
            let reported = errors(&with_handler(&subscription("a", &queue(from), &queue(to))));
            assert_eq!(reported, [("subscriptions.a.dead_letter".to_owned(), f5)], "{from} {to}");
        }
    }
    let elsewhere = "arn:aws:sqs:eu-west-1:210987654321:q";
    let other_account = subscription("a", &queue(spellings[3]), &queue(elsewhere));
    assert_eq!(errors(&with_handler(&other_account)), []);
}

/// Each warning is shown at the key that causes it (F-1 to F-7).
#[test]
fn a_finding_is_shown_at_its_key() {
    let rule = Code::Rule;
    let table = [
        (with_subscription("").replace("= 3", "= 0"), at_key("max_deliveries", rule(Rule::F1))),
        (with_subscription("").replace("= 3", "= -7"), at_key("max_deliveries", rule(Rule::F1))),
        (
            with_sqs(
                "queue = \"q\"",
                "dead_letter = { sqs.queue = \"d\" }\nnative = { max_receive_count = 3 }\n",
            ),
            at_key("max_deliveries", rule(Rule::F2)),
        ),
        (
            with_subscription("reads_dead_letters = true\n"),
            at_key("max_deliveries", rule(Rule::F3)),
        ),
        (with_subscription("").replace("max_deliveries = 3\n", ""), at_key("", rule(Rule::F4))),
        (with_subscription("retry.backoff = \"0s\"\n"), at_key("retry.backoff", rule(Rule::F6))),
        (
            with_subscription("retry.window = \"1h\"\ndeduplicate.ttl = \"1m\"\n"),
            at_key("deduplicate.ttl", rule(Rule::F7)),
        ),
    ];
    for (text, expected) in table {
        assert_eq!((errors(&text), warnings(&text)), (vec![], expected), "{text}");
    }
    assert!(diagnostics(&with_subscription("")).is_empty());
}
