//! The tenants that have signed up for a plan, and which host serves each of them. See ADR 132.
//!
//! A host reads only the rows of the tenants that it has loaded, so no method may take longer with
//! more tenants, unless it says so.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::StoreResult;

/// The most tenants that can be signed up.
pub const MAX_SIGNUPS: u64 = 100_000;

/// A tenant on a plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signup {
    /// The tenant's name.
    pub name: String,
    /// Random, and never 0. Tells the tenant from erased ones with the same name, also in the rows
    /// of its [usage](crate::usage).
    pub id: i64,
    /// The name of its plan.
    pub plan: String,
    /// Whether it may work.
    pub state: SignupState,
    /// Random, and new at the sign-up and at each [reset](SignupChange::Reset).
    pub reset_id: i64,
    /// Random, and new at each [`SignupChange`] and each write of one of its histories or secrets.
    pub revision: i64,
    /// Who has paused each of its paused queues.
    pub pauses: BTreeMap<String, Actor>,
    /// The number of messages in its [backlog](crate::backlogs), including those in progress.
    pub backlog: u64,
}

/// Whether a tenant on a plan may work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignupState {
    /// It may.
    Active,
    /// Its handlers and tokens don't work, but its backlog still gets messages.
    Suspended,
    /// Its erasure has begun, and can only be finished. It gets no more messages.
    Erasing,
}

impl SignupState {
    /// The name in the store and in the API.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Suspended => "suspended",
            Self::Erasing => "erasing",
        }
    }

    /// The state with this label. An unknown label counts as `Suspended`.
    #[must_use]
    pub fn from_label(label: &str) -> Self {
        let mut others = [Self::Active, Self::Erasing].into_iter();
        others.find(|state| state.label() == label).unwrap_or(Self::Suspended)
    }
}

/// The result of [`Signups::add`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddResult {
    /// The tenant is new.
    Added,
    /// The name is taken, and nothing has changed.
    Exists,
    /// The store has as many tenants as it may.
    Full,
}

/// A change of a tenant that isn't being erased.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SignupChange {
    /// Moves it to this plan.
    Plan(String),
    /// Gives it this state.
    State(SignupState),
    /// Gives it a new [`Signup::reset_id`].
    Reset,
    /// Pauses or resumes one of its queues. A tenant can't change the operator's pause.
    Pause {
        /// The queue's name.
        queue: String,
        /// False for a resume.
        is_paused: bool,
        /// Who asks for it.
        by: Actor,
    },
}

/// The arguments of [`Signups::list`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SignupQuery {
    /// Only the names after this one.
    pub after: String,
    /// Only the names that contain this text, in any case of ASCII letters.
    pub search: String,
    /// Only the tenants that are being erased, and the active ones with messages in a blocked queue.
    /// See [`Release::open_queues`].
    pub needs_attention: bool,
    /// The most tenants to return.
    pub limit: usize,
}

/// A tenant that was erased. Each host deletes its compiled code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Erasure {
    /// The tenant's name.
    pub name: String,
    /// When its erasure was finished.
    pub at: Timestamp,
}

/// Ends a host's lease on a tenant, and says when a host must lease it again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    /// The tenant's name.
    pub name: String,
    /// The [`Signup::revision`] that the host knew. If the tenant has another one by now, no queue
    /// is blocked.
    pub revision: i64,
    /// The queues whose messages can be handled. All others are *blocked*, for example by a pause:
    /// their messages make no host lease the tenant. That lasts until the tenant's revision
    /// changes, until [`Signups::unblock`], or until a message of the queue is removed under a later
    /// lease.
    pub open_queues: Vec<String>,
    /// Lets a host lease the tenant after this time even for blocked queues, if they have messages.
    pub retry_after: Option<Duration>,
    /// The digest of the host's configuration.
    pub configuration: String,
}

/// Remembers the tenants on plans. A `host` is a random id that a host chooses at each start.
pub trait Signups: Send + Sync {
    /// Adds an active tenant, unless the store has `max_tenants`.
    fn add(&self, name: String, plan: String, max_tenants: u64) -> StoreResult<'_, AddResult>;

    /// Those of these tenants that exist, in any order.
    fn get(&self, names: Vec<String>) -> StoreResult<'_, Vec<Signup>>;

    /// One page of tenants, sorted by the bytes of their names. A filter may read all rows.
    fn list(&self, query: SignupQuery) -> StoreResult<'_, Vec<Signup>>;

    /// The number of tenants on each plan that has any.
    fn count_by_plan(&self) -> StoreResult<'_, BTreeMap<String, u64>>;

    /// Changes a tenant, and returns it. `None`, and nothing has changed, if there is no such
    /// tenant, if it is being erased, or if a tenant tries to change the operator's pause.
    fn change(&self, name: String, change: SignupChange) -> StoreResult<'_, Option<Signup>>;

    /// Removes a tenant that is being erased, with its backlog, histories, components, secrets,
    /// tokens and usage. Does nothing if the name has another id or state by now.
    fn remove(&self, name: String, id: i64) -> StoreResult<'_, ()>;

    /// The erasures at or after this time, oldest first. Omits a name that was signed up again. An
    /// erasure can appear a few seconds after its time, so a poll must overlap the previous one.
    fn erasures(&self, since: Timestamp) -> StoreResult<'_, Vec<Erasure>>;

    /// Leases up to `max` active tenants on these plans, longest wait first. A tenant waits if no
    /// host has a valid lease on it, and a message in a queue that isn't blocked is due, or its last
    /// lease has run out. Hosts call this several times a second.
    fn lease(
        &self,
        host: i64,
        plans: Vec<String>,
        max: usize,
        duration: Duration,
    ) -> StoreResult<'_, Vec<Signup>>;

    /// Renews this host's leases on these tenants. Returns those that no other host has taken.
    fn renew(
        &self,
        host: i64,
        names: Vec<String>,
        duration: Duration,
    ) -> StoreResult<'_, Vec<String>>;

    /// Does nothing unless this host has the lease. A tenant that has due messages then waits
    /// behind all that are waiting already.
    fn release(&self, host: i64, release: Release) -> StoreResult<'_, ()>;

    /// Unblocks the queues that were blocked under another configuration. May read all rows.
    fn unblock(&self, configuration: String) -> StoreResult<'_, ()>;

    /// Adds a tenant from another store, with an empty backlog. Does nothing if the name is taken.
    fn import(&self, signup: Signup) -> StoreResult<'_, ()>;

    /// Adds an erasure from another store, unless the name has a later one.
    fn import_erasure(&self, erasure: Erasure) -> StoreResult<'_, ()>;
}

/// Encodes [`Signup::pauses`] as a JSON object, whose values are true for the operator's pauses.
#[must_use]
pub fn encode_pauses(pauses: &BTreeMap<String, Actor>) -> String {
    let pauses = pauses.iter().map(|(queue, by)| (queue.as_str(), *by == Actor::Operator));
    serde_json::Value::from_iter(pauses).to_string()
}

/// Reverses [`encode_pauses`].
///
/// # Errors
/// The text is damaged.
pub fn decode_pauses(json: &str) -> serde_json::Result<BTreeMap<String, Actor>> {
    let pauses: BTreeMap<String, bool> = serde_json::from_str(json)?;
    let actor = |is_operator| if is_operator { Actor::Operator } else { Actor::Tenant };
    Ok(pauses.into_iter().map(|(queue, is_operator)| (queue, actor(is_operator))).collect())
}
