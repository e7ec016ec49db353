//! A message that the pump has received. Extends its lease while it waits (C-18), and during its
//! call.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use pumphouse_contract::copy::{count_in_copy, rejected_at};
use pumphouse_contract::ports::{Event, SettleFailure};
use pumphouse_contract::{
    BrokerCount, Count, Decision, Delivery, DeliveryInfo, LeaseBudget, Message, estimate_age,
    full_backoff, short_backoff,
};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::Span;

use crate::binding::{Input, MustRelease, random_jitter};
use crate::context::Context;
use crate::lanes::Requeued;
use crate::limits::Slot;
use crate::log;
use crate::settings::Subscription;
use crate::spans::DeliverySpan;
use crate::window::Window;

/// Delay between failed attempts to extend a lease.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Safety margin below the broker's maximum delay, for rounding and latency.
const DELAY_MARGIN: Duration = Duration::from_secs(2);

/// A delivery that is being processed.
pub(crate) struct Received<'a> {
    context: &'a Context,
    /// Borrowed, to keep the message's future small.
    delivery: &'a mut Delivery,
    /// The broker's count, or the count in a dead letter (C-7).
    count: Count,
    /// Whether the subscription reads the message as a dead letter.
    is_dead_letter: bool,
    /// The deadline of the handler that gets the message.
    deadline: Duration,
    span: DeliverySpan,
    window: Option<Box<Window>>,
}

impl Input for Received<'_> {
    const IS_REDRIVEN: bool = false;

    fn message(&self) -> &Arc<Message> {
        &self.delivery.message
    }

    fn count(&self) -> Count {
        self.count
    }

    fn is_first_delivery(&self) -> bool {
        self.delivery.broker_count.count().0 == 0
    }

    fn decode_error(&self) -> Option<&str> {
        self.delivery.undecodable.as_deref()
    }

    fn info(&self) -> DeliveryInfo {
        let count_advances = self.is_counted() && !self.is_dead_letter;
        DeliveryInfo {
            count: self.count,
            count_advances,
            is_dead_letter: self.is_dead_letter,
            age: Some(self.age(count_advances)),
            max_delay: self.max_delay(),
        }
    }

    fn span(&self) -> Span {
        let count = self.delivery.broker_count.count();
        log::span(self.context.name(), self.message(), count, &self.span)
    }

    fn delivery_span(&self) -> &DeliverySpan {
        &self.span
    }

    fn start_span(&mut self, handler: &str) {
        self.span.start(&self.context.subscription, handler, &self.delivery.message, self.count);
    }

    fn wait_before_call<F: Future>(
        &mut self,
        future: F,
    ) -> impl Future<Output = Result<F::Output, MustRelease>> {
        let context = self.context;
        let lease = &context.subscription.settings.lease;
        let needed = if context.capabilities().extends_lease {
            lease.needed_to_settle()
        } else {
            LeaseBudget { deadline: self.deadline, ..*lease }.needed_to_start()
        };
        self.keep_lease(needed, &context.drain, future)
    }

    async fn wait_for_instance<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease> {
        let unless_paused = pin!(self.context.pause.run_until_lasting(future));
        self.wait_before_call(unless_paused).await?.ok_or(MustRelease)
    }

    fn wait_during_call<F: Future>(
        &mut self,
        future: F,
    ) -> impl Future<Output = Result<F::Output, MustRelease>> {
        let context = self.context;
        let needed = context.subscription.settings.lease.needed_to_settle();
        self.keep_lease(needed, &context.abort, future)
    }

    fn call_aborted(&self) -> Decision {
        log::call_aborted(self.context.name(), self.message(), self.context.abort.is_cancelled());
        self.release_decision()
    }
}

impl<'a> Received<'a> {
    pub(crate) fn new(context: &'a Context, delivery: &'a mut Delivery) -> Self {
        let is_dead_letter = context.subscription.reads_as_dead_letter(&delivery.message);
        let count = if is_dead_letter {
            count_in_copy(&delivery.message.headers)
        } else {
            delivery.broker_count.count()
        };
        Self {
            context,
            delivery,
            count,
            is_dead_letter,
            deadline: Duration::ZERO,
            span: DeliverySpan::default(),
            window: None,
        }
    }

