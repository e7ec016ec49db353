//! Helpers for tests of the configuration. The brokers' crates and `tests/config` include this file
//! too. Each test program defines the function `brokers`, which returns the brokers to parse with.
#![allow(dead_code, reason = "each test program uses some of them")]

use std::path::Path;

use pumphouse_config::{Code, Config, Diagnostic, Diagnostics, Loaded, parse};
use pumphouse_contract::Severity;

use crate::brokers;

pub(crate) fn try_parse(text: &str) -> Result<Loaded, Diagnostics> {
    parse(text, Path::new("conf/pumphouse.toml"), &brokers())
}

pub(crate) fn parse_valid(text: &str) -> Config {
    try_parse(text).unwrap_or_else(|report| panic!("{report}")).config
}

pub(crate) fn parse_invalid(text: &str) -> Diagnostics {
    match try_parse(text) {
        Ok(_) => panic!("expected an error in:\n{text}"),
        Err(report) => report,
    }
}

/// All errors and warnings.
pub(crate) fn diagnostics(text: &str) -> Diagnostics {
    try_parse(text).map_or_else(|report| report, |loaded| loaded.warnings)
}

pub(crate) fn errors(text: &str) -> Vec<(String, Code)> {
    let report = diagnostics(text);
    let errors = report.iter().filter(|it| it.severity == Severity::Error);
    errors.map(|it| (it.key.clone(), it.code)).collect()
}

pub(crate) fn warnings(text: &str) -> Vec<(String, Code)> {
    let report = diagnostics(text);
    let warnings = report.iter().filter(|it| it.severity == Severity::Warning);
    warnings.map(|it| (it.key.clone(), it.code)).collect()
}

pub(crate) fn single_error(text: &str) -> Diagnostic {
    let report = parse_invalid(text);
    let errors: Vec<&Diagnostic> =
        report.iter().filter(|it| it.severity == Severity::Error).collect();
    assert_eq!(errors.len(), 1, "{report}");
    errors[0].clone()
}

/// The broker-specific settings of the first connection whose settings have the type `T`.
pub(crate) fn section_of<T: Clone + 'static>(config: &Config) -> Option<T> {
    config.connections.iter().find_map(|connection| connection.section.settings.get().cloned())
}

/// One expected error or warning at a key of the subscription `orders`.
pub(crate) fn at_key(key: &str, code: Code) -> Vec<(String, Code)> {
    let key = if key.is_empty() { String::new() } else { format!(".{key}") };
    vec![(format!("subscriptions.orders{key}"), code)]
}

/// A handler that the tests' subscriptions can use.
pub(crate) fn with_handler(rest: &str) -> String {
    format!("[tenants.acme.handlers.orders]\ncomponent = \"orders.wasm\"\n{rest}")
}

/// A valid subscription on the embedded broker.
pub(crate) fn with_subscription(rest: &str) -> String {
    with_handler(&format!(
        "[subscriptions.orders]\nsource = {{ embedded.queue = \"orders\" }}\nhandler = \"acme/orders\"\nmax_deliveries = 3\ndead_letter = {{ embedded.queue = \"dead\" }}\n{rest}"
    ))
}

/// A subscription on SQS.
pub(crate) fn with_sqs(source: &str, rest: &str) -> String {
    with_handler(&format!(
        "[subscriptions.orders]\nsource = {{ sqs = {{ {source} }} }}\nhandler = \"acme/orders\"\nmax_deliveries = 3\n{rest}"
    ))
}

/// A subscription on Pub/Sub.
pub(crate) fn with_pubsub(source: &str, rest: &str) -> String {
    with_handler(&format!(
        "[subscriptions.orders]\nsource = {{ pubsub = {{ {source} }} }}\nhandler = \"acme/orders\"\nmax_deliveries = 3\n{rest}"
    ))
}

/// A subscription on RocketMQ, with a name server.
pub(crate) fn with_rocketmq(source: &str, rest: &str) -> String {
    let subscription = with_handler(&format!(
        "[subscriptions.orders]\nsource = {{ rocketmq = {{ {source} }} }}\nhandler = \"acme/orders\"\nmax_deliveries = 3\n{rest}"
    ));
    format!("[rocketmq]\nname_servers = [\"127.0.0.1:9876\"]\n{subscription}")
}
