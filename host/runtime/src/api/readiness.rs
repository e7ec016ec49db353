//! Decides whether this host can work, for `/readyz`.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_admin::Readiness;
use pumphouse_contract::ports::KeyStore;
use pumphouse_sandbox::LoadedHandler;
use tokio::time::Instant;

use crate::services::Services;
use crate::subscriptions::registry::Registry;
use crate::versions::Followers;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Keeps a tenant from blocking a rolling update. Kubernetes reports one as failed after twice this.
const MAX_START_TIME: Duration = Duration::from_mins(5);

/// Returns a function that reports the readiness without touching the disk, because anyone may ask.
pub(super) fn watch(
    services: &Services,
    registry: Arc<Registry>,
) -> Arc<dyn Fn() -> Readiness + Send + Sync> {
    let Services { store, membership, followers, .. } = services.clone();
    let first_loads = FirstLoads {
        pending: Mutex::new(registry.active().handlers.keys().cloned().collect()),
        deadline: Instant::now() + MAX_START_TIME,
        followers,
    };
    let checks = check_store(store.keys.clone());
    tokio::spawn(registry.closing.clone().run_until_cancelled_owned(checks));

    // An outage of a shared store would make all hosts unready together, although they go on.
    let has_store_failed = move || match store.cluster {
        Some(_) => membership.pauses_unknown_because().is_some(),
        None => store.keys.has_failed(),
    };

    Arc::new(move || {
        if registry.closing.is_cancelled() {
            Readiness::Stopping
        } else if has_store_failed() {
            Readiness::StoreFailed
        } else if registry.active().connections.has_embedded_failed() {
            Readiness::EmbeddedBrokerFailed
        } else if first_loads.is_waiting(&registry) {
            Readiness::Starting
        } else {
            Readiness::Ready
        }
    })
}

/// The handlers that a starting host waits for. Otherwise a rolling update could stop all old hosts
/// while the new ones compile.
struct FirstLoads {
    /// Only shrinks, so no later deployment makes a ready host unready.
    pending: Mutex<Vec<String>>,
    deadline: Instant,
    followers: Arc<Followers>,
}

impl FirstLoads {
    fn is_waiting(&self, registry: &Registry) -> bool {
        let (active, mut pending) = (registry.active(), self.pending.lock());
        pending.retain(|name| active.handlers.get(name).is_some_and(|it| self.is_loading(it)));
        !pending.is_empty() && Instant::now() < self.deadline
    }

    fn is_loading(&self, handler: &LoadedHandler) -> bool {
        let status = handler.status();
        status.digest.is_empty()
            && (status.compiling.is_some() || status.problem.is_none())
            && !self.followers.is_undeployed(handler.name())
    }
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