    pub(crate) fn id(&self) -> &str {
        &self.delivery.message.id
    }

    pub(crate) fn delivery(&self) -> &Delivery {
        self.delivery
    }

    /// Whether this is certainly the message's first delivery.
    pub(crate) fn is_new(&self) -> bool {
        self.is_first_delivery() && self.is_counted()
    }

    /// Whether the broker counts this message's deliveries. The capabilities may only repeat what
    /// the configuration claims.
    pub(crate) fn is_counted(&self) -> bool {
        self.context.capabilities().count_advances
            && self.delivery.broker_count != BrokerCount::Unreported
    }

    /// Sets how long the next call may take.
    pub(crate) fn set_deadline(&mut self, deadline: Duration) {
        self.deadline = deadline;
    }

    pub(crate) fn forget_span(&mut self) {
        self.span = DeliverySpan::default();
    }

    pub(crate) fn is_dead_letter(&self) -> bool {
        self.is_dead_letter
    }

    /// The time since the rejection that the message's metadata records. Another host's clock may
    /// be ahead, so this counts in both directions.
    pub(crate) fn time_since_rejection(&self) -> Option<Duration> {
        let rejected_at = rejected_at(&self.delivery.message.headers)?;
        let now = self.context.subscription.clock.wall();
        Some(now.since(rejected_at).max(rejected_at.since(now)))
    }

    /// The decision for a message that must be released without an answer from the handler.
    pub(crate) fn release_decision(&self) -> Decision {
        self.context.subscription.observer.record(Event::ReleasedWithoutCall);
        if self.context.is_releasing() {
            return Decision::RELEASE_NOW;
        }

        let delay = self.short_backoff(self.delivery.broker_count.count());
        Decision::Release { delay, is_shortened: false }
    }

    /// The delay of a message that returns because of a problem outside its handler: the usual
    /// backoff for this count, but ten seconds at most.
    pub(crate) fn short_backoff(&self, count: Count) -> Duration {
        let policy = &self.context.subscription.settings.policy;
        short_backoff(&DeliveryInfo { count, ..self.info() }, policy, random_jitter())
    }

    pub(crate) fn full_backoff(&self) -> Duration {
        full_backoff(&self.info(), &self.context.subscription.settings.policy, random_jitter())
    }

    /// Whether the store keeps the start of the retry window, because the broker doesn't. Without a
    /// counter, every message would need the store, so the window starts at the publication (S-3).
    fn has_window_in_store(&self) -> bool {
        self.context.subscription.settings.policy.window.is_some()
            && self.delivery.first_received_at.is_none()
            && self.context.capabilities().count_advances
            && !self.is_dead_letter
    }

    /// Finds out how much of the retry window has passed. A first delivery needs no store.
    pub(crate) async fn load_window(&mut self) {
        if self.has_window_in_store() && !self.is_new() {
            let window = Box::pin(Window::load_or_start(self.context, self.message())).await;
            self.window = window.map(Box::new);
        }
    }

    pub(crate) fn forget_window(&self) {
        if let Some(window) = &self.window {
            window.forget(self.context);
        }
    }

    /// The time since the message's first delivery, as far as the broker reveals it (S-3).
    fn age(&self, count_advances: bool) -> Duration {
        let Subscription { clock, settings, .. } = &*self.context.subscription;
        if let Some(first_received_at) = self.delivery.first_received_at {
            return clock.wall().since(first_received_at);
        }

        let since_receive = clock.mono().since(self.delivery.lease.received);
        let since_publication = self.message().published_at.map(|time| clock.wall().since(time));
        if self.has_window_in_store() {
            self.window.as_ref().map_or(since_receive, |window| window.elapsed(clock.mono()))
        } else if count_advances {
            estimate_age(self.count, &settings.policy.backoff, since_receive, since_publication)
        } else {
            since_publication.unwrap_or(since_receive)
        }
    }

    /// The longest delay that the broker still accepts for this delivery.
    fn max_delay(&self) -> Duration {
        let capabilities = self.context.capabilities();
        if !capabilities.delay_counts_from_receive {
            return capabilities.max_delay;
        }

        let used = self.context.now().since(self.delivery.lease.received);
        capabilities.max_delay.saturating_sub(used.saturating_add(DELAY_MARGIN))
    }

