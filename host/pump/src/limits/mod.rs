//! The limits on the calls of a subscription: how many run concurrently, and how often one starts.
//!
//! A receive reserves a [`Slot`] for each message that it asks for, so that the message can start
//! as soon as it arrives. Some of the concurrency limits are *shared* with other subscriptions: the
//! tenant's and the handler's. A message that has to wait frees its permits for those, and acquires
//! them again before its call. It still counts towards its own subscription's `concurrency`.
//!
//! The shared limits count calls, not messages. So with `batch`, a receive doesn't reserve them.
//! Instead, each batch gets a slot for its call.
//!
//! A redriven message arrives without a receive.

pub(crate) mod concurrency;
pub(crate) mod hold;
pub(crate) mod memory;
pub(crate) mod rate;
pub(crate) mod shared;
pub(crate) mod spare;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::select_all;
use pumphouse_contract::Mono;
use pumphouse_contract::batch::{self, BatchSettings, messages_per_call};
use pumphouse_contract::concurrency::{FoundConcurrency, HeldBy};
use tokio::sync::OwnedSemaphorePermit;

use self::concurrency::Concurrency;
use self::memory::ReceivedMessages;
use self::rate::{CallPermit, RateLimiter};
use self::shared::SharedLimit;
use crate::carryover::Carryover;
use crate::settings::{BindingSettings, Subscription};

/// A receive normally asks for no more messages than the sandbox has room to handle. That limit is
/// lifted after this many messages in a row have needed no call, for example because they were
/// duplicates.
const MIN_MESSAGES_WITHOUT_CALL: usize = 100;

/// The right to process one message: one permit for each concurrency limit. Dropping it lets the
/// next message start.
#[derive(Debug, Default)]
pub(crate) struct Slot {
    /// A permit of the subscription's `concurrency`. `None` for a redriven message or a batch.
    own: Option<OwnedSemaphorePermit>,
    /// A permit of [`BindingLimits::calls`], from just before the call.
    call: Option<OwnedSemaphorePermit>,
    /// A permit of [`BindingLimits::handler`], from just before the call.
    handler: Option<OwnedSemaphorePermit>,
    /// One permit of each shared limit. Empty while the message waits without them.
    shared: Vec<OwnedSemaphorePermit>,
    /// Whether the rate limits already expect the message's next call. A receive announces one call
    /// for each of its messages, and [`BindingLimits::expect_call`] announces all others.
    is_call_expected: bool,
}

impl Slot {
    pub(crate) fn new(own: OwnedSemaphorePermit, shared: Vec<OwnedSemaphorePermit>) -> Self {
        Self { own: Some(own), call: None, handler: None, shared, is_call_expected: true }
    }

    /// Lets other subscriptions use the shared permits until [`BindingLimits::acquire`]. A message
    /// must call this before it waits for another message, which may need these permits to finish.
    pub(crate) fn free_shared(&mut self) {
        self.end_call();
        self.shared.clear();
    }

    /// Frees all permits.
    pub(crate) fn free(&mut self) {
        *self = Self::default();
    }

    /// Tells the rate limits that the expected call starts now.
    pub(crate) fn start_call(&mut self, permits: Vec<CallPermit<'_>>) {
        permits.into_iter().for_each(CallPermit::start_call);
        self.is_call_expected = false;
    }

    /// Frees the permits of the call, so that another message can start its call.
    pub(crate) fn end_call(&mut self) {
        (self.call, self.handler) = (None, None);
    }

    /// Swaps the permit of `concurrency` for one from a separate pool for long waits, so that the
    /// pump can receive another message.
    pub(crate) fn set_aside(&mut self, permit: OwnedSemaphorePermit) {
        self.own = Some(permit);
    }
}

/// The limits that apply to every message of a subscription. A receive reserves them.
pub(crate) struct Limits {
    /// The limit on messages in progress, within the handlers' own limits on concurrent calls.
    pub(crate) concurrency: Concurrency,
    /// The number of concurrent calls that the subscription's settings allow at its start.
    first_max_calls: usize,
    batch: Option<BatchSettings>,
    /// The handler's limit if there is only one handler, and the tenant's. All subscriptions
    /// acquire a handler's limit before the tenant's, to avoid deadlocks.
    shared: Vec<Arc<SharedLimit>>,
    rate_limiters: Vec<Arc<RateLimiter>>,
    pub(crate) memory: Arc<ReceivedMessages>,
    /// How many messages in a row have needed no call, such as unmatched ones and duplicates.
    messages_without_call: AtomicUsize,
    /// Whether the sandbox had little room before the latest receive.
    pub(crate) is_room_limited: AtomicBool,
}

