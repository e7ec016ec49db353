//! Decides whether this host can work, for `/readyz`.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::Readiness;
use pumphouse_contract::ports::State;

use crate::active::Services;
use crate::registry::Registry;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns a function that reports the readiness without touching the disk, because anyone may ask.
pub(super) fn watch(
    services: &Services,
    registry: Arc<Registry>,
) -> Arc<dyn Fn() -> Readiness + Send + Sync> {
    let Services { store, membership, .. } = services.clone();
    let checks = check_store(store.state.clone());
    tokio::spawn(registry.closing.clone().run_until_cancelled_owned(checks));

    // An outage of a shared store would make all hosts unready together, although they go on.
    let has_store_failed = move || match store.cluster {
        Some(_) => membership.pauses_unknown_because().is_some(),
        None => store.state.has_failed(),
    };

    Arc::new(move || {
        if registry.closing.is_cancelled() {
            Readiness::Stopping
        } else if has_store_failed() {
            Readiness::StateStoreFailed
        } else if registry.active().connections.has_embedded_failed() {
            Readiness::EmbeddedBrokerFailed
        } else {
            Readiness::Ready
        }
    })
}

/// A check writes to the disk, so it runs only at the start and while the store fails.
async fn check_store(state: Arc<dyn State>) {
    let _ = state.check().await;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if state.has_failed() {
            let _ = state.check().await;
        }
    }
}
