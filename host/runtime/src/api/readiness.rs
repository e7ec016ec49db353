//! Decides whether this host can work, for `/readyz` and `Host::readiness`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join;
use parking_lot::Mutex;
use pumphouse_admin::{Readiness, ReadinessCheck};
use pumphouse_contract::ports::{Condition, KeyStore};
use tokio::time::Instant;

use crate::services::Services;
use crate::subscriptions::subscription::SubscriptionState;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a slow start may keep the host unready. Without this limit, one tenant's slow handler
/// could block a rolling update. It is half of the ten minutes after which Kubernetes, by default,
/// reports a rolling update as failed.
const MAX_START_TIME: Duration = Duration::from_mins(5);

/// Returns a function that reports the readiness. The function never touches the disk, because
/// anyone can request `/readyz` without a token.
pub(crate) fn watch(services: Services) -> ReadinessCheck {
    let Services { store, registry, .. } = &services;
    let start = Arc::new(Start {
        loading: Mutex::new(registry.active().handlers.keys().cloned().collect()),
        deadline: Instant::now() + MAX_START_TIME,
        has_worked: AtomicBool::new(false),
    });
    let checks = join(check_store(store.keys.clone()), start.clone().follow(services.clone()));
    tokio::spawn(registry.closing.clone().run_until_cancelled_owned(checks));

    Arc::new(move || {
        if services.registry.closing.is_cancelled() {
            Readiness::Stopping
        } else if has_store_failed(&services) {
            Readiness::StoreFailed
        } else if services.registry.active().connections.has_embedded_failed() {
            Readiness::EmbeddedBrokerFailed
        } else {
            start.readiness(&services)
        }
    })
}

/// A shared store counts as failed only if this host has never learned which subscriptions are
/// paused, because the host starts none until it knows. Any other outage of a shared store doesn't
/// count. It would make all hosts unready together, although they keep working.
fn has_store_failed(services: &Services) -> bool {
    match services.store.cluster {
        Some(_) => services.pumps.pauses_unknown_because().is_some(),
        None => services.store.keys.has_failed(),
    }
}

/// What a starting host waits for before it reports that it is ready. Without this wait, a rolling
/// update could stop all old hosts while the new hosts still compile, or although no subscription
/// works on the new hosts.
struct Start {
    /// The handlers that haven't been loaded yet. The list only shrinks, so a later deployment
    /// never makes a ready host unready.
    loading: Mutex<Vec<String>>,
    /// After this time, the host no longer waits for subscriptions and handlers that are only slow.
    /// It stays unready if all subscriptions have failed.
    deadline: Instant,
    /// Set once a subscription has started, or the host has stopped waiting for one. Never cleared,
    /// because an outage of a broker would then make all hosts unready together.
    has_worked: AtomicBool,
}

/// How far a subscription has come since the host's start, from worst to best.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Failed,
    Pending,
    Started,
}

impl Start {
    /// Checks the readiness until the host is ready. So `has_worked` is set when a subscription
    /// starts, even if nobody requests `/readyz` at that time.
    async fn follow(self: Arc<Self>, services: Services) {
        while self.readiness(&services) != Readiness::Ready {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    fn readiness(&self, services: &Services) -> Readiness {
        let is_patient = Instant::now() < self.deadline;
        if !self.has_worked.load(Ordering::Relaxed) {
            let mut subscriptions = services.registry.all();
            subscriptions.retain(|it| !it.config.source.endpoint.connection.is_backlog());
            match subscriptions.iter().filter_map(|it| progress_of(it, services)).max() {
                Some(Progress::Failed) => return Readiness::SubscriptionsFailed,
                Some(Progress::Pending) if is_patient => return Readiness::Starting,
                _ => self.has_worked.store(true, Ordering::Relaxed),
            }
        }

        let mut loading = self.loading.lock();
        loading.retain(|name| services.handler(name).is_some_and(|it| it.is_loading()));
        if is_patient && !loading.is_empty() { Readiness::Starting } else { Readiness::Ready }
    }
}

/// `None` if the subscription shouldn't run: it is paused, its tenant is suspended, or it waits for
/// a first deployment.
fn progress_of(subscription: &SubscriptionState, services: &Services) -> Option<Progress> {
    let config = &subscription.config;
    let handlers = Vec::from_iter(config.handlers().filter_map(|name| services.handler(name)));
    if subscription.is_paused()
        || services.tenant_data.records.suspension(&config.tenant).is_some()
        || handlers.iter().any(|handler| handler.is_undeployed())
    {
        return None;
    }

    // A subscription whose handler is still being loaded hasn't failed. It is only slow.
    Some(match subscription.status().condition {
        Condition::Starting => Progress::Pending,
        Condition::Waiting if subscription.waits_for_loading() => Progress::Pending,
        Condition::Waiting => Progress::Failed,
        _ => Progress::Started,
    })
}

/// Checks whether the store works. A check writes to the disk, so it runs only at the start, and
/// while the store fails, to notice when the store works again.
async fn check_store(state: Arc<dyn KeyStore>) {
    let _ = state.check().await;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if state.has_failed() {
            let _ = state.check().await;
        }
    }
}
