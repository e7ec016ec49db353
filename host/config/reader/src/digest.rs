//! A digest of TOML values that doesn't depend on how they are written.

use sha2::{Digest, Sha256};
use toml_span::Value;
use toml_span::value::{Table, ValueInner};

/// The SHA-256 digest of the table without `omitted_key`, in hexadecimal. Hosts of different
/// versions compare digests, so the algorithm must never change.
pub(crate) fn of_table(table: &Table<'_>, omitted_key: &str) -> String {
    let mut hasher = Sha256::new();
    add_table(&mut hasher, table, Some(omitted_key));
    hex::encode(hasher.finalize())
}

/// The order of the keys in the file doesn't affect the digest, because the parser sorts them.
fn add_table(hasher: &mut Sha256, table: &Table<'_>, omitted_key: Option<&str>) {
    hasher.update("{");
    for (key, value) in table.iter().filter(|(key, _)| Some(&*key.name) != omitted_key) {
        add_text(hasher, &key.name);
        add_value(hasher, value);
    }
    hasher.update("}");
}

fn add_value(hasher: &mut Sha256, value: &Value<'_>) {
    match value.as_ref() {
        ValueInner::String(text) => add_text(hasher, text),
        ValueInner::Integer(number) => hasher.update(format!("={number};")),
        ValueInner::Float(number) => hasher.update(format!("={number};")),
        ValueInner::Boolean(is_true) => hasher.update(format!("={is_true};")),
        ValueInner::Table(table) => add_table(hasher, table, None),
        ValueInner::Array(values) => {
            hasher.update("[");
            values.iter().for_each(|value| add_value(hasher, value));
            hasher.update("]");
        }
    }
}

/// Adds the text with its length in front, so that `"ab", "c"` and `"a", "bc"` hash differently.
fn add_text(hasher: &mut Sha256, text: &str) {
    hasher.update(format!("{}:{text}", text.len()));
}
