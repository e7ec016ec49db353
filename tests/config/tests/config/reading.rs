//! Tests that valid configurations are read correctly. These tests are here rather than in
//! `host/config` because they need several brokers, or a cloud broker.

use std::path::{Path, PathBuf};
use std::time::Duration;

use pumphouse_broker_common::Provision;
use pumphouse_config::{Secret, Semantics, Setting, parse};
use pumphouse_contract::ports::Ordering;
use pumphouse_contract::settings::{DeduplicationKey, LogFormat};
use pumphouse_contract::{Budget, Jitter, OnFault};
use pumphouse_sqs::{Envelope, SourceSpec};

use crate::brokers;
use crate::common::{parse_valid, with_pubsub, with_sqs};

const SECONDS: fn(u64) -> Duration = Duration::from_secs;

#[test]
fn an_empty_file_is_a_host_with_defaults_and_no_work() {
    let config = parse_valid("");
    assert_eq!(config.host.state, PathBuf::from("conf/state"));
    assert_eq!(config.host.admin_listen, Some("127.0.0.1:9180".parse().expect("an address")));
    assert_eq!(config.host.shutdown_timeout, SECONDS(30));
    assert_eq!((config.host.log.format, config.host.log.level), (LogFormat::Auto, "info"));
    assert_eq!((config.host.max_instances, &config.host.http_ca_file), (512, &None));
    assert!(!config.is_volatile());
    assert!(config.connections.iter().all(|connection| connection.is_embedded()));
    assert!(config.subscriptions.is_empty());
}

#[test]
fn every_key_of_host_and_embedded_is_read() {
    let config = parse_valid(
        r#"
        host = { state = "/var/lib/pumphouse", store.env = "DATABASE_URL", secrets_key.env = "KEY", admin = { listen = "off", metrics_listen = "0.0.0.0:9181", tls = { cert_file = "cert.pem", key_file = "key.pem" } }, shutdown_timeout = "1m30s", max_instances = 7, isolation = "none", http.ca_file = "ca.pem", log = { format = "json", level = "debug" } }
        embedded.mode = "memory"
        "#,
    );
    assert_eq!(config.host.state, PathBuf::from("/var/lib/pumphouse"));
    assert_eq!(config.host.store, Some(Secret::Env("DATABASE_URL".into())));
    assert_eq!(config.host.secrets_key, Some(Secret::Env("KEY".into())));
    assert_eq!((config.host.admin_listen, config.host.shutdown_timeout), (None, SECONDS(90)));
    assert_eq!(config.host.metrics_listen.map(|address| address.port()), Some(9181));
    let tls = config.host.admin_tls.as_ref().expect("TLS");
    assert_eq!(
        [&tls.cert_file, &tls.key_file],
        [Path::new("conf/cert.pem"), Path::new("conf/key.pem")]
    );
    assert_eq!(config.host.max_instances, 7);
    assert_eq!(config.host.isolation.label(), "none");
    assert_eq!(config.host.http_ca_file.as_deref(), Some(Path::new("conf/ca.pem")));
    assert_eq!((config.host.log.format, config.host.log.level), (LogFormat::Json, "debug"));
    assert!(config.is_volatile());
}

#[test]
fn a_handler_inherits_its_tenants_limits() {
    let config = parse_valid(
        r#"
        [tenants.acme]
        limits = { memory = "128MiB", deadline = "2s", concurrency = 32 }
        [tenants.acme.handlers.orders]
        component = "orders.wasm"
        limits = { deadline = "5s", concurrency = 4 }
        grants = { logging = false, settings = { currency = "EUR", "api.key" = { env = "API_KEY" } } }
        "#,
    );
    let tenant = &config.tenants["acme"];
    let handler = &config.handlers["acme/orders"];
    assert_eq!(handler.limits.memory, 128 << 20);
    assert_eq!(
        (tenant.handler_defaults.deadline, handler.limits.deadline),
        (SECONDS(2), SECONDS(5))
    );
    assert_eq!((tenant.limits.instances, handler.limits.concurrency), (Some(32), Some(4)));
    assert_eq!(handler.component, Some(PathBuf::from("conf/orders.wasm")));
    assert!(!handler.grants.logging);
    assert_eq!(handler.grants.config["currency"], Setting::Text("EUR".into()));
    assert_eq!(handler.grants.config["api.key"], Setting::Secret(Secret::Env("API_KEY".into())));
}

