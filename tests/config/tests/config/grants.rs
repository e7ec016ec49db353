//! Tests how the configuration reads and checks `grants.publish`, `grants.database` and
//! `grants.tcp`.

use std::fs;

use pumphouse_config::{CheckDatabaseUrl, Code, Config, DatabaseConfig, Secret};
use pumphouse_contract::ports::TransactionMode;
use pumphouse_contract::{Rule, Severity};

use crate::brokers;
use crate::common::{diagnostics, errors, parse_valid, single_error, warnings};

const GRANTS: &str = "tenants.acme.handlers.orders.grants";
const ROCKETMQ: &str = "rocketmq.name_servers = [\"mq:9876\"]\n";
const LOOP: Code = Code::Rule(Rule::F5);

/// A handler with these grants, and its subscription with this source. Both are named `name`.
fn stage(name: &str, source: &str, grants: &str) -> String {
    format!(
        r#"
        [tenants.acme.handlers.{name}.grants]
        {grants}

        [subscriptions.{name}]
        handler = "acme/{name}"
        source = {{ {source} }}
        dead_letter.sqs.queue = "{name}-dead"
        max_deliveries = 1
        "#
    )
}

fn orders(grants: &str) -> String {
    stage("orders", "sqs.queue = 'orders'", grants)
}

fn at_grant(key: &str, code: Code) -> Vec<(String, Code)> {
    vec![(format!("{GRANTS}.{key}"), code)]
}

#[test]
fn the_grants_are_shown_without_urls() {
    let grants = r#"
        publish.events.sqs = { connection = "us", queue = "https://sqs.us-east-1.amazonaws.com/123456789012/events" }
        publish.mail.pubsub.topic = "mail"
        database = { url.env = "LEDGER_URL", max_connections = 3, allow_store_server = true, transactions = "manual" }
    "#;
    let config = parse_valid(&format!("sqs.connections.us.profile = 'us'\n{}", orders(grants)));

    let database = DatabaseConfig {
        url: Secret::Env("LEDGER_URL".into()),
        max_connections: 3,
        allow_store_server: true,
        transactions: TransactionMode::Manual,
        repeats_writes: false,
    };
    assert_eq!(config.handlers["acme/orders"].grants.database, Some(database));
    assert_eq!(
        config.effective_handler("acme/orders").expect("the handler").grants,
        [
            "logging",
            "publish.events (SQS events@us)",
            "publish.mail (Pub/Sub mail)",
            "database (max_connections 3)",
            "database.allow_store_server",
            "database.transactions (manual)"
        ]
    );
    let summary = config.effective_subscriptions()[0].to_string();
    let expected = "; publishes to SQS events@us, Pub/Sub mail; uses a database";
    assert!(summary.ends_with(expected), "{summary}");
}

#[test]
fn a_wrong_grant_is_reported_at_its_key() {
    for (grant, key, code) in [
        ("publish.a = {}", "publish.a", Code::Missing),
        ("publish.a = 'events'", "publish.a", Code::WrongType),
        (
            "publish.a = { sqs.queue = 'a', embedded.queue = 'a' }",
            "publish.a.sqs",
            Code::Contradiction,
        ),
        (
            "publish.a.sqs = { queue = 'a', connection = 'b' }",
            "publish.a.sqs.connection",
            Code::UnknownName,
        ),
        ("publish.a.rocketmq.topic = '%DLQ%billing'", "publish.a.rocketmq.topic", Code::WrongValue),
        ("database.max_connections = 3", "database.url", Code::Missing),
        ("database.url = 'postgres://ledger:hunter2@db/x'", "database.url", Code::LiteralSecret),
        ("database = 'postgres://ledger:hunter2@db/x'", "database", Code::WrongType),
    ] {
        assert_eq!(errors(&orders(grant)), at_grant(key, code), "{grant}");
        assert!(!diagnostics(&orders(grant)).render(false).contains("hunter2"));
    }
}

#[test]
fn t_8_manual_transactions_rule_out_deduplicate() {
    let with = |mode: &str| {
        let grant = format!("database = {{ url.env = 'URL', transactions = '{mode}' }}");
        errors(&(orders(&grant) + "deduplicate.key = 'id'"))
    };
    assert_eq!(with("per_call"), []);
    let key = "subscriptions.orders.deduplicate".to_owned();
    assert_eq!(with("manual"), [(key, Code::Contradiction)]);
}

#[test]
fn t_8_manual_transactions_with_publishing_are_a_warning() {
    let publish = "publish.events.sqs.queue = 'events'";
    for (mode, other_grant, is_warning) in
        [("manual", publish, true), ("manual", "", false), ("per_call", publish, false)]
    {
        let grant = format!("database = {{ url.env = 'URL', transactions = '{mode}' }}");
        let found = warnings(&orders(&format!("{grant}\n{other_grant}")));
        let expected = (format!("{GRANTS}.database.transactions"), Code::Grant);
        assert_eq!(found.contains(&expected), is_warning, "{mode} {other_grant}");
    }
}

#[test]
fn a_tcp_grant_to_the_hosts_own_broker_gets_a_warning() {
    let kafka = "kafka.bootstrap_servers = ['k1.example.com:9092', 'k2.example.com:9093']";
    let rabbitmq = "rabbitmq.addresses = ['localhost:5672']";
    for (section, rule, is_warning) in [
        (kafka, "host = 'K1.example.com:9092'", true),
        (kafka, "host = '*.example.com:9093'", true),
        (kafka, "host = '*:9092'", true),
        (kafka, "host = 'k1.example.com:9093'", false),
        (kafka, "host = 'other.example.com:9092'", false),
        (rabbitmq, "host = '127.0.0.1:5672', private = true", true),
        (rabbitmq, "host = '[::1]:5672', private = true", true),
        (rabbitmq, "host = '*:5672'", false),
        (ROCKETMQ, "host = 'mq:9876', private = true", true),
    ] {
        let found = warnings(&format!("{section}\n{}", orders(&format!("tcp = [{{ {rule} }}]"))));
        let expected = (format!("{GRANTS}.tcp"), Code::Grant);
        assert_eq!(found.contains(&expected), is_warning, "{section} {rule}");
    }
}

