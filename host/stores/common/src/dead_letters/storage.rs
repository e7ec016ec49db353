//! What all implementations of the [`Index`](super::Index) share.

use pumphouse_contract::{Message, Timestamp};

use super::{DeadLetter, Entry, EntryState, Filter};

/// Limits the messages that hosts record when they reject them, even on a large disk. Jobs can add
/// more.
pub const MAX_RECORDED_BYTES: i64 = 1 << 30;

/// What a message needs in addition to its fields: its entry, padding and a partly used
/// page.
const OVERHEAD_BYTES: usize = 3 << 10;

/// No tenant's name begins like this.
const JOB_SHARE_PREFIX: &str = "/jobs";

/// Selects waiting or missing dead letters in the index.
#[derive(Debug, Clone)]
pub struct Query {
    /// The conditions.
    pub filter: Filter,
    /// The destinations in the configuration. The dead letters of all others count as missing, so
    /// that an operator can still save and erase their copies.
    pub configured: Vec<String>,
}

/// The entries of one destination that have the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryCount {
    /// The broker, and the queue or topic.
    pub destination: String,
    /// Never [`EntryState::Removed`].
    pub state: EntryState,
    /// The number of entries.
    pub count: u64,
    /// The time of the first rejection.
    pub oldest: Timestamp,
}

/// Everything that an index has of one dead letter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLetter {
    /// Its description and its state.
    pub entry: Entry,
    /// `None` if the index had no room for it, or doesn't need it any more.
    pub message: Option<Message>,
    /// Like [`DeadLetter::is_own`].
    pub is_own: bool,
}

impl From<DeadLetter> for StoredLetter {
    fn from(DeadLetter { entry, message, is_own }: DeadLetter) -> Self {
        Self { entry, message: Some(message), is_own }
    }
}

impl Entry {
    /// The tenant of its handler. Empty if it names no handler.
    #[must_use]
    pub fn tenant(&self) -> &str {
        self.handler.as_deref().and_then(|handler| handler.split('/').next()).unwrap_or_default()
    }
}

impl EntryState {
    /// The state that the index stores as this number.
    #[must_use]
    pub fn from_number(number: i16) -> Self {
        match number {
            0 => Self::Waiting,
            1 => Self::Resolved,
            2 => Self::Removed,
            _ => Self::Missing,
        }
    }
}

/// How many bytes of a share a message uses.
#[must_use]
pub fn stored_size(message: &Message) -> i64 {
    (OVERHEAD_BYTES + message.footprint()).try_into().unwrap_or(i64::MAX)
}

/// The share of the messages that jobs read from a tenant's destinations. `None` stands for all
/// destinations that several tenants use, because metadata doesn't prove a tenant.
///
/// The share of a tenant's rejections is separate, and has the tenant's name.
#[must_use]
pub fn job_share(tenant: Option<&str>) -> String {
    match tenant {
        Some(tenant) => format!("{JOB_SHARE_PREFIX}/{tenant}"),
        None => JOB_SHARE_PREFIX.to_owned(),
    }
}

/// Whether this name comes from [`job_share`].
#[must_use]
pub fn is_job_share(share: &str) -> bool {
    share.starts_with(JOB_SHARE_PREFIX)
}

/// How many more bytes a tenant may use, if it uses `own` and all tenants together use `all`.
///
/// A tenant may use as much as it leaves free. So one tenant gets half of the limit, and some room
/// always remains for a tenant that has used less.
#[must_use]
pub fn room_in_share(limit: i64, own: i64, all: i64) -> i64 {
    limit - all - own
}