/// Also checks that `dead_letter` alone doesn't give the queue a native policy (C-15).
#[test]
fn every_key_of_a_subscription_is_read() {
    let text = with_sqs(
        r#"queue = "orders", topic = "arn:aws:sns:eu-west-1:1:events", envelope = "enveloped""#,
        r#"
        concurrency = 1
        paused = true
        retry = { backoff = "2s", max_backoff = "10s", jitter = "none", window = "30m" }
        on_fault = "reject"
        dead_letter = { sqs.queue = "dead" }
        invalid_message = { embedded.queue = "invalid" }
        deduplicate = { key = "header:idempotency-key", ttl = "48h" }
        reads_dead_letters = true
        allow_test_messages = true
        semantics = "deduplicated"
        ordering = "none"
        native = { max_receive_count = 9, dead_letter.queue = "native-dead" }
        "#,
    )
    .replace("max_deliveries = 3", "max_deliveries = 5");
    let config = parse_valid(&text);
    let subscription = &config.subscriptions[0];
    let source: &SourceSpec = subscription.source.endpoint.settings().expect("SQS");
    assert_eq!((source.queue.as_str(), source.envelope), ("orders", Envelope::Enveloped));
    assert_eq!(source.topic.as_deref(), Some("arn:aws:sns:eu-west-1:1:events"));
    assert_eq!(
        (subscription.tenant.as_str(), subscription.handler_name().as_str()),
        ("acme", "acme/orders")
    );
    assert_eq!((subscription.concurrency, subscription.paused), (1, true));
    assert_eq!(
        (subscription.policy.budget, subscription.policy.on_fault.clone()),
        (Budget::Deliveries(5), OnFault::Reject)
    );
    assert_eq!(
        (subscription.policy.backoff.base, subscription.policy.backoff.max),
        (SECONDS(2), SECONDS(10))
    );
    assert_eq!(
        (subscription.policy.backoff.jitter, subscription.policy.window),
        (Jitter::None, Some(SECONDS(1800)))
    );
    assert_eq!(
        subscription.dead_letter.as_ref().map(|sink| sink.endpoint.name.as_str()),
        Some("dead")
    );
    let invalid = subscription.invalid_message.as_ref().expect("a destination");
    assert_eq!(invalid.endpoint.to_string(), "embedded invalid");
    let deduplicate = subscription.deduplicate.as_ref().expect("deduplication");
    assert_eq!(deduplicate.key, DeduplicationKey::Header("idempotency-key".into()));
    assert_eq!(deduplicate.ttl, SECONDS(48 * 3600));
    assert!(subscription.reads_dead_letters);
    assert!(subscription.allow_test_messages);
    assert_eq!(
        (subscription.semantics, subscription.ordering),
        (Some(Semantics::Deduplicated), Some(Ordering::None))
    );
    let native = source.native.as_ref().expect("a native policy");
    assert_eq!((subscription.native_limit(), native.max_receive_count), (Some(9), 9));
    assert_eq!(native.dead_letter, "native-dead");
    let plain = parse_valid(&with_sqs("queue = \"a\"", "dead_letter = { sqs.queue = \"b\" }\n"));
    assert_eq!(plain.subscriptions[0].native_limit(), None);
    assert_eq!(plain.subscriptions[0].source.native_dead_letter(), None);
}

#[test]
fn the_examples_are_valid_and_their_retries_outlast_an_outage_of_ten_minutes() {
    for (name, subscriptions) in
        [("quickstart", 1), ("tenants", 2), ("sqs", 1), ("pubsub", 3), ("rocketmq", 2), ("pgmq", 1)]
    {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../examples/{name}.toml"));
        let text = std::fs::read_to_string(&path).expect("an example");
        let loaded = parse(&text, &path, &brokers()).unwrap_or_else(|report| panic!("{report}"));
        assert!(loaded.warnings.is_empty(), "{}", loaded.warnings);
        assert_eq!(loaded.config.subscriptions.len(), subscriptions);

        for subscription in &loaded.config.subscriptions {
            let retries = subscription.delivery_limit().expect("a limit") - 1;
            // Jitter can halve the delays.
            let shortest = subscription.policy.backoff.total(retries) / 2;
            assert!(shortest.as_secs() > 600, "{name}: {shortest:?}");
        }
    }
}

/// The host always creates embedded queues. For other queues, `provision` in the broker's section
/// decides.
#[test]
fn a_destination_uses_the_provision_setting_of_its_broker() {
    let provisions = |section: &str| {
        let rest = format!("dead_letter = {{ embedded.queue = \"d\" }}\n{section}");
        let config = parse_valid(&with_sqs("queue = \"q\"", &rest));
        let subscription = &config.subscriptions[0];
        let dead_letter = subscription.dead_letter.as_ref().expect("a destination");
        (subscription.source.endpoint.provision, dead_letter.endpoint.provision)
    };
    assert_eq!(provisions(""), (Provision::Validate, Provision::Create));
    let assume = provisions("[sqs]\nprovision = \"assume\"\n");
    assert_eq!(assume, (Provision::Assume, Provision::Create));
}

#[test]
fn a_destination_that_is_named_twice_is_read_with_the_settings_of_both() {
    let reader = |text: String| {
        let mut destinations = parse_valid(&text).rejection_destinations();
        destinations.remove("store acme");
        let (_, destination) = destinations.pop_first().expect("a destination");
        assert!(destination.is_native && destinations.is_empty());
        destination.reader
    };
    let sqs = reader(with_sqs(
        r#"queue = "orders", topic = "events", envelope = "enveloped""#,
        r#"dead_letter.sqs.queue = "arn:aws:sqs:eu-west-1:1:dead"
        native = { max_receive_count = 9, dead_letter.queue = "dead" }"#,
    ));
    assert_eq!(sqs.endpoint.settings::<SourceSpec>().expect("SQS").envelope, Envelope::Enveloped);
    let pubsub = reader(with_pubsub(
        r#"subscription = "orders""#,
        r#"dead_letter.pubsub = { topic = "dead", subscription = "dead-reader" }
        native = { max_delivery_attempts = 9, dead_letter.topic = "dead" }"#,
    ));
    assert_eq!(pubsub.endpoint.name.as_str(), "dead-reader");
}
