//! The limits on the calls of a binding: how many run concurrently, and how often one starts.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::OwnedSemaphorePermit;

use crate::rate_limiter::{CallPermit, RateLimiter};
use crate::settings::Subscription;
use crate::shared_limit::SharedLimit;

/// The right to process one message. Dropping it lets the next message start.
#[derive(Debug, Default)]
pub(crate) struct Slot {
    /// `None` for a redriven message.
    own: Option<OwnedSemaphorePermit>,
    /// A permit of [`Limits::calls`], from just before the call.
    call: Option<OwnedSemaphorePermit>,
    /// One permit of each shared limit. `None` while they are lent.
    shared: Option<Vec<OwnedSemaphorePermit>>,
}

impl Slot {
    pub(crate) fn new(
        own: OwnedSemaphorePermit,
        shared: Option<Vec<OwnedSemaphorePermit>>,
    ) -> Self {
        Self { own: Some(own), call: None, shared }
    }

    /// Lets other subscriptions use the shared permits until [`Limits::prepare_call`]. A message
    /// that waits for another one must lend its slot, because the other one may need it.
    pub(crate) fn lend(&mut self) {
        (self.shared, self.call) = (None, None);
    }

    /// Lets another message start its call. This one makes no further call.
    pub(super) fn end_call(&mut self) {
        self.call = None;
    }

    /// Lets the pump receive another message. `permit` limits the number of such messages.
    pub(super) fn exchange_for(&mut self, permit: OwnedSemaphorePermit) {
        self.own = Some(permit);
    }
}

/// The limits of the subscription, the handler and the tenant.
pub(crate) struct Limits {
    /// The subscription's `concurrency`, or the handler's if that is lower.
    concurrency: usize,
    /// Applies `concurrency` and `max_connections` to the calls of received and redriven messages
    /// together. A redrive can't use the pump's slots, because receives that wait for messages hold
    /// them all.
    calls: Arc<SharedLimit>,
    /// The limits of the handler and the tenant. All subscriptions acquire them in this order, to
    /// avoid deadlocks.
    shared: Vec<Arc<SharedLimit>>,
    rate_limiters: Vec<Arc<RateLimiter>>,
}

impl Limits {
    pub(super) fn new(subscription: &Subscription, calls: Arc<SharedLimit>) -> Self {
        let concurrency = subscription.settings.concurrency;
        let concurrency = subscription.handler.max_calls().unwrap_or(concurrency).min(concurrency);
        calls.set_max(subscription.grants.max_connections.unwrap_or(concurrency).min(concurrency));

        Self {
            concurrency: concurrency.max(1),
            calls,
            shared: subscription.limits.clone(),
            rate_limiters: subscription.rate_limiters.clone(),
        }
    }

    /// The maximum number of concurrent calls, apart from the shared limits.
    pub(crate) fn concurrency(&self) -> usize {
        self.concurrency
    }

    /// The maximum number of concurrent calls.
    pub(crate) fn max_calls(&self) -> usize {
        let shared = self.shared.iter().map(|limit| limit.max());
        shared.fold(self.concurrency, usize::min)
    }

    /// The number of calls that the rate limits let start within this time.
    pub(crate) fn calls_within(&self, time: Duration) -> usize {
        let calls = self.rate_limiters.iter().map(|limiter| limiter.calls_within(time));
        calls.min().unwrap_or(usize::MAX)
    }

    /// Waits until the rate limits allow more messages, and returns how many. Cancel-safe.
    pub(crate) async fn wait_for_rate(&self) -> usize {
        let mut allowed = usize::MAX;
        for limiter in &self.rate_limiters {
            allowed = allowed.min(limiter.wait_to_receive().await);
        }
        allowed
    }

    /// How long a received message may have to wait for the rate limits.
    pub(crate) fn max_rate_wait(&self) -> Duration {
        self.rate_limiters.iter().map(|limiter| limiter.max_wait()).sum()
    }

    /// Counts messages that will need a call towards the rate limits.
    pub(crate) fn add_received(&self, messages: usize) {
        self.rate_limiters.iter().for_each(|limiter| limiter.add_received(messages));
    }

    /// Waits until the rate limits allow a call. Cancel-safe.
    pub(crate) async fn wait_to_call(&self) -> Vec<CallPermit<'_>> {
        let mut permits = Vec::new();
        for limiter in &self.rate_limiters {
            permits.push(Box::pin(limiter.wait_to_call()).await);
        }
        permits
    }

    pub(crate) fn try_acquire_shared(&self) -> Option<Vec<OwnedSemaphorePermit>> {
        self.shared.iter().map(|limit| limit.try_acquire()).collect()
    }

    pub(crate) async fn acquire_shared(&self) -> Vec<OwnedSemaphorePermit> {
        let mut permits = Vec::with_capacity(self.shared.len());
        for limit in &self.shared {
            permits.push(limit.acquire().await);
        }
        permits
    }

    /// Acquires the permits that a slot still needs for a call. Cancel-safe.
    pub(crate) async fn prepare_call(&self, slot: &mut Slot) {
        // The waits are boxed, because they are large and few messages need them.
        if slot.call.is_none() {
            slot.call = self.calls.try_acquire();
        }
        if slot.call.is_none() {
            slot.lend(); // other subscriptions must not wait for this one's connections
            slot.call = Some(Box::pin(self.calls.acquire()).await);
        }
        if slot.shared.is_none() {
            slot.shared = Some(Box::pin(self.acquire_shared()).await);
        }
    }

    /// Whether other subscriptions share some of the limits.
    pub(crate) fn are_shared(&self) -> bool {
        !self.shared.is_empty()
    }

    /// Whether someone waits for a shared limit.
    pub(crate) fn are_wanted(&self) -> bool {
        self.shared.iter().any(|limit| limit.is_wanted())
    }

    /// Waits until someone waits for a shared limit. There must be one.
    pub(crate) async fn wait_until_wanted(&self) {
        select_all(self.shared.iter().map(|limit| Box::pin(limit.wanted()))).await;
    }
}
