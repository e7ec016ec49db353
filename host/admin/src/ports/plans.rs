//! The trait through which the endpoints reach the tenants on plans. The host implements it.

use std::sync::Arc;

use pumphouse_contract::ports::{Actor, BoxFuture, EffectiveTenant};
use pumphouse_contract::store::StoreResult;
use pumphouse_store::signups::{Signup, SignupChange, SignupQuery};

use super::removal::RemovalError;

/// The result of a change of a tenant on a plan.
pub type SignupResult<'a, T> = BoxFuture<'a, Result<T, RemovalError>>;

/// Keeps a tenant awake until its last clone is dropped.
pub type AwakeGuard = Arc<dyn Send + Sync>;

/// The tenants on plans. The other ports know such a tenant only while it is *awake*: loaded by this
/// host. Each change is safe to repeat after an error or a cancellation.
pub trait PlanTenants: Send + Sync {
    /// Loads a tenant. `None` if it isn't on a plan of this host, if it is being erased, or if it is
    /// suspended and asks itself.
    fn wake<'a>(&'a self, name: &'a str, by: Actor) -> StoreResult<'a, Option<AwakeGuard>>;

    /// A tenant's row. `None` if it isn't on a plan.
    fn find<'a>(&'a self, name: &'a str) -> StoreResult<'a, Option<Signup>>;

    /// The rows of those of these tenants that are on a plan.
    fn find_all(&self, names: Vec<String>) -> StoreResult<'_, Vec<Signup>>;

    /// One page of rows.
    fn list(&self, query: SignupQuery) -> StoreResult<'_, Vec<Signup>>;

    /// Whether a tenant is awake, or was until a moment ago.
    fn is_loaded(&self, name: &str) -> bool;

    /// The limits of each tenant on a plan. `None` if the file has no such plan.
    fn limits(&self, plan: &str) -> Option<EffectiveTenant>;

    /// Adds a tenant, or moves it to the plan. Returns its row, and whether it is new.
    fn sign_up<'a>(&'a self, name: &'a str, plan: &'a str) -> SignupResult<'a, (Signup, bool)>;

    /// Suspends, restores or resets a tenant, and returns its new row.
    fn change<'a>(&'a self, name: &'a str, change: SignupChange) -> SignupResult<'a, Signup>;

    /// Pauses or resumes a tenant's subscription. Returns false, and changes nothing, if a tenant
    /// tries to change the operator's pause.
    fn set_paused<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> SignupResult<'a, bool>;

    /// Erases a tenant with all its data.
    fn erase(&self, signup: Signup) -> SignupResult<'_, ()>;
}
