//! The parts of a host that are created once, and that the admin API and the tasks share.

pub(crate) mod changes;
pub(crate) mod erasure;
pub(crate) mod log_flush;
pub(crate) mod report;

use std::sync::Arc;

use pumphouse_contract::Clock;
use pumphouse_contract::names::tenant_of;
use pumphouse_sandbox::Sandbox;
use pumphouse_store::Store;

use self::log_flush::LogFlush;
use self::report::RecentReports;
use crate::handlers::{HandlerLoader, ManagedHandler};
use crate::metering::Metering;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::factory::PumpFactory;
use crate::subscriptions::membership::Membership;
use crate::subscriptions::registry::Registry;
use crate::tenant_data::TenantData;
use crate::timeline::HostTimeline;

/// Parts of the host that survive a reload.
#[derive(Clone)]
pub(crate) struct Services {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) store: Store,
    pub(crate) sandbox: Sandbox,
    /// The data of the tenants in files.
    pub(crate) tenant_data: Arc<TenantData>,
    pub(crate) metering: Arc<Metering>,
    pub(crate) loader: Arc<HandlerLoader>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) pumps: Arc<PumpFactory>,
    pub(crate) membership: Arc<Membership>,
    pub(crate) recent_reports: Arc<RecentReports>,
    pub(crate) timeline: Arc<HostTimeline>,
    pub(crate) log_flush: Arc<LogFlush>,
    /// The name under which the status lists this host.
    pub(crate) host_name: Arc<str>,
}

impl Services {
    /// A handler in the file or of an awake tenant, by its full name.
    pub(crate) fn handler(&self, name: &str) -> Option<Arc<ManagedHandler>> {
        self.active_with(name).handlers.get(name).cloned()
    }

    /// The configuration that has a handler, which is given by its full name.
    pub(crate) fn active_with(&self, handler: &str) -> Arc<ActiveConfig> {
        self.registry.active_of(tenant_of(handler))
    }

    /// Drops what this host has in memory of an erased tenant's messages.
    pub(crate) fn erase_activity(&self, tenant: &str) {
        self.timeline.erase_tenant(tenant);
        self.pumps.tail.erase_tenant(tenant);
    }

    /// Applies this host's copy of the tenants' data to all handlers in the file.
    pub(crate) fn update_handlers(&self) {
        self.registry.active().update_handlers();
    }
}