    /// Keeps a message that is about to be released until this pump has no open receive. Otherwise,
    /// each of them would take the message again, and the broker would count each time. Also
    /// returns if the pump is resumed.
    pub(crate) async fn wait_for_open_receives(&mut self, slot: &mut Slot) {
        let Context { receives, pause, drain, .. } = self.context;
        slot.lend();

        let ended = async {
            tokio::select! {
                () = receives.wait_until_all_end() => {}
                () = pause.wait_until_resumed(), if !drain.is_cancelled() => {}
            }
        };
        // The caller releases the message anyway.
        let _ = self.wait_during_call(ended).await;
    }

    /// Waits for the earlier messages with the same ordering key.
    pub(crate) async fn wait_in_lane(
        &mut self,
        mut turn: oneshot::Receiver<Requeued>,
        slot: &mut Slot,
    ) -> Requeued {
        // Avoids a deadlock: the message ahead may wait for this slot for as long as it can extend
        // its lease.
        if self.context.capabilities().extends_lease {
            slot.lend();
        }

        let requeued = match self.wait_before_call(&mut turn).await {
            Ok(requeued) => requeued,
            // Messages of a key are also released in their order.
            Err(MustRelease) => turn.await,
        };
        requeued.unwrap_or_default()
    }

    /// Waits for a future, and renews the lease whenever half of it is over. That leaves time for
    /// further attempts if the broker is briefly unavailable. Fails if less than `needed` remains
    /// and the lease can't be extended.
    async fn keep_lease<F: Future>(
        &mut self,
        needed: Duration,
        stop: &CancellationToken,
        future: F,
    ) -> Result<F::Output, MustRelease> {
        let half = self.context.subscription.settings.lease.renewable_length() / 2;
        let mut may_renew = self.context.capabilities().extends_lease;
        let mut future = pin!(future);

        loop {
            let left = self.delivery.lease.left(self.context.now());
            let spare = left.saturating_sub(needed);
            if spare.is_zero() {
                Box::pin(self.extend_lease()).await?;
                continue;
            }

            // Most futures are ready immediately and need no timer.
            if let Some(output) = (&mut future).now_or_never() {
                return Ok(output);
            }
            let renew_in =
                if may_renew { left.saturating_sub(half).max(RETRY_PAUSE) } else { spare };
            tokio::select! {
                biased;
                output = &mut future => return Ok(output),
                () = stop.cancelled() => return Err(MustRelease),
                () = sleep(renew_in.min(spare)) => {}
            }

            if renew_in < spare {
                let result = Box::pin(self.try_extend_lease()).await;
                may_renew = matches!(result, Ok(()) | Err(SettleFailure::Retry));
            }
        }
    }

    /// Extends the lease. Retries until it ends.
    async fn extend_lease(&mut self) -> Result<(), MustRelease> {
        if !self.context.capabilities().extends_lease {
            return Err(MustRelease);
        }

        while !self.delivery.lease.left(self.context.now()).is_zero() {
            match self.try_extend_lease().await {
                Ok(()) => return Ok(()),
                Err(SettleFailure::Retry) => sleep(RETRY_PAUSE).await,
                Err(SettleFailure::Gone | SettleFailure::Refused) => break,
            }
        }

        log::lease_lost(self.context.name(), self.message());
        Err(MustRelease)
    }

    async fn try_extend_lease(&mut self) -> Result<(), SettleFailure> {
        let Subscription { source, settings, clock, .. } = &*self.context.subscription;
        let lease = &settings.lease;
        let now = clock.mono();

        let mut length = lease.renewable_length();
        // Some brokers count the maximum from the receive, others from each extension.
        if source.capabilities().delay_counts_from_receive {
            length = length.min(self.max_delay());
        }
        if length <= self.delivery.lease.left(now).max(lease.needed_to_settle()) {
            return Err(SettleFailure::Refused);
        }

        let request = source.extend(self.delivery.receipt.clone(), length);
        let result = timeout(lease.settle_timeout, request).await.or(Err(SettleFailure::Retry))?;
        result.map_err(|error| error.failure)?;

        self.delivery.lease.until = now.plus(length);
        Ok(())
    }
}
