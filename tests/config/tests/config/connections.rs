//! Tests configurations with several connections to one kind of broker. Tests named `f_5_…` check
//! the rule that messages must not go in a loop (F-5).

use pumphouse_config::{Code, Config};
use pumphouse_contract::Rule;

use crate::common::{at_key, errors, parse_valid, single_error, with_handler};

/// Returns the TOML of a subscription. `source` and `dead_letter` are dotted keys with a value,
/// such as `sqs.queue = 'orders'`.
fn subscription(name: &str, source: &str, dead_letter: &str) -> String {
    format!(
        "[subscriptions.{name}]\nhandler = \"acme/orders\"\nmax_deliveries = 1\nsource.{source}\ndead_letter.{dead_letter}\n"
    )
}

fn file(sections: &str, source: &str, dead_letter: &str) -> String {
    format!("{sections}\n{}", with_handler(&subscription("orders", source, dead_letter)))
}

/// A configuration with two SQS connections, each of which has the queues `orders` and `dead`.
fn two_accounts() -> String {
    let sections = "sqs.region = 'eu-west-1'\nsqs.connections.us = { region = 'us-east-1' }";
    let on_us = |queue| format!("sqs = {{ connection = 'us', queue = '{queue}' }}");
    file(sections, "sqs.queue = 'orders'", "sqs.queue = 'dead'")
        + &subscription("second", &on_us("orders"), &on_us("dead"))
}

#[test]
fn equal_names_on_two_connections_have_different_addresses() {
    let config = parse_valid(&two_accounts());

    let sources: Vec<_> = config.facts().iter().map(|facts| facts.source.to_string()).collect();
    assert_eq!(sources, ["sqs orders", "sqs orders@us"]);
    let destinations: Vec<_> = config.rejection_destinations().into_keys().collect();
    assert_eq!(destinations, ["sqs dead", "sqs dead@us", "store acme"]);
    assert_eq!(
        config.effective_subscriptions()[1].to_string(),
        "second: SQS orders@us → acme/orders, 1 delivery, then SQS dead@us"
    );
}

#[test]
fn a_destination_keeps_its_name_if_an_equal_connection_is_added() {
    let on_b = |queue| format!("sqs = {{ connection = 'b', queue = '{queue}' }}");
    for added in ["", "sqs.region = 'r'", "sqs.connections.a.region = 'r'"] {
        let sections = format!("sqs.connections.b.region = 'r'\n{added}");
        let config = parse_valid(&file(&sections, &on_b("orders"), &on_b("dead")));

        let destinations: Vec<_> = config.rejection_destinations().into_keys().collect();
        assert_eq!(destinations, ["sqs dead@b", "store acme"], "{added}");
    }
}

#[test]
fn a_destination_has_only_one_connection() {
    let text = two_accounts()
        .replace("us-east-1", "eu-west-1")
        .replace("sqs.queue = 'orders'", "sqs.queue = 'returns'");

    let key = "subscriptions.second.dead_letter".to_owned();
    assert_eq!(errors(&text), [(key, Code::Shared)]);
}

#[test]
fn a_reload_restarts_only_the_subscriptions_of_a_changed_connection() {
    let old = parse_valid(&two_accounts());
    for (region, restarted) in [("eu-west-1", "orders"), ("us-east-1", "second")] {
        let new = parse_valid(&two_accounts().replace(region, "ap-south-1"));
        assert_eq!(Config::changes(&old, &new).subscriptions.restarted, [restarted]);
    }
}

#[test]
fn a_reload_restarts_a_subscription_whose_destination_gets_another_address() {
    let old = two_accounts();
    let elsewhere = "sqs.queue = 'arn:aws:sqs:ap-south-1:123456789012:dead'";
    let new = old.clone() + &subscription("third", "sqs.queue = 'returns'", elsewhere);

    let changes = Config::changes(&parse_valid(&old), &parse_valid(&new));
    assert_eq!(changes.subscriptions.restarted, ["orders"]);
}

/// Whether the host reports a loop for a source on the default connection and a dead-letter
/// destination on the connection `b`. `sections` has the keys of these two connections.
fn is_loop(broker: &str, sections: [&str; 2], source: &str, dead_letter: &str) -> bool {
    let [default, named] = sections;
    let errors = errors(&file(
        &format!("[{broker}]\n{default}\n[{broker}.connections.b]\n{named}"),
        &format!("{broker} = {{ {source} }}"),
        &format!("{broker} = {{ connection = 'b', {dead_letter} }}"),
    ));
    assert!(
        errors.is_empty() || errors == at_key("dead_letter", Code::Rule(Rule::F5)),
        "{errors:?}"
    );
    !errors.is_empty()
}

