//! The subscriptions of a running host. Reloads change them, and the admin API shows them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{
    BoxFuture, EffectiveHandler, EffectiveLimits, EffectiveTenant, PublishError, QueuedMessage,
    Queues, SubscriptionStatus, Subscriptions, UnreadQueue,
};
use tokio_util::sync::CancellationToken;

use crate::host::active::{ActiveConfig, Services};
use crate::host::depths;
use crate::host::open::Attempt;
use crate::host::pauses::Pauses;
use crate::host::starter;
use crate::host::subscription::SubscriptionState;

/// The subscriptions by name, and the active configuration.
pub(crate) struct Registry {
    subscriptions: Mutex<BTreeMap<String, Arc<SubscriptionState>>>,
    active: Mutex<Arc<ActiveConfig>>,
    /// Why the last reload failed.
    reload_error: Mutex<Option<String>>,
    pauses: Mutex<Pauses>,
    /// Cancelled when the host stops. No subscription starts after that.
    pub(crate) closing: CancellationToken,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Registry {
    pub(crate) fn new(active: Arc<ActiveConfig>, pauses: Pauses) -> Self {
        Self {
            subscriptions: Mutex::default(),
            active: Mutex::new(active),
            reload_error: Mutex::default(),
            pauses: Mutex::new(pauses),
            closing: CancellationToken::new(),
        }
    }

    pub(crate) fn active(&self) -> Arc<ActiveConfig> {
        lock(&self.active).clone()
    }

    pub(crate) fn set_active(&self, active: Arc<ActiveConfig>) {
        *lock(&self.active) = active;
    }

    /// Starts these subscriptions, unless the host is stopping.
    pub(crate) fn start(&self, attempts: Vec<Attempt>, services: &Services) {
        if self.closing.is_cancelled() {
            return;
        }
        let mut pauses = lock(&self.pauses);
        for attempt in attempts {
            let is_paused = pauses.starts_paused(&attempt.0.name, attempt.0.paused);
            let subscription = starter::start(attempt, services, &self.active(), is_paused);
            lock(&self.subscriptions).insert(subscription.name().to_owned(), subscription);
        }
    }

    pub(crate) fn get(&self, name: &str) -> Option<Arc<SubscriptionState>> {
        lock(&self.subscriptions).get(name).cloned()
    }

    pub(crate) fn remove(&self, name: &str) {
        lock(&self.subscriptions).remove(name);
    }

    pub(crate) fn set_reload_error(&self, error: Option<String>) {
        *lock(&self.reload_error) = error;
    }

    /// All subscriptions, so that callers can use them without holding the lock.
    pub(crate) fn all(&self) -> Vec<Arc<SubscriptionState>> {
        lock(&self.subscriptions).values().cloned().collect()
    }

    pub(crate) fn warn_about_unread_queues(&self) {
        for queue in self.unread_queues().iter().filter(|queue| !queue.is_destination) {
            tracing::warn!(
                queue = queue.name,
                messages = queue.messages,
                "queue has messages but no subscription"
            );
        }
    }

    fn queues(&self, queue: &str) -> Result<Arc<dyn Queues>, PublishError> {
        let missing =
            || PublishError::Missing(queue.to_owned(), "this host has no embedded broker".into());
        self.active().transports.queues().ok_or_else(missing)
    }
}

impl Subscriptions for Registry {
    fn list(&self) -> Vec<SubscriptionStatus> {
        self.all().iter().map(|subscription| subscription.status()).collect()
    }

    fn rejected_configuration(&self) -> Option<String> {
        lock(&self.reload_error).clone()
    }

    fn depths(&self) -> BoxFuture<'_, BTreeMap<String, u64>> {
        Box::pin(async { depths::of_sources(&self.active()).await })
    }

    fn unread_queues(&self) -> Vec<UnreadQueue> {
        depths::unread_queues(&self.active())
    }

    fn set_paused(&self, name: &str, is_paused: bool) -> std::io::Result<()> {
        let mut pauses = lock(&self.pauses);
        self.get(name).inspect(|subscription| subscription.set_paused(is_paused));
        pauses.set(name, is_paused)
    }
}

impl EffectiveLimits for Registry {
    fn tenant(&self, name: &str) -> Option<EffectiveTenant> {
        self.active().config.effective_tenant(name)
    }

    fn handler(&self, name: &str) -> Option<EffectiveHandler> {
        self.active().config.effective_handler(name)
    }
}

impl Queues for Registry {
    fn publish<'a>(
        &'a self,
        queue: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<String, PublishError>> {
        Box::pin(async move { self.queues(queue)?.publish(queue, message).await })
    }

    fn peek<'a>(
        &'a self,
        queue: &'a str,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<QueuedMessage>, PublishError>> {
        Box::pin(async move { self.queues(queue)?.peek(queue, max).await })
    }
}
