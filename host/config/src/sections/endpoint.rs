//! `source`, `dead_letter`, `invalid_message` and `grants.publish`: where messages come from and
//! where they go.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectionConfig, Endpoint, SinkConfig, SourceConfig,
};
use pumphouse_reader::{Code, Problem, Table};

use super::connection::{BrokerSection, check_tables};

pub(super) fn read_source(
    subscription: &Table<'_>,
    sections: &[BrokerSection<'_>],
) -> Option<SourceConfig> {
    let syntax = || describe_syntax(sections, |info| info.source_keys);
    if subscription.exists() && !subscription.has("source") {
        let problem = Problem::new(Code::Missing, "`source` is missing");
        subscription.error("source", problem.with_allowed(syntax()));
    }

    read_key(subscription, "source", sections, syntax, |broker, keys, connection| {
        broker.read_source(keys, connection)
    })
}

pub(super) fn read_sink(
    subscription: &Table<'_>,
    key: &'static str,
    source: Option<&SourceConfig>,
    sections: &[BrokerSection<'_>],
) -> Option<SinkConfig> {
    let syntax = || describe_syntax(sections, |info| info.sink_keys);
    read_key(subscription, key, sections, syntax, |broker, keys, connection| {
        broker.read_sink(keys, connection, source)
    })
}

pub(super) fn read_publish_grants(
    grants: &Table<'_>,
    sections: &[BrokerSection<'_>],
) -> BTreeMap<String, Endpoint> {
    let mut destinations = BTreeMap::new();
    grants.named_tables("publish", |name, table| {
        let syntax = || describe_syntax(sections, |info| info.sink_keys);
        if let Some(problem) = missing_broker(table, syntax) {
            table.table_error(problem);
        }

        let destination = read_one_broker(table, name, sections, |broker, keys, connection| {
            broker.read_publish_grant(keys, connection)
        });
        destinations.extend(destination.map(|destination| (name.to_owned(), destination)));
    });
    destinations
}

fn read_key<T>(
    subscription: &Table<'_>,
    key: &'static str,
    sections: &[BrokerSection<'_>],
    syntax: impl Fn() -> String,
    read: impl Fn(&dyn Broker, &Table<'_>, &Arc<ConnectionConfig>) -> Option<T>,
) -> Option<T> {
    let table = subscription.table(key);
    if let Some(problem) = missing_broker(&table, syntax) {
        subscription.key_error(key, problem);
    }
    read_one_broker(&table, key, sections, read)
}

fn missing_broker(table: &Table<'_>, syntax: impl Fn() -> String) -> Option<Problem> {
    let is_empty = table.exists() && table.keys().next().is_none();
    is_empty.then(|| Problem::new(Code::Missing, "the broker is missing").with_allowed(syntax()))
}

/// Reads a table that must name exactly one broker. `None` if it's missing or wrong.
fn read_one_broker<T>(
    table: &Table<'_>,
    key: &str,
    sections: &[BrokerSection<'_>],
    read: impl Fn(&dyn Broker, &Table<'_>, &Arc<ConnectionConfig>) -> Option<T>,
) -> Option<T> {
    let mut results = Vec::new();
    for section in sections {
        let keys = table.table(section.key);
        let connection = section.select(&keys);
        // If the key `connection` has a wrong value, such as an unknown name, read the table anyway
        // with the default connection. That reports the mistakes in its other keys too.
        let result = read(section.broker, &keys, connection.unwrap_or(&section.default));
        if keys.exists() {
            results.push(connection.and(result));
        }
        if keys.exists() && results.len() > 1 {
            let message = format!("`{key}` names more than one broker; keep only one");
            table.key_error(section.key, Problem::new(Code::Contradiction, message));
        }
    }
    check_tables(table, sections);

    if results.len() == 1 { results.pop()? } else { None }
}

/// Lists the shortest form for each broker, such as `{ embedded.queue = "NAME" }`.
fn describe_syntax(
    sections: &[BrokerSection<'_>],
    required_keys: fn(&BrokerInfo) -> &'static [&'static str],
) -> String {
    let describe = |section: &BrokerSection<'_>| {
        let keys = required_keys(&section.default.broker).iter();
        let keys: Vec<_> = keys.map(|key| format!("{}.{key} = \"NAME\"", section.key)).collect();
        format!("`{{ {} }}`", keys.join(", "))
    };

    let mut forms: Vec<_> = sections.iter().map(describe).collect();
    let last = forms.pop().unwrap_or_default();
    if forms.is_empty() { last } else { format!("{} or {last}", forms.join(", ")) }
}