/// The limits of one binding. A message acquires them just before its call.
pub(crate) struct BindingLimits {
    subscription: Arc<Limits>,
    /// Limits the calls of received and redriven messages together, to `concurrency` and to the
    /// database's `max_connections`. A redrive can't use the permits in `Slot::own` for that
    /// purpose. It might never get one, because receives can keep them all while they wait for
    /// messages.
    calls: Arc<SharedLimit>,
    /// The most that the handler's limits allow for `calls`.
    max_calls: usize,
    /// The handler's limit, if the subscription has several handlers. A receive can't reserve it,
    /// because it doesn't know which handlers its messages will need.
    handler: Option<Arc<SharedLimit>>,
}

impl BindingLimits {
    pub(crate) fn new(
        subscription: &Subscription,
        binding: &BindingSettings,
        of_subscription: Arc<Limits>,
        carryover: &Carryover,
    ) -> Self {
        let limits = [binding.handler.max_calls(), binding.grants.max_connections];
        let max_calls = limits.into_iter().flatten().fold(usize::MAX, usize::min);
        let handler = if subscription.bindings.len() > 1 { binding.limit.clone() } else { None };
        let max = max_calls.min(of_subscription.first_max_calls);
        let calls = carryover.call_limit_of(&binding.handler_name(), max);
        Self { subscription: of_subscription, calls, max_calls, handler }
    }

    /// Follows a concurrency that the subscription has found.
    pub(crate) fn set_concurrency(&self, messages: usize) {
        self.calls.set_max(messages.min(self.max_calls));
    }

    /// Lowers a found concurrency, also for the messages that the host has already.
    pub(crate) fn record_throttling(&self, started: Mono, hold: Duration, now: Mono) {
        if let Some(found) = self.subscription.concurrency.record_throttling(started, hold, now) {
            self.set_concurrency(found.limit);
        }
    }

    /// Acquires the permits that a slot still needs for a call. Cancel-safe.
    pub(crate) async fn acquire(&self, slot: &mut Slot) {
        // The waits are boxed, because they are large and few messages need them.
        if slot.call.is_none() {
            slot.call = self.calls.try_acquire();
        }
        if slot.call.is_none() {
            slot.free_shared(); // other subscriptions must not wait for this one's connections
            slot.call = Some(Box::pin(self.calls.acquire()).await);
        }

        if let (Some(limit), None) = (&self.handler, &slot.handler) {
            slot.handler = limit.try_acquire();
            if slot.handler.is_none() {
                // To avoid a deadlock, never wait for the handler's limit while holding the
                // tenant's.
                slot.shared.clear();
                slot.handler = Some(Box::pin(limit.acquire()).await);
            }
        }

        if slot.shared.len() < self.subscription.shared.len() {
            slot.shared = Box::pin(acquire_all(&self.subscription.shared)).await;
        }
    }

    /// Announces the message's next call to the rate limits, unless they already expect it.
    pub(crate) fn expect_call(&self, slot: &mut Slot) {
        if !slot.is_call_expected {
            self.subscription.expect_calls(1);
            slot.is_call_expected = true;
        }
    }

    /// Waits until the rate limits allow a call. Cancel-safe.
    pub(crate) async fn wait_to_call(&self, slot: &mut Slot) -> Vec<CallPermit<'_>> {
        self.expect_call(slot);

        let mut permits = Vec::new();
        for limiter in &self.subscription.rate_limiters {
            permits.push(Box::pin(limiter.wait_to_call()).await);
        }
        permits
    }
}

impl Limits {
    pub(crate) fn new(subscription: &Subscription, carryover: &Carryover) -> Self {
        // Find the handlers whose limits on calls also limit how many messages the subscription
        // receives. That is true of a subscription's only handler, and of a handler without a
        // `when`, which gets every message. If leases can't be extended, it is true of all
        // handlers, because a received message then can't wait for a busy one.
        let can_wait = subscription.source.capabilities().extends_lease;
        let all_apply = subscription.bindings.len() == 1 || !can_wait;
        let limiting =
            subscription.bindings.iter().filter(|it| all_apply || it.condition.is_empty());
        let max_calls = limiting.filter_map(|binding| binding.handler.max_calls());

        let mut shared = subscription.limits.clone();
        if let [BindingSettings { limit: Some(limit), .. }] = &*subscription.bindings {
            shared.insert(0, limit.clone());
        }

        let batch = subscription.settings.batch;
        let max_messages = max_calls.map(|calls| calls.saturating_mul(messages_per_call(batch)));
        let max_messages = max_messages.fold(usize::MAX, usize::min);
        let (clock, finder) = (&*subscription.clock, &carryover.finder);
        let concurrency = match &subscription.spare_calls {
            None => Concurrency::fixed(max_messages.min(subscription.settings.concurrency), finder),
            Some(spare) => Concurrency::up_to(max_messages, spare, clock, finder),
        };
        Self {
            concurrency,
            first_max_calls: batch::max_calls(batch, subscription.settings.concurrency),
            batch,
            shared,
            rate_limiters: subscription.rate_limiters.clone(),
            memory: ReceivedMessages::new(&subscription.message_memory),
            messages_without_call: AtomicUsize::new(0),
            is_room_limited: AtomicBool::new(false),
        }
    }

