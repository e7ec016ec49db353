//! Dead letters, and the jobs with which operators scan, redrive or discard them.
//!
//! A dead letter stays in its destination until it's redriven or discarded. The store also keeps an
//! [`Index`], so that hosts can list dead letters without asking a broker. An [`Entry`] is the
//! index's record of one. The index also keeps a copy of the message, if there is room: each tenant
//! has a *share* of the space, so that no tenant can fill the index.
//!
//! The types that derive `ToSchema` are part of the admin API.

mod entry;
mod group;
mod job;
mod search;
mod shared_jobs;
mod storage;

use std::collections::BTreeMap;
use std::time::Duration;

pub use entry::{DeadLetter, Entry, EntryState, Filter, MAX_IDS_PER_JOB, Owner, RedriveFailure};
pub use group::{Group, MAX_GROUPS, cause_in, common_cause};
pub use job::{
    DeadLetterReport, JobRequest, JobStatus, Operation, OperationKind, Redrive, Via, tenant_of_job,
};
use pumphouse_contract::Message;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{KeyLock, StoreResult};
pub use search::Search;
use serde::{Deserialize, Serialize};
pub use shared_jobs::{JobSignals, Jobs, SavedJob};
pub use storage::{
    BODY_START_BYTES, EntryCount, MAX_PAGE_BYTES, MAX_PAGE_MESSAGES, MAX_RECORDED_BYTES, Query,
    StoredLetter, is_job_share, job_share, room_in_share, stored_size, tenant_of_job_share,
};
use utoipa::ToSchema;

/// The error of a job whose lock on a destination has expired, so that another job may have it.
pub const LOCK_LOST: &str = "the job lost its lock, because its host was frozen or couldn't \
    reach the store; repeat the command";

/// How much the [`Index`] has of a dead letter. It leaves parts out if it has no room for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stored {
    /// Not even its entry.
    Nothing,
    /// Only its entry.
    Entry,
    /// Its entry and its message.
    Message,
}

/// The dead letters that the hosts of one store have seen. If the index is lost, a scan of the
/// destinations fills it again.
///
/// A job locks a destination before it reads it, and passes that lock to each method with which it
/// writes. If the lock has expired, the method changes nothing, and fails with [`LOCK_LOST`].
pub trait Index: Send + Sync {
    /// Adds a message that this host has just rejected. Doesn't wait for the disk, but this host's
    /// later requests already see the message. Drops it if the index fails, or if the tenant's
    /// share is full.
    fn record(&self, letter: DeadLetter) -> BoxFuture<'_, ()>;

    /// Adds messages that a job has read from a destination, unless the index already has them or
    /// has no room. They count towards the [`job_share`] of `tenant`. Returns an entry for each of
    /// `letters`, in order, with the state that the index has for it.
    fn add<'a>(
        &'a self,
        lock: &'a KeyLock,
        tenant: Option<&'a str>,
        letters: Vec<DeadLetter>,
    ) -> StoreResult<'a, Vec<Entry>>;

    /// Adds the contents of another index, even if they exceed a share. If this index already has a
    /// dead letter, its state only moves forward: from `Missing` to `Waiting`, and from either to
    /// `Resolved` or `Removed`.
    fn import(&self, letters: Vec<StoredLetter>) -> StoreResult<'_, ()>;

    /// Returns what the index has for each id, in order.
    fn stored(&self, ids: Vec<String>) -> StoreResult<'_, Vec<Stored>>;

    /// Returns the [`stored_size`] for each id, in order. It is zero if the index has no message.
    fn message_sizes(&self, ids: Vec<String>) -> StoreResult<'_, Vec<usize>>;

    /// Returns up to `limit` entries, oldest first, from one destination or from all. The page
    /// starts after the entry with the id `after`. Omits the entries that are
    /// [`EntryState::Removed`].
    fn page(
        &self,
        destination: Option<String>,
        after: Option<String>,
        limit: usize,
    ) -> StoreResult<'_, Vec<Entry>>;

    /// Like [`page`](Self::page), with only the entries that match.
    fn list(
        &self,
        query: Query,
        after: Option<String>,
        limit: usize,
    ) -> StoreResult<'_, Vec<Entry>>;

    /// Like [`list`](Self::list), with the messages that the index has. A page ends after
    /// [`MAX_PAGE_MESSAGES`], or with the message that reaches [`MAX_PAGE_BYTES`].
    fn list_with_messages(
        &self,
        query: Query,
        after: Option<String>,
    ) -> StoreResult<'_, Vec<(Entry, Option<Message>)>>;

    /// Returns the first [`BODY_START_BYTES`] of each body that the index has, by id.
    fn body_starts(&self, ids: Vec<String>) -> StoreResult<'_, BTreeMap<String, Vec<u8>>>;

    /// Groups the entries that match. Returns at most [`MAX_GROUPS`], the largest first.
    fn groups(&self, query: Query) -> StoreResult<'_, Vec<Group>>;

    /// Counts the entries that match, by destination.
    fn count_matches(&self, query: Query) -> StoreResult<'_, BTreeMap<String, u64>>;

    /// Counts the entries by destination and state.
    fn counts(&self) -> StoreResult<'_, Vec<EntryCount>>;

    /// Like [`Self::counts`], but reads only the entries of these destinations.
    fn counts_of(&self, destinations: Vec<String>) -> StoreResult<'_, Vec<EntryCount>>;

    /// Returns a dead letter with its message, unless it was redriven or discarded. `id` is the
    /// dead letter's id, or that of the original message.
    fn get(&self, id: String) -> StoreResult<'_, Option<DeadLetter>> {
        Box::pin(async { Ok(self.get_each(vec![id]).await?.pop().flatten()) })
    }

    /// Like [`Self::get`] for each id, in order.
    fn get_each(&self, ids: Vec<String>) -> StoreResult<'_, Vec<Option<DeadLetter>>>;

    /// Changes the state of dead letters. If the new state is `Resolved` or `Removed`, also deletes
    /// the index's copies of their messages.
    fn set_state<'a>(
        &'a self,
        lock: &'a KeyLock,
        ids: Vec<String>,
        state: EntryState,
    ) -> StoreResult<'a, ()>;

    /// Deletes entries with their messages. If a job receives one again, it is a new dead letter.
    fn forget<'a>(&'a self, lock: &'a KeyLock, ids: Vec<String>) -> StoreResult<'a, ()>;

    /// Deletes the entries that name a handler of this tenant or use its [`job_share`], with their
    /// messages. Returns whether there were any.
    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool>;

    /// Overwrites the traces that deleted messages have left on the host's disk, such as in a
    /// database's log.
    fn erase_deleted(&self) -> StoreResult<'_, ()>;

    /// Records that the handler didn't acknowledge a redriven message.
    fn add_failure<'a>(
        &'a self,
        lock: &'a KeyLock,
        id: String,
        failure: RedriveFailure,
    ) -> StoreResult<'a, ()>;

    /// Records whether a job may have left messages of a destination leased, and returns the
    /// previous value. A job sets this flag before it reads, and clears it once it has released the
    /// messages. So if the flag was already set, messages may stay hidden until an earlier job's
    /// leases end.
    fn set_leased<'a>(
        &'a self,
        lock: &'a KeyLock,
        destination: String,
        is_leased: bool,
    ) -> StoreResult<'a, bool>;

    /// Waits until the recorded messages are stored, for at most a second.
    fn flush(&self) -> BoxFuture<'_, ()>;
}

