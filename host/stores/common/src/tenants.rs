//! The store's record of a tenant: whether it is suspended, and its latest reset. See ADR 61.
//!
//! A tenant is *suspended* if no living host has it in its configuration. Its handlers and tokens
//! then don't work. A *reset* makes every host end the tenant's workers and delete its compiled
//! code.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use serde::{Deserialize, Serialize};

/// The state of a tenant. Most tenants have the default, and no record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantRecord {
    /// Why the tenant is suspended. `None` if it isn't.
    pub suspension: Option<Suspension>,
    /// Identifies the tenant's latest reset, which erasing a tenant also causes. It is random,
    /// because a counter would repeat its values after a backup was restored.
    pub reset_id: Option<i64>,
    /// Tells the tenant from erased ones with the same name. 0 until the first erasure, and then
    /// random.
    #[serde(default)]
    pub id: i64,
}

/// Why a tenant is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Suspension {
    /// No living host had the tenant in its configuration. Its hosts may only be down, so the
    /// suspension ends when one of them returns.
    NoHost,
    /// The last host that ran the tenant has loaded a configuration without it.
    Removed,
    /// The operator has suspended a tenant on a plan. Its [row](crate::signups) records that.
    ByOperator,
}

impl Suspension {
    /// The name in the store and in the audit log.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::NoHost => "no-host",
            Self::Removed => "removed",
            Self::ByOperator => "by-operator",
        }
    }

    /// The suspension with this label. An unknown label counts as `Removed`, the stricter kind,
    /// which only the operator can end.
    #[must_use]
    pub fn from_label(label: &str) -> Self {
        if label == Self::NoHost.label() { Self::NoHost } else { Self::Removed }
    }
}

/// Remembers suspensions and resets. No method removes a record. So if a host knows a record that
/// the store lacks, the store has lost it.
pub trait TenantRecords: Send + Sync {
    /// All records, by tenant.
    fn list(&self) -> StoreResult<'_, BTreeMap<String, TenantRecord>>;

    /// Adds a record, unless the tenant already has one. Returns whether it was added.
    fn add(&self, tenant: String, record: TenantRecord) -> StoreResult<'_, bool>;

    /// Sets or ends a suspension. Returns false, and writes nothing, if the tenant's current
    /// suspension isn't `expected`.
    fn replace_suspension(
        &self,
        tenant: String,
        expected: Option<Suspension>,
        new: Option<Suspension>,
    ) -> StoreResult<'_, bool>;

    /// Gives the tenant a new [`TenantRecord::reset_id`].
    fn record_reset(&self, tenant: String) -> StoreResult<'_, ()>;

    /// Erases a tenant's charts, and takes the [scopes](pumphouse_contract::scopes) of its marks
    /// away from their subscriptions. The marks can't be found to erase them, but the scopes stay
    /// reserved, so that no later tenant with this name gets them.
    fn erase_activity(&self, tenant: String) -> StoreResult<'_, ()>;
}
