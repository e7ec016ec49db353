//! One subscription of a running host, with or without a running pump.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use pumphouse_contract::ports::{Condition, Source, SubscriptionStatus};
use pumphouse_pump::{Pump, Stopped};
use tokio_util::sync::CancellationToken;

enum State {
    /// Not started yet. Contains the problem, if there is one.
    Waiting(Option<String>),
    Pumping(Arc<Pump>, Arc<dyn Source>),
    Stopped,
}

pub(crate) struct Slot {
    name: String,
    handler: String,
    state: Mutex<State>,
    /// Cancelled when the subscription stops.
    pub(crate) stopping: CancellationToken,
}

impl Slot {
    pub(crate) fn new(name: &str, handler: &str) -> Self {
        Self {
            name: name.to_owned(),
            handler: handler.to_owned(),
            state: Mutex::new(State::Waiting(None)),
            stopping: CancellationToken::new(),
        }
    }

    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records why the subscription can't start. Returns whether the problem is new.
    pub(crate) fn waits(&self, problem: String) -> bool {
        match &mut *self.state() {
            State::Waiting(before) => before.replace(problem.clone()).as_ref() != Some(&problem),
            State::Pumping(..) | State::Stopped => false,
        }
    }

    /// Starts the pump, unless the slot was stopped in the meantime.
    pub(crate) fn pump(&self, source: Arc<dyn Source>, start: impl FnOnce() -> Pump) {
        let mut state = self.state();
        if matches!(*state, State::Waiting(_)) {
            *state = State::Pumping(Arc::new(start()), source);
        }
    }

    fn pumping(&self) -> Option<Arc<Pump>> {
        match &*self.state() {
            State::Pumping(pump, _) => Some(pump.clone()),
            State::Waiting(_) | State::Stopped => None,
        }
    }

    /// Whether the pump is running but its source doesn't exist.
    pub(crate) fn is_source_missing(&self) -> bool {
        self.pumping().is_some_and(|pump| pump.is_source_missing())
    }

    /// Stops receiving messages.
    pub(crate) fn drain(&self) {
        if let Some(pump) = self.pumping() {
            pump.drain();
        }
    }

    /// Aborts the calls in progress.
    pub(crate) fn abort(&self) {
        if let Some(pump) = self.pumping() {
            pump.abort();
        }
    }

    /// Stops the subscription within the timeout.
    pub(crate) async fn stop(&self, shutdown_timeout: Duration) -> Stopped {
        self.stopping.cancel();
        match self.pumping() {
            Some(pump) => pump.stop(shutdown_timeout).await,
            None => {
                *self.state() = State::Stopped;
                Stopped { clean: true }
            }
        }
    }

    /// The source, if the pump was started.
    pub(crate) fn source(&self) -> Option<Arc<dyn Source>> {
        match &*self.state() {
            State::Pumping(_, source) => Some(source.clone()),
            State::Waiting(_) | State::Stopped => None,
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn status(&self) -> SubscriptionStatus {
        let (condition, problem) = match &*self.state() {
            State::Pumping(pump, _) => return pump.status(),
            State::Waiting(None) => (Condition::Starting, None),
            State::Waiting(problem) => (Condition::Waiting, problem.clone()),
            State::Stopped => (Condition::Stopped, None),
        };
        SubscriptionStatus {
            name: self.name.clone(),
            condition,
            problem,
            in_flight: 0,
            oldest_in_progress: None,
            handler: self.handler.clone(),
        }
    }
}
