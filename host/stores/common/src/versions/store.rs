//! How a store keeps histories and components.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::store::{StoreError, StoreResult};

use super::{
    ChangeError, ComponentSizes, DesiredState, Digest, History, HistoryEntry, Quota, VersionChange,
};

/// Something that was read from a store, with the time of the store's clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot<T> {
    /// What was read.
    pub value: T,
    /// When it was read.
    pub now: Timestamp,
}

/// The histories and components of all handlers, by `tenant/name`. Handlers share no components, so
/// a digest is of no use to another tenant.
pub trait Versions: Send + Sync {
    /// The desired state of each handler that has a history.
    fn list(&self) -> StoreResult<'_, Snapshot<BTreeMap<String, DesiredState>>>;

    /// A handler's history. It is empty before the first deployment.
    fn history<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Snapshot<History>>;

    /// Replaces a history, if its latest change still has the number `expected`. Returns whether it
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
    /// Read the number that you will pass as `expected` before the first chunk. If another change
    /// removes the chunks in the meantime, yours then fails.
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

impl dyn Versions {
    /// Changes a history whose latest change has the number `expected`, and returns the new entry.
    /// Of several callers that expect the same number, one succeeds.
    ///
    /// # Errors
    /// Another change came first, this one isn't possible or exceeds the quota, or the store failed.
    pub async fn change(
        &self,
        quota: Option<&Quota>,
        handler: &str,
        expected: u64,
        change: VersionChange,
        author: &str,
    ) -> Result<HistoryEntry, ChangeError> {
        let Snapshot { value: mut history, now } = self.history(handler).await?;
        if history.desired.number != expected {
            return Err(ChangeError::Conflict);
        }

        history.apply(change, author, now)?;
        if let Some(quota) = quota {
            quota.apply(&mut history)?;
        }

        let is_replaced = self.replace(handler, expected, &history).await?;
        match history.entries.pop() {
            Some(entry) if is_replaced => Ok(entry),
            _ => Err(ChangeError::Conflict),
        }
    }

    /// Deletes the versions of all handlers of a tenant. Returns whether there were any.
    ///
    /// An empty history with the next number remains. So a deployment in progress fails, and a host
    /// that still has a component on its disk can tell that the store hasn't lost it.
    ///
    /// # Errors
    /// The store failed. It is safe to repeat the call.
    pub async fn erase_tenant(&self, tenant: &str) -> Result<bool, StoreError> {
        let mut handlers = self.list().await?.value;
        handlers.retain(|name, desired| tenant_of(name) == tenant && !desired.is_erased());
        for handler in self.sizes(tenant).await?.into_keys() {
            handlers.entry(handler).or_default();
        }

        for handler in handlers.keys() {
            while !self.try_erase(handler).await? {}
        }
        Ok(!handlers.is_empty())
    }

    /// Returns false if another change came first.
    async fn try_erase(&self, handler: &str) -> Result<bool, StoreError> {
        let expected = self.history(handler).await?.value.desired.number;
        let desired = DesiredState { number: expected + 1, ..DesiredState::default() };
        self.replace(handler, expected, &History { desired, entries: Vec::new() }).await
    }
}
