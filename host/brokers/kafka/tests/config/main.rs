//! Tests of this broker's keys in the configuration. They need no server.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

#[path = "../../../../config/tests/config/common.rs"]
mod common;

use pumphouse_config::{Brokers, Code};
use pumphouse_contract::Rule;

use crate::common::{at_key, errors, single_error, warnings};

const SOURCE: &str = "topic = 'orders', group = 'work', start = 'earliest'";

fn brokers() -> Brokers {
    Brokers::new().with(pumphouse_kafka::KafkaBroker)
}

/// A configuration with these keys in `[kafka]`, in `source.kafka` and in the subscription.
fn config(section: &str, source: &str, subscription: &str) -> String {
    format!(
        "[kafka]\nbootstrap_servers = ['kafka:9092']\n{section}\n\
         [tenants.acme.handlers.work]\ncomponent = 'work.wasm'\n\
         [subscriptions.orders]\nhandler = 'acme/work'\nmax_deliveries = 5\n\
         source.kafka = {{ {source} }}\ndead_letter.kafka.topic = 'dead'\n{subscription}"
    )
}

#[test]
fn a_budget_and_order_need_no_further_keys() {
    let text = config("", SOURCE, "ordering = 'key'");
    assert_eq!((errors(&text), warnings(&text)), (vec![], vec![]));
}

#[test]
fn keys_of_a_subscription_that_cannot_work_are_errors() {
    for (old, new, key, code) in [
        (", start = 'earliest'", "", "source.kafka.start", Code::Missing),
        // librdkafka would read a name that starts with `^` as a regular expression.
        ("'orders'", "'^orders.*'", "source.kafka.topic", Code::WrongValue),
        ("'work'", "'dead.pumphouse'", "source.kafka.group", Code::WrongValue),
        ("'orders'", "'dead'", "dead_letter", Code::Rule(Rule::F5)),
    ] {
        assert_eq!(errors(&config("", &SOURCE.replace(old, new), "")), at_key(key, code), "{new}");
    }

    let long_delay = config("", SOURCE, "retry.max_backoff = '13h'");
    assert_eq!(errors(&long_delay), at_key("retry.max_backoff", Code::S2));
}

#[test]
fn signing_in_without_tls_is_a_warning() {
    let sasl = "sasl = { mechanism = 'OAUTHBEARER', token.env = 'PATH' }";
    let exposed = [("kafka.bootstrap_servers".to_owned(), Code::Exposed)];
    assert_eq!(warnings(&config(sasl, SOURCE, "")), exposed);
    assert_eq!(warnings(&config(&format!("{sasl}\ntls = {{}}"), SOURCE, "")), []);
}

#[test]
fn each_mechanism_has_its_own_keys() {
    let (user, token) = ("username = 'a', password.env = 'P'", "token.file = 't'");
    for (keys, message) in [
        (user.to_owned(), "`mechanism` is missing"),
        ("mechanism = 'PLAIN', username = 'a'".to_owned(), "`password` is missing: PLAIN needs it"),
        (format!("mechanism = 'PLAIN', {user}, {token}"), "PLAIN uses no `token`; remove it"),
        ("mechanism = 'OAUTHBEARER'".to_owned(), "`token` is missing: OAUTHBEARER needs it"),
    ] {
        assert_eq!(
            single_error(&config(&format!("sasl = {{ {keys} }}"), SOURCE, "")).message,
            message
        );
    }
}
