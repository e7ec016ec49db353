//! The schedule of a message that goes to several bindings: which of them are done, and when the
//! others are due. The store remembers it between deliveries (C-20).
//!
//! A wait fails with `Recalled` if a shutdown or a lost lease cancels it.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use pumphouse_contract::ports::Action;
use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey, combine};
use pumphouse_contract::store::StoreResult;
use tokio::time::{Instant, sleep, timeout};

use crate::binding::Binding;
use crate::context::Context;
use crate::health::{Dependency, OUTAGE_RETRY_DELAY};
use crate::incoming::Incoming;
use crate::waiter::{GRACE, Recalled, Waiter};

/// A state under this name means that a binding has rejected the message, and that there is no
/// destination for it. When all bindings are done, the host then reports the message to its broker
/// as rejected, instead of acknowledged (C-12). States are saved by handler name, but this name
/// can't clash with a real one, because those contain a slash.
const REJECTION_MARK: &str = "rejected";

/// The states of one message's bindings during one delivery.
pub(crate) struct Schedule<'a> {
    context: &'a Context,
    key: MessageKey,
    /// When each handler that isn't done is due.
    due: BTreeMap<&'a str, Instant>,
    /// How long it took to save each handler's state. The store starts the delay when it writes, so
    /// its due time may be this much later than ours. A redelivery before the store's due time
    /// wouldn't call the handler, so the release adds this duration to its delay.
    save_durations: BTreeMap<&'a str, Duration>,
    /// Whether the store may have states for the message.
    is_stored: bool,
    /// Whether an earlier delivery has called [`Self::save_rejection`].
    pub(crate) was_rejected: bool,
    backoff: Option<SharedBackoff>,
}

/// The backoff of all bindings that fail in one delivery. With separate backoffs, the message would
/// be redelivered once for each binding, and reach `max_deliveries` sooner.
struct SharedBackoff {
    delay: Duration,
    /// When these bindings are due: `delay` after the first of them failed. The same time is saved
    /// for all, so the next delivery calls them all.
    due: Instant,
    /// When the broker should deliver the message again: `delay` after the last failure, so that
    /// the last binding gets its full backoff too.
    redeliver_at: Instant,
}

impl<'a> Schedule<'a> {
    /// Asks the store about earlier deliveries, if there were any. A binding that it doesn't know
    /// is due now.
    pub(crate) async fn load(
        context: &'a Context,
        bindings: &[&'a Binding],
        incoming: &Incoming<'_>,
        waiter: &mut Waiter<'_>,
    ) -> Result<Self, Recalled> {
        let routing = &context.subscription.routing;
        let key = MessageKey::new(routing.scope.clone(), &incoming.message.id, incoming.message);

        let mut saved = BTreeMap::new();
        if let Some(states) = routing.states.as_deref()
            && !incoming.is_first_delivery()
        {
            let request = retry(context, || states.load(&key));
            saved = wait_for_store(waiter, request).await?;
        }

        let mut schedule = Self {
            context,
            key,
            due: BTreeMap::new(),
            save_durations: BTreeMap::new(),
            is_stored: !saved.is_empty(),
            was_rejected: saved.contains_key(REJECTION_MARK),
            backoff: None,
        };
        for binding in bindings {
            let state = saved.remove(binding.name());
            schedule.set(binding, state.unwrap_or(BindingState::DueIn(Duration::ZERO)));
        }
        Ok(schedule)
    }

    pub(crate) fn state(&self, binding: &Binding) -> BindingState {
        self.due.get(binding.name()).map_or(BindingState::Done, state_if_due_at)
    }

    pub(crate) fn set(&mut self, binding: &'a Binding, state: BindingState) {
        match state {
            BindingState::Done => self.due.remove(binding.name()),
            BindingState::DueIn(delay) => self.due.insert(binding.name(), Instant::now() + delay),
        };
    }

    /// Makes a binding wait for the shared backoff. The first binding that backs off in this
    /// delivery sets the delay for all, and later values of `delay` are ignored.
    pub(crate) fn back_off(&mut self, binding: &'a Binding, delay: Duration) {
        let now = Instant::now();
        let due = now + delay;
        let backoff = self.backoff.get_or_insert(SharedBackoff { delay, due, redeliver_at: due });

        backoff.redeliver_at = now + backoff.delay;
        self.due.insert(binding.name(), backoff.due);
    }

    /// The action for the broker: remove the message if all bindings are done, and otherwise
    /// release it until the first one is due.
    pub(crate) fn action(&self) -> Action {
        combine(self.due.iter().map(|(name, due)| {
            let redeliver_at = match &self.backoff {
                Some(backoff) if backoff.due == *due => backoff.redeliver_at,
                Some(_) | None => *due,
            };
            let save_duration = self.save_durations.get(name).copied().unwrap_or_default();
            state_if_due_at(&(redeliver_at + save_duration))
        }))
    }

    /// Saves a binding's state. Retries until the message is recalled.
    pub(crate) async fn save(
        &mut self,
        binding: &'a Binding,
        waiter: &mut Waiter<'_>,
    ) -> Result<(), Recalled> {
        let Some(states) = self.states() else { return Ok(()) };
        self.is_stored = true;

        let save = || -> StoreResult<'_, Duration> {
            let started = Instant::now();
            let request = states.save(&self.key, binding.name(), self.state(binding));
            Box::pin(async move { request.await.map(|()| started.elapsed()) })
        };
        let duration = wait_for_store(waiter, retry(self.context, save)).await?;
        self.save_durations.insert(binding.name(), duration);
        Ok(())
    }

