//! The last log lines of each handler, from all hosts.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;

/// The store keeps this many lines of a handler.
pub const MAX_LINES: usize = 1_000;

/// A line in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLine {
    /// The lines of a handler have consecutive numbers, starting with 1. A line never becomes
    /// readable before those with lower numbers, so a reader can use the number as a cursor.
    pub number: u64,
    /// The line as a host has encoded it, without zero bytes.
    pub text: String,
}

/// Remembers the last [`MAX_LINES`] lines of each handler.
pub trait Logs: Send + Sync {
    /// Adds lines, by the handler's full name. If a handler then has too many, its oldest are
    /// deleted.
    fn append(&self, lines: BTreeMap<String, Vec<String>>) -> StoreResult<'_, ()>;

    /// The lines of a handler with a number above `after`, oldest first. If `after` is higher than
    /// the last line's number, for example because a backup was restored, returns all lines.
    fn read(&self, handler: String, after: u64) -> StoreResult<'_, Vec<StoredLine>>;

    /// Deletes the lines of all handlers of a tenant. Returns whether there were any.
    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool>;
}
