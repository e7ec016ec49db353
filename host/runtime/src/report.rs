//! Describes this host to the other hosts and to the admin API.

use std::net::SocketAddr;
use std::sync::Arc;

use pumphouse_admin::{HostReport, Hosts, Reports};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::cluster::{Cluster, Heartbeat};

use crate::services::Services;
use crate::subscriptions::depths;
use crate::subscriptions::registry::Registry;

/// The current status of this host.
pub(crate) fn own_report(services: &Services, registry: &Registry) -> HostReport {
    HostReport::new(
        &services.host_name,
        env!("CARGO_PKG_VERSION"),
        &registry.config_digest(),
        registry,
        &services.sandbox,
        &depths::of_embedded_sources(&registry.active()),
    )
    .with_tenants(registry.active().config.tenants.keys().cloned().collect())
    .with_workers(&services.sandbox)
    .with_pauses(|name| registry.is_paused(name))
    .with_rates(&services.timeline.rates())
    .with_failed_changes(&services.followers.failed_changes())
    .with_finished_changes(&services.followers.finished_changes())
    .with_canaries(services.followers.canaries(), services.followers.canary_errors())
}

/// The reports of this host, and of the others that share its store.
pub(crate) async fn of_all_hosts(services: &Services, registry: &Arc<Registry>) -> Reports {
    match hosts(services, registry) {
        Some(hosts) => Reports::collect(&*hosts, false).await,
        None => Reports::of_single_host(own_report(services, registry)),
    }
}

/// The machine's name. The admin port distinguishes hosts on one machine.
pub(crate) fn host_name(admin: Option<SocketAddr>) -> Arc<str> {
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname")
        .or_else(|_| std::env::var("HOSTNAME"))
        .unwrap_or_else(|_| "localhost".to_owned());

    match admin {
        Some(address) => format!("{}:{}", machine.trim(), address.port()).into(),
        None => machine.trim().into(),
    }
}

/// The hosts for the admin API. `None` unless the store is shared.
pub(crate) fn hosts(services: &Services, registry: &Arc<Registry>) -> Option<Arc<dyn Hosts>> {
    let cluster = services.store.cluster.clone()?;
    Some(Arc::new(ClusterHosts { cluster, services: services.clone(), registry: registry.clone() }))
}

struct ClusterHosts {
    cluster: Arc<dyn Cluster>,
    services: Services,
    registry: Arc<Registry>,
}

impl Hosts for ClusterHosts {
    fn own_report(&self) -> HostReport {
        own_report(&self.services, &self.registry)
    }

    fn store_error(&self) -> Option<StoreError> {
        self.services.membership.store_error()
    }

    fn had_outage(&self) -> bool {
        self.services.membership.had_outage()
    }

    fn other_hosts(&self) -> StoreResult<'_, Vec<Heartbeat>> {
        self.cluster.other_hosts()
    }
}
