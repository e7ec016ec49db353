//! The secrets that tenants set for their handlers.
//!
//! The store keeps one document for each handler, and doesn't look into it. The host checks the
//! limits and encrypts the secrets.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;

/// All secrets of one handler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSecrets {
    /// `tenant/name`.
    pub handler: String,
    /// Changes with each write. It is random, because a counter would repeat its values after a
    /// backup was restored.
    pub revision: i64,
    /// The secrets, as a text without zero bytes.
    pub document: String,
}

/// Remembers the secrets that tenants have set.
pub trait Secrets: Send + Sync {
    /// The revision of every document, by handler. Omits the tenants on plans.
    fn revisions(&self) -> StoreResult<'_, BTreeMap<String, i64>>;

    /// The same for one tenant, which may be on a plan.
    fn revisions_of(&self, tenant: String) -> StoreResult<'_, BTreeMap<String, i64>>;

    /// The documents of those handlers that have one, in any order.
    fn read(&self, handlers: Vec<String>) -> StoreResult<'_, Vec<StoredSecrets>>;

    /// Replaces a handler's document if it still has this revision. With `None`, adds the document
    /// if there is none. Returns whether it was written.
    fn write(
        &self,
        handler: String,
        revision: Option<i64>,
        document: String,
    ) -> StoreResult<'_, bool>;
}
