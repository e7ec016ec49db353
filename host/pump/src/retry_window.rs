//! Remembers in the host's store when a message's `retry.window` started, if its broker doesn't
//! report the time of the first delivery (S-3). That time can't be derived from the delivery count,
//! because handlers choose their own delays.

use std::time::Duration;

use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey, STATE_TTL};
use pumphouse_contract::store::StoreError;
use pumphouse_contract::{Message, Mono};
use tokio::time::timeout;

use crate::settings::Subscription;

/// How long a message waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(1);
/// The name of a made-up handler whose state serves as a timer. The store can already save that a
/// handler's retry is due after some delay. So when the window starts, we save that this handler is
/// due after [`STATE_TTL`], which is 31 days. If a later delivery finds one minute less than that
/// left, a minute has passed by the store's clock.
const TIMER: &str = "window";

/// The retry window of one message.
pub(crate) struct RetryWindow {
    key: MessageKey,
    /// How much of the window had passed at `loaded_at`.
    elapsed: Duration,
    loaded_at: Mono,
}

impl RetryWindow {
    /// Reads the message's window from the store, or starts it now. `None` if the subscription has
    /// no store for it.
    ///
    /// If the store fails, this delivery assumes that the window has just started. That can only
    /// delay a rejection.
    pub(crate) async fn load_or_start(
        subscription: &Subscription,
        message: &Message,
    ) -> Option<Self> {
        let routing = &subscription.routing;
        let states = routing.states.as_deref()?;
        // Use a separate scope. In the subscription's own scope, the timer would be mistaken for
        // the state of a handler that a reload has removed.
        let scope = format!("{}/{TIMER}", routing.scope);
        let key = MessageKey::new(scope.into(), &message.id, message);

        let elapsed = timeout(STORE_TIMEOUT, read_or_start_timer(states, &key)).await;
        let elapsed = elapsed.ok().and_then(Result::ok).unwrap_or_else(|| {
            tracing::debug!(subscription = &*subscription.name, "start of a retry window not read");
            Duration::ZERO
        });
        Some(Self { key, elapsed, loaded_at: subscription.clock.mono() })
    }

    pub(crate) fn elapsed(&self, now: Mono) -> Duration {
        self.elapsed.saturating_add(now.since(self.loaded_at))
    }

    /// Removes the timer from the store. Call it when the source no longer has the message.
    pub(crate) fn forget(&self, subscription: &Subscription) {
        if let Some(states) = &subscription.routing.states {
            states.forget(self.key.clone());
        }
    }
}

async fn read_or_start_timer(
    states: &dyn BindingStates,
    key: &MessageKey,
) -> Result<Duration, StoreError> {
    if let Some(BindingState::DueIn(left)) = states.load(key).await?.remove(TIMER) {
        return Ok(STATE_TTL.saturating_sub(left));
    }

    states.save(key, TIMER, BindingState::DueIn(STATE_TTL)).await?;
    Ok(Duration::ZERO)
}
