//! The trait through which the endpoints reset, restore or erase a tenant. The host implements it.

use std::fmt;

use pumphouse_contract::ports::{BoxFuture, StoreError};
use pumphouse_store::tenants::Suspension;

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
#[derive(Debug)]
pub struct TenantSuspended<'a>(pub &'a str, pub Suspension);

impl fmt::Display for TenantSuspended<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self(name, Suspension::ByOperator) => write!(
                f,
                "tenant {name} is suspended; the operator can end that with `pumphouse tenants restore {name}`"
            ),
            Self(name, Suspension::NoHost | Suspension::Removed) => write!(
                f,
                "tenant {name} is suspended, because the store has data of a removed tenant with this name; to use that data, run `pumphouse tenants restore {name}`; otherwise remove the tenant again, and run `pumphouse tenants erase {name}`"
            ),
        }
    }
}

/// Why a tenant wasn't added, changed or erased.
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
    /// The name is that of a tenant in a file.
    #[error(
        "the configuration file has a tenant with this name, so only the file can change it; for a new tenant, choose another name"
    )]
    InFile,
    /// The file lacks this plan. It has the others.
    #[error("unknown plan {0:?}; {known}", known = describe_plans(.1))]
    UnknownPlan(String, Vec<String>),
    /// The host with this name lacks the plan.
    #[error("host {0} doesn't have the plan yet; give every host the same configuration")]
    PlanMissingOn(String),
    /// The name is that of a tenant that was removed from a file.
    #[error(
        "the store has data of a removed tenant with this name; choose another name, or delete that data with `pumphouse tenants erase`"
    )]
    HasRemovedTenant,
    /// The store has this many tenants on plans.
    #[error(
        "the store has {0} tenants on plans, which is the limit; erase some, or start another group of hosts with a separate store"
    )]
    TooMany(u64),
    /// The tenant's erasure has begun.
    #[error(
        "the tenant is being erased; if that was interrupted, finish it with `pumphouse tenants erase`"
    )]
    Erasing,
    /// The host with this name hasn't unloaded the tenant in time.
    #[error("the erasure has begun, but host {0} is still stopping the tenant; repeat the command")]
    StillLoaded(String),
    /// The shared subscription with this name is paused.
    #[error("{0} is paused for all tenants; the operator must resume that first")]
    SharedPause(String),
    /// The store failed.
    #[error("the change may be incomplete; repeat the command: {0}")]
    Store(#[from] StoreError),
}

fn describe_plans(known: &[String]) -> String {
    match known {
        [] => "add `[plans.NAME]` to the configuration".to_owned(),
        _ => format!("the configuration has {}", known.join(", ")),
    }
}
