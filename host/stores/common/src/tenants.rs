//! What the store knows about a tenant as a whole. See ADR 61.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use serde::{Deserialize, Serialize};

/// The state of a tenant. Most tenants have the default, and no record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantRecord {
    /// Why its handlers and tokens don't work.
    pub suspension: Option<Suspension>,
    /// Identifies its latest reset or erasure. It is random, so it isn't used again after a backup
    /// was restored.
    pub reset_id: Option<i64>,
}

/// Why a tenant is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Suspension {
    /// No living host had the tenant. Its hosts may only have stopped.
    NoHost,
    /// Its last host has loaded a configuration without it.
    Removed,
}

impl Suspension {
    /// The name in the store and in the audit log.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::NoHost => "no-host",
            Self::Removed => "removed",
        }
    }

    /// An unknown label counts as a removal, which only the operator can undo.
    #[must_use]
    pub fn from_label(label: &str) -> Self {
        if label == Self::NoHost.label() { Self::NoHost } else { Self::Removed }
    }
}

/// Remembers suspensions and resets. Nothing removes a record, so one that is missing was lost.
pub trait TenantRecords: Send + Sync {
    /// All records, by tenant.
    fn list(&self) -> StoreResult<'_, BTreeMap<String, TenantRecord>>;

    /// Adds a record, unless the tenant already has one. Returns whether it was added.
    fn add(&self, tenant: String, record: TenantRecord) -> StoreResult<'_, bool>;

    /// Sets or ends a suspension. Returns false, and writes nothing, if the tenant's record has
    /// another suspension than `expected`.
    fn replace_suspension(
        &self,
        tenant: String,
        expected: Option<Suspension>,
        new: Option<Suspension>,
    ) -> StoreResult<'_, bool>;

    /// Gives the tenant a new [`TenantRecord::reset_id`].
    fn record_reset(&self, tenant: String) -> StoreResult<'_, ()>;
}
