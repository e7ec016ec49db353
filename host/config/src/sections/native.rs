//! Reads a subscription's `native` table, which describes the broker's own dead-letter policy
//! (C-15). Each broker has different keys there, named as in the broker's own API.

use pumphouse_broker_common::{NativeKeys, SourceConfig};
use pumphouse_reader::{Code, Problem, Table};

use super::connection::BrokerSection;

/// Adds the policy to the source.
pub(super) fn read(
    table: &Table<'_>,
    mut source: Option<&mut SourceConfig>,
    sections: &[BrokerSection<'_>],
) {
    // Every broker reads the table, so that its keys count as known. Only the source's own broker
    // gets the source, and can add the policy to it.
    let own = source.as_ref().map(|source| *source.endpoint.broker());
    for section in sections {
        let is_own = table.exists() && own.is_some_and(|own| own.key == section.key);
        section.broker.read_native(table, if is_own { source.as_deref_mut() } else { None });
    }

    if let Some(keys) = own.and_then(|own| own.native_keys)
        && table.exists()
    {
        check_keys(table, keys, sections);
    }
}

/// Requires the key for the broker's delivery limit, and reports the keys that only other brokers
/// have.
fn check_keys(table: &Table<'_>, own: NativeKeys, sections: &[BrokerSection<'_>]) {
    let mut has_limit = false;
    for section in sections {
        let info = &section.default.broker;
        let Some(other) = info.native_keys else { continue };

        has_limit |= table.has(other.limit);
        reject_foreign_key(table, own.limit, other.limit);
        reject_foreign_key(&table.table("dead_letter"), own.dead_letter, other.dead_letter);
        for key in other.others.iter().filter(|key| table.has(key) && !own.others.contains(key)) {
            let message = format!("`{key}` is only for {}", info.name);
            table.key_error(key, Problem::new(Code::UnknownKey, message));
        }
    }

    if !has_limit {
        let message = format!("`{}` is missing; set it to the broker's own limit", own.limit);
        table.error(own.limit, Problem::new(Code::Missing, message));
    }
}

/// Reports `foreign_key` if it's another broker's name for `key`.
fn reject_foreign_key(table: &Table<'_>, key: &str, foreign_key: &str) {
    if key != foreign_key && table.has(foreign_key) {
        let message = format!("`{foreign_key}` is for another broker; this source needs `{key}`");
        let problem = Problem::new(Code::UnknownKey, message).with_nearest(Some(key));
        table.key_error(foreign_key, problem);
    }
}