#[test]
fn a_broker_that_only_a_grant_uses_needs_its_section() {
    let error = single_error(&orders("publish.events.rocketmq.topic = 'events'"));
    assert_eq!(error.key, "rocketmq.name_servers");
}

#[test]
fn f_5_a_loop_is_reported_at_the_grant_that_begins_it() {
    let to_itself = orders("publish.again.sqs.queue = 'arn:aws:sqs:eu-west-1:123456789012:orders'");
    assert_eq!(errors(&to_itself), at_grant("publish.again", LOOP));

    // The subscriptions `repair` and `review` also read from `orders`' outputs, but publish
    // nothing. So the error must not blame the keys that lead to them.
    let pipeline = |last_grant| {
        [
            orders("publish.audit.sqs.queue = 'audit'\npublish.events.pubsub.topic = 'events'"),
            stage("repair", "sqs.queue = 'orders-dead'", ""),
            stage("review", "sqs.queue = 'audit'", ""),
            stage("shipping", "pubsub = { subscription = 'ship', topic = 'events' }", last_grant),
        ]
        .concat()
    };
    assert_eq!(errors(&pipeline("")), []);
    let with_loop = pipeline("publish.back.sqs.queue = 'orders'");
    assert_eq!(errors(&with_loop), at_grant("publish.events", LOOP));
}

#[test]
fn a_handler_cannot_publish_to_a_rejection_destination() {
    let native = "native = { max_receive_count = 5, dead_letter.queue = 'moved' }";
    let other = format!("{}{native}", stage("other", "sqs.queue = 'other'", ""));
    for queue in ["orders-dead", "other-dead", "moved"] {
        let text = orders(&format!("publish.events.sqs.queue = '{queue}'")) + &other;
        assert_eq!(errors(&text), at_grant("publish.events", Code::Shared), "{queue}");
    }
}

#[test]
fn hosts_that_share_a_source_cannot_publish_to_an_embedded_queue() {
    let text = orders("publish.events.embedded.queue = 'events'");
    assert_eq!(errors(&text), []);
    let shared = format!("host.store.env = 'STORE'\n{text}");
    assert_eq!(errors(&shared), at_grant("publish.events", Code::Embedded));
}

#[test]
fn a_rocketmq_topic_has_the_same_kind_in_a_grant_and_a_source() {
    let pipeline = |kind| {
        let grant = format!("publish.events.rocketmq = {{ topic = 'events', kind = '{kind}' }}");
        let source = "rocketmq = { topic = 'events', group = 'shipping', kind = 'fifo' }";
        [ROCKETMQ, &orders(&grant), &stage("shipping", source, "")].concat()
    };
    assert_eq!(errors(&pipeline("fifo")), []);
    let expected = at_grant("publish.events.rocketmq.kind", Code::Contradiction);
    assert_eq!(errors(&pipeline("normal")), expected);
}

#[test]
fn two_handlers_with_the_same_database_url_get_a_warning() {
    let with = |url| {
        let other = format!("[tenants.acme.handlers.other]\ngrants.database.url.env = '{url}'\n");
        warnings(&(orders("database.url.env = 'URL'") + &other))
    };
    assert_eq!(with("OTHER_URL"), []);
    let key = "tenants.acme.handlers.other.grants.database.url".to_owned();
    assert_eq!(with("URL"), [(key, Code::Shared)]);
}

#[test]
fn a_changed_grant_restarts_only_the_subscriptions_of_its_handler() {
    let config = |profile: &str, queue: &str, url: &str| {
        let grants = format!(
            "publish.events.sqs = {{ connection = 'us', queue = '{queue}' }}\ndatabase.url.env = '{url}'"
        );
        let other = stage("other", "sqs.queue = 'other'", "");
        parse_valid(&format!(
            "sqs.connections.us.profile = '{profile}'\n{}{other}",
            orders(&grants)
        ))
    };

    let old = config("a", "a", "A");
    for new in [config("b", "a", "A"), config("a", "b", "A"), config("a", "a", "B")] {
        assert_eq!(Config::changes(&old, &new).subscriptions.restarted, ["orders"]);
    }
}

#[test]
fn check_reports_a_database_url_that_cannot_work() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("pumphouse.toml");
    fs::write(&path, orders("database.url.file = 'url'")).expect("a file");
    let findings = |check_url: Option<CheckDatabaseUrl>| {
        let result = pumphouse_config::check(&path, &brokers(), check_url, |_| Ok([].into()));
        let all = result.map_or_else(|findings| findings, |loaded| loaded.warnings);
        assert!(all.iter().all(|it| it.key == format!("{GRANTS}.database.url")), "{all}");
        all.iter().map(|it| (it.severity, it.code)).collect::<Vec<_>>()
    };

    assert_eq!(findings(None), [(Severity::Error, Code::Unsupported)]);
    assert_eq!(findings(Some(|_| Ok(()))), [(Severity::Warning, Code::Unreadable)]);

    fs::write(directory.path().join("url"), "text").expect("a file");
    assert_eq!(findings(Some(|_| Ok(()))), []);
    assert_eq!(findings(Some(|_| Err("invalid"))), [(Severity::Error, Code::WrongValue)]);
}
