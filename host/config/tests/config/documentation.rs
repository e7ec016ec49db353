//! Checks that `docs/reference/configuration.md` lists every key with its allowed values and its
//! default.

use crate::common::parse_valid;
use crate::keys::{ANY_NAME, KEYS, assert_one_row_for_each_key, assignment, read_rows};

#[test]
fn the_reference_has_one_row_for_each_key() {
    assert_one_row_for_each_key(&[]);
}

#[test]
fn setting_a_key_to_its_documented_default_changes_nothing() {
    let rows = read_rows(&[]);
    for path in KEYS.iter().map(|key| key.path.clone()) {
        let for_any_broker = format!("{ANY_NAME}.{}", path.split_once('.').unwrap_or_default().1);
        let Some(row) = rows.iter().find(|row| row.path == path || row.path == for_any_broker)
        else {
            continue;
        };
        let value = row.default.trim_matches('`');
        // Skip the defaults that the page describes in words instead of TOML.
        if toml_span::parse(&assignment("key", value)).is_err() {
            continue;
        }
        let (implicit, line) = match path.split_once("[0].") {
            Some((list, key)) => (
                format!("{}[[{list}]]\nhost = \"example.com:443\"\n", minimal_config(&path)),
                assignment(key, value),
            ),
            None => (minimal_config(&path), assignment(&path, value)),
        };
        let explicit = match path.as_str() {
            // Setting any key of `deduplicate` switches deduplication on. So `implicit` has an
            // empty `deduplicate` table, and the key replaces that table here.
            path if path.contains(".deduplicate.") => implicit.replace(DEDUPLICATE, &line),
            _ => format!("{implicit}{line}"),
        };
        assert_eq!(parse_valid(&explicit), parse_valid(&implicit), "{path}");
    }
}

const GRANTS: &str = "tenants.NAME.handlers.NAME.grants";
const DEDUPLICATE: &str = "subscriptions.NAME.deduplicate = {}\n";

/// A valid configuration in which this key has an effect.
fn minimal_config(path: &str) -> String {
    let source_keys: &[&str] = match path {
        _ if path.contains("sqs.") => &["sqs.queue"],
        _ if path.contains("pubsub.") => &["pubsub.subscription"],
        _ if path.contains("rocketmq.") => &["rocketmq.topic", "rocketmq.group"],
        _ if path.contains("rabbitmq.") => &["rabbitmq.queue"],
        _ if path.contains("kafka.") => &["kafka.topic", "kafka.group"],
        _ if path.contains("pgmq.") => &["pgmq.queue"],
        _ => &["embedded.queue"],
    };
    let mut text = format!(
        "tenants.NAME.handlers.NAME.component = \"orders.wasm\"\n\
         subscriptions.NAME.handler = \"NAME/NAME\"\n{DEDUPLICATE}"
    );
    if path.contains("rocketmq.") {
        text += "rocketmq.name_servers = [\"mq:9876\"]\n";
    }
    if path.contains("rabbitmq.") {
        text += "rabbitmq.addresses = [\"mq:5672\"]\n";
    }
    if path.contains("kafka.") {
        text += "kafka.bootstrap_servers = [\"kafka:9092\"]\n";
        text += "subscriptions.NAME.source.kafka.start = \"earliest\"\n";
    }
    if path.contains("pgmq.") {
        text += "pgmq.url.env = \"URL\"\n";
    }
    if path.starts_with("plans.") {
        text += "plans.NAME.limits.weight = 1\n";
    }
    if path.contains(".batch.") {
        text += "subscriptions.NAME.batch.size = 10\n";
    }
    if path.contains(".database.") {
        text += &format!("{GRANTS}.database.url.env = \"URL\"\n");
    }
    if path.contains(".publish.NAME.rocketmq.") {
        text += &format!("{GRANTS}.publish.NAME.rocketmq.topic = \"events\"\n");
    }
    for key in source_keys {
        text += &format!("subscriptions.NAME.source.{key} = \"orders\"\n");
    }
    text
}
