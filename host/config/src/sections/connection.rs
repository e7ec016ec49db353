//! Reads the brokers' sections. `KEY` stands for a kind of broker, such as `sqs`. `[KEY]` is its
//! default connection, and each `[KEY.connections.NAME]` is a named one.

use std::sync::Arc;

use pumphouse_broker_common::{Broker, Brokers, ConnectionConfig, EMBEDDED, Provision};
use pumphouse_reader::parser::{one_of, string};
use pumphouse_reader::{Code, Problem, Table, list_names, nearest};

const CONNECTIONS: &str = "connections";

/// A kind of broker with the connections that the file defines for it.
pub(super) struct BrokerSection<'a> {
    pub(super) broker: &'a dyn Broker,
    pub(super) key: &'static str,
    /// The default connection, `[KEY]`. It has default values if the file has no such section.
    pub(super) default: Arc<ConnectionConfig>,
    /// Whether the file has `[KEY]`, and not only tables within it.
    pub(super) has_default_section: bool,
    pub(super) named: Vec<Arc<ConnectionConfig>>,
}

impl<'a> BrokerSection<'a> {
    pub(super) fn read_all(root: &Table<'_>, brokers: &'a Brokers) -> Vec<Self> {
        let sections: Vec<_> = brokers.iter().map(|it| Self::read(root, it.as_ref())).collect();
        check_tables(root, &sections);
        sections
    }

    fn read(root: &Table<'_>, broker: &'a dyn Broker) -> Self {
        let key = broker.info().key;
        let section = root.table(key);
        section.allow_only(CONNECTIONS);
        let default = read_connection(&section, broker, None);

        let mut named = Vec::new();
        if key != EMBEDDED {
            section.named_tables(CONNECTIONS, |name, table| {
                named.push(read_connection(table, broker, Some(name)));
            });
        }

        let has_default_section = section.exists() && !section.keys().eq([CONNECTIONS]);
        Self { broker, key, default, has_default_section, named }
    }

    /// The connection that a source or destination selects with its key `connection`, or else the
    /// default connection. `None` if the key's value is wrong.
    pub(super) fn select(&self, keys: &Table<'_>) -> Option<&Arc<ConnectionConfig>> {
        if self.key == EMBEDDED {
            return Some(&self.default);
        }
        let name = keys.optional("connection", string("connection name", |it| Ok(it.to_owned())));
        if !keys.has("connection") {
            return Some(&self.default);
        }

        let name = name?;
        let found = self.named.iter().find(|connection| connection.name.as_ref() == Some(&name));
        if found.is_none() {
            keys.error("connection", self.describe_unknown(&name));
        }
        found
    }

    fn describe_unknown(&self, name: &str) -> Problem {
        let names = || self.named.iter().filter_map(|connection| connection.name.as_deref());
        let allowed = if self.named.is_empty() {
            format!("a connection that is defined in `[{}.{CONNECTIONS}.NAME]`", self.key)
        } else {
            list_names(names())
        };

        Problem::new(Code::UnknownName, format!("`{}` has no connection {name:?}", self.key))
            .with_nearest(nearest(name, names()))
            .with_allowed(allowed)
    }
}

fn read_connection(
    table: &Table<'_>,
    broker: &dyn Broker,
    name: Option<&str>,
) -> Arc<ConnectionConfig> {
    use Provision::{Assume, Create, Validate};

    let (info, section) = (broker.info(), broker.read_section(table));
    let provision = if info.key == EMBEDDED {
        Create
    } else {
        let choices = one_of([("create", Create), ("validate", Validate), ("assume", Assume)]);
        table.optional("provision", choices).unwrap_or_default()
    };
    Arc::new(ConnectionConfig { broker: info, name: name.map(str::to_owned), provision, section })
}

/// Improves the errors for unknown keys. `parent` is a table whose keys can name brokers, such as
/// `source`. An unknown key there may be a broker that this build lacks, so its error lists the
/// brokers of this build. An unknown key inside a broker's table may belong to other brokers, so
/// its error names those. Call this after all brokers have read their tables.
pub(super) fn check_tables(parent: &Table<'_>, sections: &[BrokerSection<'_>]) {
    let names = || sections.iter().map(|broker| broker.key);
    parent.set_unknown_key_hint(format!("the brokers of this build are {}", list_names(names())));

    for name in names() {
        let table = parent.table(name);
        for key in table.keys().filter(|key| !table.is_known(key)) {
            let owners = list_names(names().filter(|other| parent.table(other).is_known(key)));
            if !owners.is_empty() {
                let message = format!("`{name}` has no key `{key}`; it belongs to {owners}");
                table.reject_key(key, Problem::new(Code::UnknownKey, message));
            }
        }
    }
}
