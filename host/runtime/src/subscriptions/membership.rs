//! What this host knows about the other hosts that share its store. `tasks/cluster.rs` keeps that
//! up to date.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_admin::HostReport;
use pumphouse_contract::store::StoreError;
use pumphouse_store::cluster::{Cluster, HOST_TIMEOUT};
use pumphouse_telemetry::SharedStoreStatus;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::state_folder::last_known::LastKnownFile;

/// The minimum time between two writes of holds. A handler that asks for holds all the time must
/// not flood the store with writes.
const MIN_HOLD_INTERVAL: Duration = Duration::from_millis(100);

/// What a host knows about the other hosts, and what it still has to tell them.
#[derive(Default)]
pub(crate) struct Membership {
    /// The number of living hosts, including this one. 0 if the number is unknown, or if the store
    /// isn't shared.
    living_hosts: Arc<AtomicU32>,
    /// The number of hosts that have stopped sending heartbeats without leaving.
    silent_hosts: AtomicU32,
    /// `None` for a single host.
    last_known: Option<Arc<LastKnownFile>>,
    /// The end of each hold that the store doesn't have yet, by subscription.
    new_holds: Mutex<BTreeMap<String, Instant>>,
    has_new_holds: Notify,
    contact: Mutex<Contact>,
    /// Locked during a heartbeat, so that an older report can't replace a newer one.
    reporting: tokio::sync::Mutex<()>,
}

/// How the exchanges with the store have gone.
#[derive(Default)]
struct Contact {
    /// Why the last exchange failed, if it did.
    error: Option<StoreError>,
    last_failure: Option<Instant>,
}

impl Membership {
    /// Starts with the last known number of hosts.
    pub(crate) fn load(last_known: Arc<LastKnownFile>) -> Self {
        let living_hosts = Arc::new(last_known.read(|known| known.living_hosts).into());
        Self { living_hosts, last_known: Some(last_known), ..Self::default() }
    }

    pub(crate) fn living_hosts(&self) -> Arc<AtomicU32> {
        self.living_hosts.clone()
    }

    /// Why the last exchange with the store failed, if it did.
    pub(crate) fn store_error(&self) -> Option<StoreError> {
        self.contact.lock().error.clone()
    }

    pub(crate) fn status(&self) -> SharedStoreStatus {
        SharedStoreStatus {
            is_available: self.store_error().is_none(),
            living_hosts: self.living_hosts.load(Ordering::Relaxed).max(1),
            silent_hosts: self.silent_hosts.load(Ordering::Relaxed),
        }
    }

    pub(crate) fn set_silent_hosts(&self, hosts: usize) {
        self.silent_hosts.store(hosts.try_into().unwrap_or(u32::MAX), Ordering::Relaxed);
    }

    /// Returns the function that passes the holds of a subscription to the other hosts.
    pub(crate) fn on_hold(
        self: &Arc<Self>,
        subscription: &str,
    ) -> Arc<dyn Fn(Duration) + Send + Sync> {
        let (membership, subscription) = (self.clone(), subscription.to_owned());
        Arc::new(move |duration| {
            let end = Instant::now() + duration;
            let mut holds = membership.new_holds.lock();
            let latest = holds.entry(subscription.clone()).or_insert(end);
            *latest = end.max(*latest);
            membership.has_new_holds.notify_one();
        })
    }

    /// Whether the store has failed a moment ago. The other hosts may not have been able to send
    /// heartbeats either, so they can look dead until their next heartbeat.
    pub(crate) fn had_outage(&self) -> bool {
        self.contact.lock().last_failure.is_some_and(|failure| failure.elapsed() < HOST_TIMEOUT)
    }

    pub(crate) async fn heartbeat(
        &self,
        cluster: &dyn Cluster,
        report: impl FnOnce() -> HostReport,
    ) -> Result<u32, StoreError> {
        let _reporting = self.reporting.lock().await;
        cluster.heartbeat(report().encode()).await
    }

    pub(crate) fn set_living_hosts(&self, hosts: u32) {
        // Just after an outage, living hosts can look dead. So the number may rise, but not fall.
        if self.had_outage() {
            self.living_hosts.fetch_max(hosts, Ordering::Relaxed);
        } else if self.living_hosts.swap(hosts, Ordering::Relaxed) != hosts {
            tracing::info!(hosts, "number of hosts changed");
            if let Some(last_known) = &self.last_known {
                last_known.update(|known| known.living_hosts = hosts);
            }
        }
    }

    /// Records the result of an exchange with the store. Logs when an outage begins or ends.
    pub(crate) fn record(&self, error: Option<StoreError>) {
        let mut contact = self.contact.lock();
        match (&contact.error, &error) {
            (None, Some(error)) => tracing::error!(problem = %error, "shared store unavailable"),
            (Some(_), None) => tracing::info!("shared store available again"),
            _ => {}
        }

        if error.is_some() {
            contact.last_failure = Some(Instant::now());
        }
        contact.error = error;
    }

    /// Writes new holds to the store, and never returns.
    ///
    /// Drops a hold that can't be stored. Each other host then keeps calling the handler, until the
    /// handler asks for a hold on that host too.
    pub(crate) async fn send_holds(&self, cluster: &dyn Cluster) {
        loop {
            self.has_new_holds.notified().await;
            let holds = std::mem::take(&mut *self.new_holds.lock());

            let now = Instant::now();
            join_all(holds.iter().map(|(name, end)| cluster.hold(name, end.duration_since(now))))
                .await;
            sleep(MIN_HOLD_INTERVAL).await;
        }
    }
}
