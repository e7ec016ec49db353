//! Keeps a host in step with the other hosts that share its store. Once a second, the host sends a
//! heartbeat, and reads the pauses and holds. If the store fails, the host goes on with what it read
//! last. It also reads the others' reports, because their messages count for the health.

use std::time::Duration;

use futures_util::future::{join as join_both, join3};
use pumphouse_contract::store::StoreError;
use pumphouse_store::cluster::Cluster;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::services::Services;
use crate::services::report::{of_other_hosts, own_report};

const INTERVAL: Duration = Duration::from_secs(1);
const REPORTS_INTERVAL: Duration = Duration::from_secs(2);

/// Sends the first heartbeat, whose answer is the number of hosts. The hosts divide each
/// `messages_rate` among them, so this host needs that number before it receives messages.
pub(crate) async fn join(services: &Services) {
    if let Some(cluster) = &services.store.cluster {
        exchange(&**cluster, true, services).await;
    }
}

/// Sends an extra heartbeat, so that the other hosts see this host's current configuration.
pub(crate) async fn report_now(services: &Services) -> Result<(), StoreError> {
    let Some(cluster) = services.store.cluster.as_deref() else { return Ok(()) };
    services.membership.heartbeat(cluster, || own_report(services, None)).await.map(drop)
}

/// Runs until `stop` is cancelled, and then tells the store that this host has left. Does nothing
/// if the store isn't shared.
pub(crate) async fn run(services: Services, stop: CancellationToken) {
    let Some(cluster) = services.store.cluster.as_deref() else { return };
    let exchanges = async {
        loop {
            sleep(INTERVAL).await;
            exchange(cluster, false, &services).await;
        }
    };

    let holds = services.membership.send_holds(cluster);
    stop.run_until_cancelled(join3(exchanges, holds, follow_other_hosts(cluster, &services))).await;
    let _ = timeout(INTERVAL, cluster.leave()).await;
}

/// Passes the other hosts' results to the pumps, and never returns. While the store fails, each
/// host judges only its own messages.
async fn follow_other_hosts(cluster: &dyn Cluster, services: &Services) {
    let Services { membership, registry, .. } = services;
    loop {
        sleep(REPORTS_INTERVAL).await;
        let reports = of_other_hosts(cluster, services).await;

        for subscription in registry.all() {
            if let Some(pump) = subscription.pump() {
                pump.set_other_hosts(reports.other_hosts(subscription.name()));
            }
        }
        if !membership.had_outage() {
            membership.set_silent_hosts(reports.silent().len());
        }
    }
}

/// Sends a heartbeat and reads the pauses. These are separate requests, because a store that is
/// full or read-only refuses the heartbeat, but can still report the pauses.
async fn exchange(cluster: &dyn Cluster, is_joining: bool, services: &Services) {
    let Services { membership, registry, .. } = services;
    let report = || {
        let mut report = own_report(services, None);
        report.is_joining = is_joining;
        report
    };
    let pauses = registry.refresh_pauses(cluster);
    let (hosts, pauses) = join_both(membership.heartbeat(cluster, report), pauses).await;

    let hosts = hosts.map(|hosts| membership.set_living_hosts(hosts));
    membership.record(pauses.and(hosts).err());
}