/// The dead letters of a running host, for the admin API.
pub trait DeadLetters: Send + Sync {
    /// The destinations whose dead letters a tenant may see.
    fn owner(&self, tenant: &str) -> Owner;

    /// Groups the dead letters that match.
    fn summary(&self, filter: Filter) -> StoreResult<'_, Summary>;

    /// Returns at most `limit` dead letters that match, after the one with the id `after`.
    fn list(&self, filter: Filter, after: Option<String>, limit: usize) -> StoreResult<'_, Page>;

    /// Like [`Index::get`].
    fn get(&self, id: String) -> StoreResult<'_, Option<DeadLetter>>;

    /// Like [`Self::get`] for the first of these ids: as many as have `max_bytes` together, and at
    /// least one.
    fn get_first(
        &self,
        ids: Vec<String>,
        max_bytes: usize,
    ) -> StoreResult<'_, Vec<Option<DeadLetter>>>;

    /// Starts a job and returns its id. `None` if too many jobs are running, or the host is
    /// stopping. The job runs until it ends or is cancelled (D-6).
    fn start(&self, request: JobRequest) -> StoreResult<'_, Option<String>>;

    /// Returns the running jobs of all hosts that share the store, without their results. They are
    /// sorted by id.
    fn running_jobs(&self) -> StoreResult<'_, Vec<JobStatus>>;

    /// Waits until a job ends, for at most `wait`. Returns its status without the first `skip`
    /// results, or `None` if the job doesn't exist. Doesn't wait if it has a full page of results.
    fn wait<'a>(
        &'a self,
        job: &'a str,
        skip: usize,
        wait: Duration,
    ) -> StoreResult<'a, Option<JobStatus>>;

    /// Stops a job after the dead letters that it has begun. Returns whether the job exists.
    fn cancel<'a>(&'a self, job: &'a str) -> StoreResult<'a, bool>;
}

/// The dead letters that a host knows, grouped by handler and cause.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Summary {
    /// The number of dead letters that match the filter.
    pub total: u64,
    /// The largest group comes first.
    pub groups: Vec<Group>,
    /// The destinations that may have matching dead letters. Shows whether the host knows all of
    /// them.
    pub destinations: Vec<DestinationCount>,
    /// Whether the tenant also uses a destination that it shares with others. Only the operator
    /// sees the dead letters there.
    #[serde(default)]
    pub has_hidden: bool,
}

/// The number of messages in a destination. If the two numbers differ, scan the destination.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DestinationCount {
    /// The broker, and the queue or topic.
    pub name: String,
    /// Whether the configuration still has a destination with this name. If not, all its dead
    /// letters count as missing.
    pub is_configured: bool,
    /// According to the host's index.
    pub indexed: u64,
    /// The dead letters that a job didn't find there, and that only the index may still have.
    pub missing: u64,
    /// According to the broker, if it reports that within half a second.
    pub depth: Option<u64>,
}

impl DestinationCount {
    /// Whether the broker has messages that the host doesn't know.
    #[must_use]
    pub fn has_unknown(&self) -> bool {
        self.depth.is_some_and(|depth| depth > self.indexed)
    }
}

/// A part of a list of dead letters.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Page {
    /// Oldest first.
    pub entries: Vec<Entry>,
    /// The value of `after` for the next page. Null on the last page.
    pub next: Option<String>,
    /// The dead letters that must not be exported with this filter, by id, and why. Either the host
    /// has no room for the message, or its sender may have forged the subscription or handler that
    /// the filter selects. The page omits those whose owner is in doubt.
    pub withheld: BTreeMap<String, String>,
    /// The start of each body as text, by id. Invalid UTF-8 is replaced.
    #[serde(default)]
    pub body_starts: BTreeMap<String, String>,
}
