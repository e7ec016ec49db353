//! Types and rules that the SQLite and PostgreSQL implementations of the [`Index`](super::Index) of
//! dead letters have in common.
//!
//! An entry usually has a copy of the message. A copy gets there in one of two ways. A host
//! *records* a message when it rejects it. Or a job reads the message from its destination.
//!
//! To divide the index's space fairly, each copy counts towards a share. Each tenant has two
//! shares: one for recorded messages, and one for the messages that jobs add.

use pumphouse_contract::{Message, Timestamp};

use super::{DeadLetter, Entry, EntryState, Filter};

/// The limit for all messages that hosts record when they reject them, even on a large disk. The
/// messages that jobs add don't count towards it.
pub const MAX_RECORDED_BYTES: i64 = 1 << 30;

/// How much of each body a list shows.
pub const BODY_START_BYTES: usize = 120;

/// The most entries that a search reads at a time.
pub const MAX_PAGE_MESSAGES: usize = 2_000;
/// The [`stored_size`] at which a search's page ends.
pub const MAX_PAGE_BYTES: i64 = 8 << 20;

/// The space that a message needs in addition to its fields: its entry, padding, and a partly used
/// page of the database.
const OVERHEAD_BYTES: usize = 3 << 10;

/// The shares for the messages that jobs add are named `/jobs` and `/jobs/TENANT`. No tenant's name
/// begins like this.
const JOB_SHARE_PREFIX: &str = "/jobs";

/// Selects dead letters in the index. By default, it selects those that wait in their destinations.
/// With `filter.missing`, it selects the missing ones instead.
#[derive(Debug, Clone)]
pub struct Query {
    /// The conditions. The index ignores `search`.
    pub filter: Filter,
    /// The destinations in the configuration. The dead letters of any other destination count as
    /// missing, so that an operator can still export or erase the index's copies.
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
    /// `None` if the index had no room for the message, or has deleted it after a redrive or
    /// discard.
    pub message: Option<Message>,
    /// Whether the host that rejected the message recorded it, so that its metadata can't be
    /// forged. False if a job read it from the destination.
    pub is_own: bool,
    /// If a job has read the message from a destination that only one tenant uses, that tenant.
    /// Erasing the tenant then erases this dead letter, even if it names no handler.
    pub job_tenant: Option<String>,
}

impl StoredLetter {
    /// The name of the share that its message counts towards.
    #[must_use]
    pub fn share(&self) -> String {
        if self.is_own {
            self.entry.tenant().to_owned()
        } else {
            job_share(self.job_tenant.as_deref())
        }
    }
}

impl From<DeadLetter> for StoredLetter {
    fn from(DeadLetter { entry, message, is_own }: DeadLetter) -> Self {
        Self { entry, message: Some(message), is_own, job_tenant: None }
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

/// The name of the share for the messages that jobs read from a tenant's destinations. Pass `None`
/// for a destination that several tenants use. Those all have one share, because a message's
/// metadata doesn't prove which tenant it belongs to.
///
/// The share for the messages that hosts record is simply named after the tenant.
#[must_use]
pub fn job_share(tenant: Option<&str>) -> String {
    match tenant {
        Some(tenant) => format!("{JOB_SHARE_PREFIX}/{tenant}"),
        None => JOB_SHARE_PREFIX.to_owned(),
    }
}

/// The tenant that [`job_share`] got for this name, if any.
#[must_use]
pub fn tenant_of_job_share(share: &str) -> Option<&str> {
    share.strip_prefix(JOB_SHARE_PREFIX)?.strip_prefix('/')
}

/// Whether this name comes from [`job_share`].
#[must_use]
pub fn is_job_share(share: &str) -> bool {
    share.starts_with(JOB_SHARE_PREFIX)
}

/// How many more bytes a tenant may use, if it uses `own` and all tenants together use `all`.
///
/// A tenant must stop once it uses as many bytes as are still free. With a limit of 100 MB, the
/// first tenant can fill 50 MB, a second one 25 MB, and so on. So some room always remains for a
/// tenant that has used less.
#[must_use]
pub fn room_in_share(limit: i64, own: i64, all: i64) -> i64 {
    limit - all - own
}
