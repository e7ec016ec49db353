//! Whether a pump can receive. Logs each problem once when it starts and once when it ends.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use pumphouse_contract::ports::{Condition, ReceiveError, StateError};
use pumphouse_contract::{Backoff, Jitter, Mono};

/// The delays between failed receives.
const RECEIVE_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(200),
    max: Duration::from_secs(10),
    jitter: Jitter::Equal,
};

#[derive(Debug)]
struct State {
    condition: Condition,
    /// Why the last receive failed.
    receive_error: Option<ReceiveError>,
    /// Why the state store can't be used. The pump receives nothing meanwhile.
    state_store_error: Option<String>,
    /// When the last receive ended, or the last pause.
    last_receive: Mono,
}

#[derive(Debug)]
pub(crate) struct Health(Mutex<State>);

impl Default for Health {
    fn default() -> Self {
        Self(Mutex::new(State {
            condition: Condition::Starting,
            receive_error: None,
            state_store_error: None,
            last_receive: Mono(Duration::ZERO),
        }))
    }
}

impl Health {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// The condition, and why the pump waits.
    pub(crate) fn status(&self) -> (Condition, Option<String>) {
        let state = self.state();
        match (state.condition, &state.state_store_error) {
            (Condition::Starting | Condition::Running, Some(error)) => {
                (Condition::Waiting, Some(error.clone()))
            }
            (condition, _) => (condition, state.receive_error.as_ref().map(ToString::to_string)),
        }
    }

    /// Whether the last receive succeeded and nothing has failed since. False at the start.
    pub(crate) fn is_connected(&self) -> bool {
        let state = self.state();
        match state.condition {
            Condition::Starting | Condition::Waiting => false,
            Condition::Running
            | Condition::Paused
            | Condition::Held
            | Condition::Probing
            | Condition::Stalled => state.state_store_error.is_none(),
            Condition::Draining | Condition::Stopped => true,
        }
    }

    pub(crate) fn is_source_missing(&self) -> bool {
        let state = self.state();
        state.condition == Condition::Waiting
            && matches!(state.receive_error, Some(ReceiveError::Missing(..)))
    }

    pub(crate) fn set_condition(&self, condition: Condition) {
        self.state().condition = condition;
    }

    pub(crate) fn last_receive(&self) -> Mono {
        self.state().last_receive
    }

    /// Keeps the time of a pause from counting as a stall.
    pub(crate) fn pause_ended(&self, now: Mono) {
        self.state().last_receive = now;
    }

    pub(crate) fn receive_succeeded(&self, subscription: &str, now: Mono) {
        let mut state = self.state();
        state.last_receive = now;
        match state.condition {
            Condition::Starting => tracing::info!(subscription, "receiving"),
            Condition::Waiting => tracing::info!(subscription, "receiving again"),
            _ => return,
        }

        state.condition = Condition::Running;
        state.receive_error = None;
    }

    pub(crate) fn receive_failed(&self, subscription: &str, error: ReceiveError) {
        let mut state = self.state();
        if matches!(state.condition, Condition::Draining | Condition::Stopped) {
            return;
        }

        let kind = error.label();
        if state.receive_error.as_ref().is_none_or(|before| before.label() != kind) {
            tracing::warn!(
                subscription,
                kind,
                problem = %error,
                "receive failed; trying again with backoff"
            );
        }

        state.condition = Condition::Waiting;
        state.receive_error = Some(error);
    }

    pub(crate) fn state_store_failed(&self, subscription: &str, error: &StateError) {
        let problem = error.to_string();
        if self.state().state_store_error.replace(problem.clone()).is_none() {
            tracing::error!(
                subscription,
                problem,
                "state store failed; receiving stops until it works"
            );
        }
    }

    pub(crate) fn state_store_works(&self, subscription: &str) {
        if self.state().state_store_error.take().is_some() {
            tracing::info!(subscription, "state store works again");
        }
    }

    pub(crate) fn has_state_store_failed(&self) -> bool {
        self.state().state_store_error.is_some()
    }
}

/// The delay before the next receive after this many consecutive failures.
pub(crate) fn receive_backoff(failures: u32) -> Duration {
    RECEIVE_BACKOFF.reconnect_delay(failures, rand::random())
}
