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

const SOURCE: &str = "source.rabbitmq.queue = 'orders'";

fn brokers() -> Brokers {
    Brokers::new().with(pumphouse_rabbitmq::RabbitmqBroker::default())
}

/// A configuration with these keys in `[rabbitmq]`, in the handler and in the subscription.
fn config(section: &str, handler: &str, subscription: &str) -> String {
    format!(
        "[rabbitmq]\naddresses = ['mq:5672']\n{section}\n\
         [tenants.acme.handlers.other]\ncomponent = 'other.wasm'\n\
         [tenants.acme.handlers.work]\ncomponent = 'work.wasm'\n{handler}\n\
         [subscriptions.orders]\n{SOURCE}\ndead_letter.rabbitmq.queue = 'dead'\n{subscription}"
    )
}

fn with_keys(keys: &str) -> String {
    config("", "", &format!("handler = 'acme/work'\n{keys}"))
}

#[test]
fn a_limit_that_may_drop_messages_is_a_warning() {
    let finding = at_key("max_deliveries", Code::Rule(Rule::F2));
    // By default, RabbitMQ drops a message after 21 deliveries. The host reserves four of them for
    // its own crashes and for the rejection, and one more for each additional handler.
    assert_eq!(warnings(&with_keys("max_deliveries = 17")), []);
    assert_eq!(warnings(&with_keys("max_deliveries = 18")), finding);
    let created = config("provision = 'create'", "", "handler = 'acme/work'\nmax_deliveries = 18");
    assert_eq!(warnings(&created), []);

    let two = "handlers = [{ handler = 'acme/work' }, { handler = 'acme/other' }]";
    let with_two = |max| config("", "", &format!("{two}\nmax_deliveries = {max}"));
    assert_eq!(warnings(&with_two(16)), []);
    assert_eq!(warnings(&with_two(17)), finding);
}

#[test]
fn f_3_a_classic_queue_has_a_budget_only_with_republish() {
    let classic = "source.rabbitmq.kind = 'classic'\nmax_deliveries = 50";
    assert_eq!(warnings(&with_keys(classic)), at_key("max_deliveries", Code::Rule(Rule::F3)));
    assert_eq!(warnings(&with_keys(&format!("{classic}\nsource.rabbitmq.republish = true"))), []);
}

#[test]
fn f_5_a_routing_key_must_not_lead_back_to_the_source() {
    let bound = "handler = 'acme/work'\nsource.rabbitmq.exchange = 'shop'\nsource.rabbitmq.routing_keys = ['order.#']";
    let section = "[rabbitmq.connections.other]\naddresses = ['mq:5672']\nvirtual_host = 'other'";
    for (keys, is_loop) in [
        ("exchange = 'shop', routing_key = 'order.paid'", true),
        ("queue = 'orders'", true),
        ("exchange = 'shop', routing_key = 'invoice.sent'", false),
        ("exchange = 'other', routing_key = 'order.paid'", false),
        ("connection = 'other', exchange = 'shop', routing_key = 'order.paid'", false),
        ("connection = 'other', queue = 'orders'", false),
    ] {
        let text = config(section, &format!("grants.publish.next.rabbitmq = {{ {keys} }}"), bound);
        let key = "tenants.acme.handlers.work.grants.publish.next".to_owned();
        let expected = if is_loop { vec![(key, Code::Rule(Rule::F5))] } else { Vec::new() };
        assert_eq!(errors(&text), expected, "{keys}");
    }
}

#[test]
fn keys_that_cannot_work_are_errors() {
    for (keys, key, code) in [
        ("source.rabbitmq.exchange = 'shop'", "source.rabbitmq.routing_keys", Code::Missing),
        ("dead_letter.rabbitmq.routing_key = 'k'", "dead_letter.rabbitmq.exchange", Code::Missing),
        (
            "dead_letter.rabbitmq.exchange = \"a\\n\"",
            "dead_letter.rabbitmq.exchange",
            Code::WrongValue,
        ),
        (
            "source.rabbitmq.kind = 'classic'\nnative.delivery_limit = 5",
            "native",
            Code::Unsupported,
        ),
        ("retry.max_backoff = '16m'", "retry.max_backoff", Code::S2),
        ("ordering = 'key'", "ordering", Code::S1),
    ] {
        assert_eq!(errors(&with_keys(keys)), at_key(key, code), "{keys}");
    }

    let grant = config("", "grants.publish.next.rabbitmq = {}", "handler = 'acme/work'");
    assert_eq!(single_error(&grant).message, "`queue` or `exchange` is missing");
}

#[test]
fn a_password_without_tls_is_a_warning_unless_it_stays_on_the_machine() {
    let user = "username = 'u'\npassword.env = 'PATH'\nprovision = 'create'";
    let plain = config(user, "", "handler = 'acme/work'\nmax_deliveries = 3");
    assert_eq!(warnings(&plain), [("rabbitmq.addresses".to_owned(), Code::Exposed)]);

    for (from, to) in [
        ("mq:5672", "127.0.0.1:5672"),
        ("mq:5672", "[::1]:5672"),
        ("username", "tls = {}\nusername"),
    ] {
        assert_eq!(warnings(&plain.replace(from, to)), [], "{to}");
    }
}

#[test]
fn the_management_api_needs_a_user() {
    let text = config("management_port = 15672", "", "handler = 'acme/work'");
    assert_eq!(errors(&text), [("rabbitmq.username".to_owned(), Code::Missing)]);
}

#[test]
fn a_password_in_an_address_is_not_shown() {
    let text = with_keys("").replace("mq:5672", "amqp://guest:hunter2@mq:5672");
    assert!(!common::diagnostics(&text).to_string().contains("hunter2"));
}

#[test]
fn the_queue_for_dropped_messages_reaches_no_other_tenant_and_makes_no_loop() {
    let with_second = |handler: &str, source: &str, dead: &str| {
        with_keys(&format!(
            "[tenants.rival.handlers.work]\ncomponent = 'work.wasm'\n\
             [subscriptions.second]\nhandler = '{handler}'\n\
             source.rabbitmq.queue = '{source}'\ndead_letter.rabbitmq.queue = '{dead}'"
        ))
    };
    let at = |key: &str, code| [(format!("subscriptions.{key}"), code)];
    assert_eq!(errors(&with_second("acme/work", "orders.dropped", "dead")), []);

    let reads = with_second("rival/work", "orders.dropped", "other");
    assert_eq!(errors(&reads), at("second.source", Code::Shared));
    let owns = with_second("rival/work", "other", "orders.dropped");
    assert_eq!(errors(&owns), at("second.dead_letter", Code::Shared));

    let returns = with_second("acme/work", "orders.dropped", "orders");
    let returns = returns.replace("dead_letter.rabbitmq.queue = 'dead'", "");
    assert_eq!(errors(&returns), at("orders", Code::Rule(Rule::F5)));
}
