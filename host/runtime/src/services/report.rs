//! Describes this host to the other hosts and to the admin API.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::{HostReport, Hosts, Reports};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_store::cluster::Cluster;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::Services;
use crate::subscriptions::depths;

/// How long tenants' requests share one reading of the other hosts' reports.
const MAX_AGE: Duration = Duration::from_millis(250);

/// The other hosts' reports as they were last read for a tenant, with the time. They name every
/// loaded tenant, so reading them for each request would let one tenant keep the host busy.
pub(crate) type RecentReports = Mutex<Option<(Instant, Reports)>>;

/// The current status of this host. Only that of `tenant`, if given.
pub(crate) fn own_report(services: &Services, tenant: Option<&str>) -> HostReport {
    let registry = &*services.registry;
    let file = registry.active();
    let mut report = HostReport::new(
        &services.host_name,
        env!("CARGO_PKG_VERSION"),
        &registry.config_digest(),
        registry,
        &services.sandbox,
        tenant,
    );
    report.plans = file.config.plans.keys().cloned().collect();
    if tenant.is_none() {
        report.tenants = Some(file.config.tenants.keys().cloned().collect());
        // These include the tenants that are being loaded, or are finishing their calls.
        report.awake_tenants = services.metering.tenants_on_plans().into_iter().collect();
    }

    let depths = depths::of_embedded_sources(&file, tenant);
    for (name, subscription) in &mut report.subscriptions {
        subscription.is_paused = registry.is_paused(name);
        subscription.messages_per_second = services.timeline.rate(name);
        subscription.embedded_depth = depths.get(name).copied();
    }
    for (name, handler) in &mut report.handlers {
        if let Some(uploads) = services.handler(name).and_then(|it| it.uploads.clone()) {
            uploads.add_to_report(handler);
        }
    }
    report
}

/// The reports of this host, and of the others that share its store.
pub(crate) async fn of_all_hosts(services: &Services) -> Reports {
    collect(services, false, || own_report(services, None)).await
}

/// Like [`of_all_hosts`], but this host's report is empty.
pub(crate) async fn of_other_hosts(cluster: &dyn Cluster, services: &Services) -> Reports {
    let (error, request) = (services.membership.store_error(), cluster.other_hosts());
    Reports::collect(HostReport::default, error, Some(request)).await
}

async fn about_tenant(services: &Services, tenant: &str, is_local: bool) -> Reports {
    let restrict = |all: &Reports| all.for_tenant(tenant, &own_report(services, Some(tenant)));
    if is_local || services.store.cluster.is_none() {
        return restrict(&collect(services, true, HostReport::default).await);
    }

    let mut recent = services.recent_reports.lock().await;
    if let Some((_, reports)) = recent.as_ref().filter(|(at, _)| at.elapsed() < MAX_AGE) {
        return restrict(reports);
    }
    let reports = collect(services, false, HostReport::default).await;
    restrict(&recent.insert((Instant::now(), reports)).1)
}

async fn collect(services: &Services, is_local: bool, own: impl FnOnce() -> HostReport) -> Reports {
    let Some(cluster) = &services.store.cluster else { return Reports::of_single_host(own()) };

    let request = (!is_local).then(|| cluster.other_hosts());
    let mut reports = Reports::collect(own, services.membership.store_error(), request).await;
    reports.had_outage = services.membership.had_outage();
    reports
}

/// The machine's name, followed by the admin port if there is one. The port tells several hosts on
/// one machine apart.
pub(crate) fn host_name(admin: Option<SocketAddr>) -> Arc<str> {
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname")
        .or_else(|_| std::env::var("HOSTNAME"))
        .unwrap_or_else(|_| "localhost".to_owned());

    match admin {
        Some(address) => format!("{}:{}", machine.trim(), address.port()).into(),
        None => machine.trim().into(),
    }
}

impl Hosts for Services {
    fn reports(&self, is_local: bool) -> BoxFuture<'_, Reports> {
        Box::pin(collect(self, is_local, || own_report(self, None)))
    }

    fn reports_about<'a>(&'a self, tenant: &'a str, is_local: bool) -> BoxFuture<'a, Reports> {
        Box::pin(about_tenant(self, tenant, is_local))
    }
}
