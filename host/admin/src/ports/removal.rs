//! The trait through which the endpoints reset, restore or erase a tenant. The host implements it.

use pumphouse_contract::ports::{BoxFuture, StoreError};

/// The result of resetting, restoring or erasing a tenant.
pub type RemovalResult<'a> = BoxFuture<'a, Result<(), RemovalError>>;

/// Resets, restores and erases tenants. Each change is safe to repeat after an error or a
/// cancellation. `caller` is for the audit log.
pub trait TenantLifecycle: Send + Sync {
    /// Whether the tenant is *suspended*: the store has tokens or data of a removed tenant with the
    /// same name. The name may now belong to another team, which must not get that data. So the
    /// operator must choose to restore or erase it.
    fn is_suspended(&self, tenant: &str) -> bool;

    /// Ends a tenant's suspension, if it has one.
    fn restore<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a>;

    /// Ends a tenant's workers, and deletes its compiled code. Doesn't wait for other hosts.
    fn reset<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a>;

    /// Erases a tenant's tokens and data.
    fn erase<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a>;
}

/// The error for a request about the suspended tenant with this name.
#[derive(Debug, thiserror::Error)]
#[error(
    "tenant {0} is suspended, because the store has data of a removed tenant with this name; to use that data, run `pumphouse tenants restore {0}`; otherwise remove the tenant again, and run `pumphouse tenants erase {0}`"
)]
pub struct TenantSuspended<'a>(pub &'a str);

/// Why a tenant wasn't reset, restored or erased.
#[derive(Debug, thiserror::Error)]
pub enum RemovalError {
    /// The host with this name still has the tenant in its configuration.
    #[error("host {0} still has the tenant; remove it from the configuration of every host first")]
    StillConfigured(String),
    /// The other hosts' configurations are unknown, because the store is unavailable or has only
    /// just recovered.
    #[error(
        "can't tell whether another host still has the tenant; try again when the store has worked for ten seconds"
    )]
    HostsUnknown,
    /// There is nothing to erase.
    #[error("the store has no data of this tenant: its name is wrong, or it is already erased")]
    NoData,
    /// The store failed.
    #[error("the change may be incomplete; repeat the command: {0}")]
    Store(#[from] StoreError),
}