    /// Counts a message that was handled or rejected.
    pub(crate) fn count_message(&self, had_call: bool) {
        if had_call {
            self.messages_without_call.store(0, Relaxed);
        } else {
            self.messages_without_call.fetch_add(1, Relaxed);
        }
    }

    /// Whether the next messages will probably need calls, and so room in the sandbox.
    pub(crate) fn messages_need_calls(&self) -> bool {
        self.messages_without_call.load(Relaxed) < MIN_MESSAGES_WITHOUT_CALL
    }

    /// What the status shows of a found concurrency.
    pub(crate) fn found_concurrency(&self) -> Option<FoundConcurrency> {
        let mut found = self.concurrency.found()?;
        // The rule can't tell the wait for a rate limit from a slow server.
        if found.held_by == Some(HeldBy::SlowerCalls)
            && self.rate_limiters.iter().any(|limiter| limiter.delays_calls())
        {
            found.held_by = Some(HeldBy::Rate);
        }
        // A higher limit wouldn't help.
        if found.held_by == Some(HeldBy::Limit) && self.is_room_limited.load(Relaxed) {
            found.held_by = Some(HeldBy::Processors);
        }
        Some(found)
    }

    /// The maximum number of messages in progress.
    pub(crate) fn max_messages(&self) -> usize {
        self.reserved().iter().map(|limit| limit.max()).fold(self.concurrency.limit(), usize::min)
    }

    /// The maximum number of concurrent calls, without those that the subscription may grow by.
    pub(crate) fn max_calls(&self) -> usize {
        let shared = self.shared.iter().map(|limit| limit.max());
        shared.fold(self.first_max_calls.min(self.concurrency.limit()), usize::min)
    }

    /// The number of messages that this many calls can take.
    pub(crate) fn messages_in(&self, calls: usize) -> usize {
        calls.saturating_mul(messages_per_call(self.batch))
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

    /// Announces a call for each of these messages, so that the rate limits delay further receives.
    pub(crate) fn expect_calls(&self, messages: usize) {
        self.rate_limiters.iter().for_each(|limiter| limiter.add_received(messages));
    }

    /// Takes back one call that `expect_calls` has announced, because its message matches no
    /// handler.
    pub(crate) fn cancel_expected_call(&self) {
        self.rate_limiters.iter().for_each(|limiter| limiter.remove_received());
    }

    /// The shared limits that a receive reserves for each message.
    fn reserved(&self) -> &[Arc<SharedLimit>] {
        if self.batch.is_some() { &[] } else { &self.shared }
    }

    pub(crate) fn try_reserve_shared(&self) -> Option<Vec<OwnedSemaphorePermit>> {
        self.reserved().iter().map(|limit| limit.try_acquire()).collect()
    }

    pub(crate) async fn reserve_shared(&self) -> Vec<OwnedSemaphorePermit> {
        acquire_all(self.reserved()).await
    }

    /// Whether a receive reserves limits that other subscriptions share.
    pub(crate) fn are_shared(&self) -> bool {
        !self.reserved().is_empty()
    }

    /// Whether a task is waiting for one of the shared limits that receives reserve.
    pub(crate) fn are_wanted(&self) -> bool {
        self.reserved().iter().any(|limit| limit.is_wanted())
    }

    /// Waits until `are_wanted` is true. Call it only if `are_shared` is true, or it panics.
    pub(crate) async fn wait_until_wanted(&self) {
        select_all(self.reserved().iter().map(|limit| Box::pin(limit.wanted()))).await;
    }
}

async fn acquire_all(limits: &[Arc<SharedLimit>]) -> Vec<OwnedSemaphorePermit> {
    let mut permits = Vec::with_capacity(limits.len());
    for limit in limits {
        permits.push(limit.acquire().await);
    }
    permits
}
