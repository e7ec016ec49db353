//! Finds all keys by asking the parser: its errors list the keys of a table and the allowed values
//! of a key. Compares those keys with the tables in the reference.

use std::fmt::Display;
use std::sync::LazyLock;

use pumphouse_config::Code;

use crate::common::diagnostics;

/// Stands for a name that the user chooses.
pub(crate) const ANY_NAME: &str = "NAME";

pub(crate) struct Key {
    /// The path as in errors, such as `tenants.NAME.handlers.NAME.grants.http[0].host`.
    pub(crate) path: String,
    pub(crate) allowed: String,
}

pub(crate) static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let errors = diagnostics("unknown = 1");
    let sections = errors.iter().find_map(|error| error.allowed.as_deref()).expect("the sections");
    split_names(sections).flat_map(find_keys).collect()
});

/// Finds the keys at and below `path`. Gives `path` a float as its value, which no key accepts. The
/// error then says whether `path` is a table, and which keys or values it allows.
fn find_keys(path: &str) -> Vec<Key> {
    let errors = diagnostics(&assignment(path, 1.5));
    let error = errors.iter().find(|error| error.key == path && error.code == Code::WrongType);
    let error = error.unwrap_or_else(|| panic!("{path} accepts a float: {errors}"));
    let allowed = error.allowed.clone().unwrap_or_default();
    match error.message.split(',').next() {
        Some("expected a table") => {
            split_names(&allowed).flat_map(|key| find_keys(&format!("{path}.{key}"))).collect()
        }
        Some("expected named entries") => find_keys(&format!("{path}.{ANY_NAME}")),
        Some("expected a list of tables") => find_keys(&format!("{path}[0]")),
        _ => vec![Key { path: path.to_owned(), allowed }],
    }
}

fn split_names(list: &str) -> impl Iterator<Item = &str> {
    list.split_terminator(", ").map(|name| name.trim_matches('`'))
}

/// A line of TOML that sets a key.
pub(crate) fn assignment(path: &str, value: impl Display) -> String {
    match path.split_once("[0]") {
        Some((list, "")) => format!("{list} = [{value}]\n"),
        Some((list, key)) => format!("{list} = [{{ {} = {value} }}]\n", &key[1..]),
        None => format!("{path} = {value}\n"),
    }
}

const REFERENCE: &str = include_str!("../../../../docs/reference/configuration.md");
/// The syntax of a secret in errors. The reference explains it once, and its tables say "secret".
const SECRET: &str = r#"`{ env = "NAME" }` or `{ file = "PATH" }`"#;

pub(crate) struct Row {
    pub(crate) path: String,
    allowed: &'static str,
    pub(crate) default: &'static str,
}

/// Reads the tables of keys in the reference, and in the pages of brokers that list their own keys.
pub(crate) fn read_rows(broker_pages: &[&'static str]) -> Vec<Row> {
    let mut section = "";
    let mut rows = Vec::new();
    for line in [REFERENCE].iter().chain(broker_pages).flat_map(|page| page.lines()) {
        // Only a subheading that names a TOML table starts a new section.
        if let Some(heading) = line.strip_prefix("## ").or_else(|| line.strip_prefix("### `")) {
            section = heading.trim_matches(['`', '[', ']']);
        } else if let Some(row) = line.strip_prefix("| `") {
            let cells: Vec<&str> = row.split(" | ").collect();
            let names = section.split('.').chain(cells[0].trim_matches('`').split('.'));
            let names = names.map(|name| if name.starts_with('<') { ANY_NAME } else { name });
            let path = names.collect::<Vec<_>>().join(".").replace("[]", "[0]");
            rows.push(Row { path, allowed: cells[1], default: cells[2] });
        }
    }
    rows
}

/// The path of the row in the reference that describes a key. Some keys share a row: plans
/// have the keys of tenants, named connections have the keys of their broker's section, all
/// destinations share one table, and `connection`, `provision` and `tls` are the same for all
/// brokers.
pub(crate) fn row_path(key: &str) -> String {
    match *key.split('.').collect::<Vec<_>>() {
        ["plans", _, "limits", "backlog", _] => key.to_owned(),
        ["plans", ..] => row_path(&key.replacen("plans", "tenants", 1)),
        ["subscriptions", name, "source", _, "connection"] => {
            format!("subscriptions.{name}.source.{ANY_NAME}.connection")
        }
        ["subscriptions", _, "dead_letter" | "invalid_message", broker, last]
        | ["tenants", .., "publish", _, broker, last] => match last {
            "connection" => format!("Destinations.{ANY_NAME}.connection"),
            // Only the destinations in `grants.publish` have this key, so it has a separate row.
            "kind" => key.to_owned(),
            _ => format!("Destinations.{broker}.{last}"),
        },
        [_, "provision"] | [_, "connections", _, "provision"] => format!("{ANY_NAME}.provision"),
        [_, "tls", last] | [_, "connections", _, "tls", last] => format!("{ANY_NAME}.tls.{last}"),
        _ => key.replace(&format!(".connections.{ANY_NAME}"), ""),
    }
}

pub(crate) fn assert_one_row_for_each_key(broker_pages: &[&'static str]) {
    let rows = read_rows(broker_pages);
    for key in KEYS.iter() {
        let path = row_path(&key.path);
        let allowed: Vec<_> =
            rows.iter().filter(|row| row.path == path).map(|row| row.allowed).collect();
        assert_eq!(
            allowed,
            [key.allowed.replace(SECRET, "secret")],
            "the reference needs one row for `{path}`, with the right column \"value\""
        );
    }
}
