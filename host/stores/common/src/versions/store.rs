//! The trait through which a store keeps each handler's history and its components.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;
use pumphouse_contract::store::{StoreError, StoreResult};

use super::{
    ChangeError, ComponentSizes, DesiredState, Digest, HandlerChange, History, Permissions, Quota,
};

/// Something that was read from a store, with the time of the store's clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot<T> {
    /// What was read.
    pub value: T,
    /// When it was read.
    pub now: Timestamp,
}

/// The histories and components of all handlers, by `tenant/name`. Each handler has its own copy of
/// a component, so a tenant can't get another tenant's code by knowing its digest.
pub trait Versions: Send + Sync {
    /// The desired state of each handler that has a history. Omits the tenants on plans.
    fn list(&self) -> StoreResult<'_, Snapshot<BTreeMap<String, DesiredState>>>;

    /// The same for one tenant, which may be on a plan.
    fn list_of(&self, tenant: String) -> StoreResult<'_, BTreeMap<String, DesiredState>>;

    /// A handler's history. It is empty before the first deployment.
    fn history<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Snapshot<History>>;

    /// Replaces a history, if it still has the revision `expected`. Returns whether it
    /// did. In the same step, removes the handler's components that the new history doesn't name.
    fn replace<'a>(
        &'a self,
        handler: &'a str,
        expected: u64,
        history: &'a History,
    ) -> StoreResult<'a, bool>;

    /// Stores a chunk of a component. Chunks count from 0. The caller compresses each
    /// [`CHUNK_BYTES`](super::CHUNK_BYTES) of the component into one.
    ///
    /// Before you store the first chunk, read the revision that you will later pass to `replace` as
    /// `expected`. If somebody else changes the history meanwhile, the store removes your chunks,
    /// because the history doesn't name your component yet. But that change also increases the
    /// revision. So your `replace` fails, and the history never names an incomplete component.
    fn put_chunk<'a>(
        &'a self,
        handler: &'a str,
        digest: &'a Digest,
        index: u32,
        bytes: Vec<u8>,
    ) -> StoreResult<'a, ()>;

    /// Reads a chunk of a component. `None` after the last one.
    fn chunk<'a>(
        &'a self,
        handler: &'a str,
        digest: &'a Digest,
        index: u32,
    ) -> StoreResult<'a, Option<Vec<u8>>>;

    /// The stored sizes of a tenant's components, including those that no history names.
    fn sizes<'a>(&'a self, tenant: &'a str) -> StoreResult<'a, ComponentSizes>;
}

/// A change of a history, with everything that is needed to check and record it.
#[derive(Debug, Clone)]
pub struct ChangeRequest {
    /// What changes.
    pub change: HandlerChange,
    /// The name of the token that asks for it.
    pub author: String,
    /// What the handler may use now.
    pub permissions: Permissions,
    /// `None` if the change stores no component.
    pub quota: Option<Quota>,
}

impl ChangeRequest {
    /// Changes a history in memory.
    ///
    /// # Errors
    /// The change isn't possible, or exceeds the quota.
    pub fn apply(&self, history: &mut History, now: Timestamp) -> Result<(), ChangeError> {
        history.apply(self.change.clone(), &self.permissions, &self.author, now)?;
        self.quota.as_ref().map_or(Ok(()), |quota| quota.apply(history))
    }
}

impl dyn Versions {
    /// Changes a history that has the revision `expected`, and returns the new history. Of several
    /// callers that expect the same revision, one succeeds.
    ///
    /// # Errors
    /// Another change came first, this one isn't possible or exceeds the quota, or the store failed.
    pub async fn change(
        &self,
        handler: &str,
        expected: u64,
        request: &ChangeRequest,
    ) -> Result<History, ChangeError> {
        let Snapshot { value: mut history, now } = self.history(handler).await?;
        if history.desired.revision != expected {
            return Err(ChangeError::Conflict);
        }

        request.apply(&mut history, now)?;
        let is_replaced = self.replace(handler, expected, &history).await?;
        if is_replaced { Ok(history) } else { Err(ChangeError::Conflict) }
    }

    /// Deletes the versions and settings of all handlers of a tenant. Returns whether there were any.
    ///
    /// Each history is replaced with an empty one, whose `number` and `revision` are one higher.
    /// The new revision makes a deployment in progress fail. The number is for hosts that still
    /// have a component on their disks. A history that the store has lost has the number 0, so a
    /// higher number shows that the versions were erased on purpose.
    ///
    /// # Errors
    /// The store failed. It is safe to repeat the call.
    pub async fn erase_tenant(&self, tenant: &str) -> Result<bool, StoreError> {
        let mut handlers = self.list_of(tenant.to_owned()).await?;
        handlers.retain(|_, desired| desired.has_data());
        for handler in self.sizes(tenant).await?.into_keys() {
            handlers.entry(handler).or_default();
        }

        for handler in handlers.keys() {
            while !self.try_erase(handler).await? {}
        }
        Ok(!handlers.is_empty())
    }

    /// Empties one handler's history. Returns false if another change came first.
    async fn try_erase(&self, handler: &str) -> Result<bool, StoreError> {
        let DesiredState { number, revision, .. } = self.history(handler).await?.value.desired;
        let desired =
            DesiredState { number: number + 1, revision: revision + 1, ..DesiredState::default() };
        self.replace(handler, revision, &History { desired, ..History::default() }).await
    }
}
