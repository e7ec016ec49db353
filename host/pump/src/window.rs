//! Remembers when a message's retry window started, if its broker doesn't report that (S-3). The
//! count can't tell, because handlers choose their own delays.

use std::time::Duration;

use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey, STATE_TTL};
use pumphouse_contract::store::StoreError;
use pumphouse_contract::{Message, Mono};
use tokio::time::timeout;

use crate::settings::Subscription;

/// How long a message waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(1);
/// The start is saved like a binding with this name that is due after [`STATE_TTL`]. The time that
/// is left shows how much has passed, by the store's clock.
const TIMER: &str = "window";

/// The retry window of one message.
pub(crate) struct Window {
    key: MessageKey,
    /// How much of it had passed at `loaded_at`.
    elapsed: Duration,
    loaded_at: Mono,
}

impl Window {
    /// If the store fails, no time has passed as far as this delivery knows. That can only delay a
    /// rejection.
    pub(crate) async fn load_or_start(
        subscription: &Subscription,
        message: &Message,
    ) -> Option<Self> {
        let routing = &subscription.routing;
        let states = routing.states.as_deref()?;
        // In a separate scope, so that it never looks like the state of a removed handler.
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

    /// Called when the source no longer has the message.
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
