//! Decides whether this host can work, for `/readyz` and `Host::readiness`.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_admin::{Readiness, ReadinessCheck};
use pumphouse_contract::ports::KeyStore;
use tokio::time::Instant;

use crate::handlers::ManagedHandler;
use crate::services::Services;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Keeps a tenant from blocking a rolling update. Kubernetes reports one as failed after twice this.
const MAX_START_TIME: Duration = Duration::from_mins(5);

/// Returns a function that reports the readiness without touching the disk, because anyone may ask.
pub(crate) fn watch(services: Services) -> ReadinessCheck {
    let Services { store, registry, .. } = &services;
    let first_loads = FirstLoads {
        pending: Mutex::new(registry.active().handlers.keys().cloned().collect()),
        deadline: Instant::now() + MAX_START_TIME,
    };
    let checks = check_store(store.keys.clone());
    tokio::spawn(registry.closing.clone().run_until_cancelled_owned(checks));

    Arc::new(move || {
        if services.registry.closing.is_cancelled() {
            Readiness::Stopping
        } else if has_store_failed(&services) {
            Readiness::StoreFailed
        } else if services.registry.active().connections.has_embedded_failed() {
            Readiness::EmbeddedBrokerFailed
        } else if first_loads.is_waiting(&services) {
            Readiness::Starting
        } else {
            Readiness::Ready
        }
    })
}

/// An outage of a shared store would make all hosts unready together, although they go on.
fn has_store_failed(services: &Services) -> bool {
    match services.store.cluster {
        Some(_) => services.pumps.pauses_unknown_because().is_some(),
        None => services.store.keys.has_failed(),
    }
}

/// The handlers that a starting host waits for. Otherwise a rolling update could stop all old hosts
/// while the new ones compile.
struct FirstLoads {
    /// Only shrinks, so no later deployment makes a ready host unready.
    pending: Mutex<Vec<String>>,
    deadline: Instant,
}

impl FirstLoads {
    fn is_waiting(&self, services: &Services) -> bool {
        let (active, mut pending) = (services.registry.active(), self.pending.lock());
        pending.retain(|name| active.handlers.get(name).is_some_and(|it| is_loading(it)));
        !pending.is_empty() && Instant::now() < self.deadline
    }
}

fn is_loading(handler: &ManagedHandler) -> bool {
    let status = handler.loaded.status();
    status.digest.is_empty()
        && (status.compiling.is_some() || status.problem.is_none())
        && !handler.is_undeployed()
}

/// A check writes to the disk, so it runs only at the start and while the store fails.
async fn check_store(state: Arc<dyn KeyStore>) {
    let _ = state.check().await;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if state.has_failed() {
            let _ = state.check().await;
        }
    }
}