#[test]
fn f_5_two_connections_to_one_sqs_queue_form_a_loop() {
    let (name, arn) = ("queue = 'q'", "queue = 'arn:aws:sqs:eu-west-1:1:q'");
    for (sections, queue, expected) in [
        (["region = 'a'", "region = 'a'\nprovision = 'assume'"], name, true),
        (["region = 'a'", "region = 'b'"], name, false),
        (["", "region = 'b'"], name, false),
        (["", "profile = 'other'"], name, false),
        (["", "profile = 'other'"], arn, true),
        (["", "endpoint = 'http://localhost:9324'"], arn, false),
    ] {
        assert_eq!(is_loop("sqs", sections, queue, queue), expected, "{sections:?} {queue}");
    }
}

#[test]
fn f_5_two_spellings_of_a_server_form_a_loop() {
    for (first, second, expected) in [
        ("http://localhost:9324", "http://127.0.0.1:9324/", true),
        ("http://localhost", "http://[::1]", true),
        ("https://SQS.example.com", "https://sqs.example.com:443", true),
        ("http://sqs.example.com", "http://sqs.example.com:80", true),
        ("http://localhost:9324", "http://localhost:9325", false),
    ] {
        let [first, second] = [first, second].map(|url| format!("endpoint = '{url}'"));
        let queue = "queue = 'q'";
        assert_eq!(is_loop("sqs", [&first, &second], queue, queue), expected, "{second}");
    }
}

#[test]
fn f_5_two_connections_to_one_pubsub_topic_form_a_loop() {
    let source = "subscription = 'work', topic = 'news'";
    for (named, topic, expected) in [
        ("project = 'a'\ncredentials_file = 'key.json'", "topic = 'news'", true),
        ("project = 'b'", "topic = 'news'", false),
        ("project = 'b'", "topic = 'projects/a/topics/news'", true),
        ("credentials_file = 'key.json'", "topic = 'news'", false),
    ] {
        assert_eq!(is_loop("pubsub", ["project = 'a'", named], source, topic), expected, "{named}");
    }
}

#[test]
fn f_5_two_connections_to_one_rocketmq_cluster_form_a_loop() {
    let (default, source) = ("name_servers = ['a:1', 'b:1']", "topic = 't', group = 'g'");
    for (named, expected) in [
        ("name_servers = ['b:1']", true),
        ("name_servers = ['b:1']\nnamespace = 'other'", false),
        ("name_servers = ['c:1']", false),
    ] {
        assert_eq!(
            is_loop("rocketmq", [default, named], source, "topic = 't'"),
            expected,
            "{named}"
        );
    }
}

#[test]
fn rocketmqs_rules_apply_within_each_cluster() {
    let errors_with = |server: &str| {
        let sections = format!(
            "rocketmq.name_servers = ['a:1']\nrocketmq.connections.b.name_servers = ['{server}']"
        );
        let second = "rocketmq = { connection = 'b', topic = 't', group = 'g', tags = 'paid' }";
        let text =
            file(&sections, "rocketmq = { topic = 't', group = 'g' }", "embedded.queue = 'd'")
                + &subscription("second", second, "embedded.queue = 'd'");
        errors(&text)
    };

    assert_eq!(errors_with("b:1"), []);
    let key = "subscriptions.second.source.rocketmq".to_owned();
    assert_eq!(errors_with("a:1"), [(key, Code::Shared)]);
}

#[test]
fn the_default_connection_needs_its_keys_only_if_it_is_used() {
    let text = |connection: &str| {
        let source = format!("rocketmq = {{ {connection} topic = 't', group = 'g' }}");
        file("[rocketmq.connections.b]\nname_servers = ['b:1']", &source, "embedded.queue = 'd'")
    };

    assert_eq!(errors(&text("connection = 'b',")), []);

    let error = single_error(&text(""));
    assert_eq!((error.key.as_str(), error.code), ("rocketmq.name_servers", Code::Missing));
    assert!(error.message.contains("or set `connection`"), "{}", error.message);
}

#[test]
fn an_unknown_connection_names_the_nearest() {
    let error = single_error(&file(
        "[sqs.connections.europe]",
        "sqs = { connection = 'europa', queue = 'q' }",
        "embedded.queue = 'd'",
    ));

    assert_eq!(error.key, "subscriptions.orders.source.sqs.connection");
    assert_eq!((error.code, error.nearest.as_deref()), (Code::UnknownName, Some("europe")));
}