    /// Saves that the message must be rejected at its source when all bindings are done. Retries
    /// until the message is recalled.
    pub(crate) async fn save_rejection(&mut self, waiter: &mut Waiter<'_>) -> Result<(), Recalled> {
        let Some(states) = self.states() else { return Ok(()) };
        self.is_stored = true;

        let save = || states.save(&self.key, REJECTION_MARK, BindingState::Done);
        wait_for_store(waiter, retry(self.context, save)).await
    }

    /// Removes the states of a message that its source no longer has.
    pub(crate) fn forget(self) {
        if let (Some(states), true) = (self.states(), self.is_stored) {
            states.forget(self.key);
        }
    }

    fn states(&self) -> Option<&'a dyn BindingStates> {
        self.context.subscription.routing.states.as_deref()
    }
}

fn state_if_due_at(time: &Instant) -> BindingState {
    BindingState::DueIn(time.saturating_duration_since(Instant::now()))
}

/// Waits until states can be saved again, if that has failed. Cancel-safe.
pub(crate) async fn wait_until_store_works(context: &Context) {
    let routing = &context.subscription.routing;
    if let Some(states) = &routing.states
        && context.health.is_unavailable(&Dependency::BindingStates)
    {
        sleep(OUTAGE_RETRY_DELAY).await;

        // Test the store with a dummy write. Its key has an empty `scope`, so that no subscription
        // takes it for a real state.
        let probe = MessageKey { scope: "".into(), hash: rand::random() };
        retry(context, || states.save(&probe, "", BindingState::Done)).await;
        states.forget(probe);
        context.health.end_outage(&Dependency::BindingStates);
    }
}

/// Repeats a request until it succeeds. The first failure stops the subscription from receiving,
/// until [`wait_until_store_works`] returns.
async fn retry<'a, T>(context: &Context, request: impl Fn() -> StoreResult<'a, T>) -> T {
    loop {
        match request().await {
            Ok(value) => return value,
            Err(error) => {
                context.health.record_outage(&Dependency::BindingStates, &error.to_string());
                sleep(OUTAGE_RETRY_DELAY).await;
            }
        }
    }
}

/// Waits for a request to the store. After a recall, the request still gets [`GRACE`] to finish,
/// because an unsaved result would repeat a call.
async fn wait_for_store<T>(
    waiter: &mut Waiter<'_>,
    request: impl Future<Output = T>,
) -> Result<T, Recalled> {
    let mut request = pin!(request);
    match waiter.idle_if_slow(&mut request).await {
        Ok(value) => Ok(value),
        Err(Recalled) => timeout(GRACE, request).await.or(Err(Recalled)),
    }
}
