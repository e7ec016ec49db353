//! The parts of a host that are created once, and that its tasks and subscriptions share.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::Clock;
use pumphouse_contract::ports::Tracer;
use pumphouse_contract::store::StoreError;
use pumphouse_dead_letters::IndexedDepths;
use pumphouse_pump::Tail;
use pumphouse_sandbox::Sandbox;
use pumphouse_store::Store;
use pumphouse_telemetry::Metrics;

use crate::connections::databases::DatabasePools;
use crate::handlers::components::ComponentWatcher;
use crate::log_flush::LogFlush;
use crate::membership::Membership;
use crate::state_folder::tenants::KnownTenants;
use crate::subscriptions::registry::Registry;
use crate::timeline::HostTimeline;
use crate::values::TenantValues;
use crate::versions::Followers;

/// Changes a subscription before its pump starts.
pub(crate) type Customize = Arc<dyn Fn(&mut pumphouse_pump::Subscription) + Send + Sync>;

/// Parts of the host that survive a reload.
#[derive(Clone)]
pub(crate) struct Services {
    pub(crate) registry: Arc<Registry>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) sandbox: Sandbox,
    pub(crate) watcher: ComponentWatcher,
    pub(crate) store: Store,
    pub(crate) databases: Arc<DatabasePools>,
    pub(crate) values: Arc<TenantValues>,
    pub(crate) membership: Arc<Membership>,
    pub(crate) followers: Arc<Followers>,
    pub(crate) known_tenants: Arc<tokio::sync::Mutex<KnownTenants>>,
    /// The name under which the status lists this host.
    pub(crate) host_name: Arc<str>,
    pub(crate) metrics: Metrics,
    pub(crate) tracer: Option<Arc<dyn Tracer>>,
    pub(crate) indexed_depths: Arc<IndexedDepths>,
    pub(crate) timeline: Arc<HostTimeline>,
    pub(crate) log_flush: Arc<LogFlush>,
    pub(crate) tail: Arc<Tail>,
    pub(crate) customize: Option<Customize>,
    /// Locked while a message is handled that may have crashed the host before (C-17).
    pub(crate) suspect_lock: Arc<tokio::sync::Mutex<()>>,
    /// Subscriptions that have warned that their deliveries aren't counted (F-3).
    pub(crate) warned_uncounted: Arc<Mutex<BTreeSet<String>>>,
}

impl Services {
    /// The store's error, if this host has never learned which subscriptions are paused.
    pub(crate) fn pauses_unknown_because(&self) -> Option<StoreError> {
        let error = self.membership.store_error()?;
        if self.registry.knows_pauses() { None } else { Some(error) }
    }
}
