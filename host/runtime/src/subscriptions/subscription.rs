//! One subscription of a running host, with or without a running pump.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_config::Binding;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::{BindingStatus, Condition, Depth, SubscriptionStatus};
use pumphouse_pump::{Handover, Pump, Stopped, Subscription};
use tokio_util::sync::CancellationToken;

/// Whether the subscription's pump runs, or why it doesn't.
enum PumpState {
    /// Not started yet. Contains the problem, if there is one.
    Waiting(Option<String>),
    /// Not started yet, because none of its handlers has been deployed. That is no problem.
    Undeployed,
    Running(Arc<Pump>),
    Stopped,
}

pub(crate) struct SubscriptionState {
    pub(crate) config: pumphouse_config::Subscription,
    /// Whether a reload has removed or changed a binding while the subscription had several. A
    /// remaining handler may then already have finished a message that comes again, so the pump
    /// must ask the store which handlers are done with each message.
    has_lost_binding: bool,
    pump_state: Mutex<PumpState>,
    /// What the pump from before a reload passes on to the new pump. Kept until the new pump
    /// starts.
    predecessor: Mutex<Option<Handover>>,
    /// The error that the repeated checks of the source and destinations have found, such as a
    /// queue that was deleted after the start.
    broker_problem: Mutex<Option<String>>,
    /// The risky and the unverified settings of its source and destinations.
    warnings: Mutex<Vec<String>>,
    /// The source's retention, as its broker last reported it. The pump reads it too.
    pub(crate) retention: Arc<Mutex<Option<Duration>>>,
    /// The last measured depth of a source that isn't embedded.
    source_depth: Mutex<Option<u64>>,
    /// Only changed while `pump_state` is locked.
    is_paused: AtomicBool,
    /// Whether the subscription hasn't started only because its handlers are still being loaded.
    waits_for_loading: AtomicBool,
    /// When the hold in the shared store ends. A handler asks for a hold, on any host, so that its
    /// subscription starts no calls for a while.
    held_until: Mutex<Option<Instant>>,
    /// Cancelled when the subscription stops.
    pub(crate) stopping: CancellationToken,
}

impl SubscriptionState {
    pub(crate) fn new(config: &pumphouse_config::Subscription, replaces: Option<&Self>) -> Self {
        let predecessor = replaces.and_then(|old| {
            old.pump().map(|pump| pump.handover()).or_else(|| old.take_predecessor())
        });
        let has_lost_binding = replaces.is_some_and(|old| {
            let is_lost = |binding| !config.bindings.contains(binding);
            let bindings = &old.config.bindings;
            old.has_lost_binding || (bindings.len() > 1 && bindings.iter().any(is_lost))
        });

        Self {
            config: config.clone(),
            has_lost_binding,
            pump_state: Mutex::new(PumpState::Waiting(None)),
            predecessor: Mutex::new(predecessor),
            broker_problem: Mutex::default(),
            warnings: Mutex::default(),
            retention: Arc::default(),
            source_depth: Mutex::default(),
            is_paused: AtomicBool::new(false),
            waits_for_loading: AtomicBool::new(false),
            held_until: Mutex::default(),
            stopping: CancellationToken::new(),
        }
    }

    fn take_predecessor(&self) -> Option<Handover> {
        self.predecessor.lock().take()
    }

    /// Records why the subscription can't start. Returns whether the problem is new.
    pub(crate) fn set_problem(&self, problem: String) -> bool {
        let mut pump_state = self.pump_state.lock();
        let is_new = match &*pump_state {
            PumpState::Waiting(before) => before.as_ref() != Some(&problem),
            PumpState::Undeployed => true,
            PumpState::Running(..) | PumpState::Stopped => return false,
        };
        *pump_state = PumpState::Waiting(Some(problem));
        is_new
    }

    /// Records that the subscription waits only for its handlers' first deployments. Returns
    /// whether that is new.
    pub(crate) fn set_undeployed(&self) -> bool {
        let mut pump_state = self.pump_state.lock();
        let is_new = matches!(*pump_state, PumpState::Waiting(_));
        if is_new {
            *pump_state = PumpState::Undeployed;
        }
        is_new
    }

    pub(crate) fn waits_for_loading(&self) -> bool {
        self.waits_for_loading.load(Ordering::Relaxed)
    }

    pub(crate) fn set_waits_for_loading(&self, is_waiting: bool) {
        self.waits_for_loading.store(is_waiting, Ordering::Relaxed);
    }

    /// Records the result of checking the source and destinations again. Returns whether it has
    /// changed.
    pub(crate) fn set_broker_problem(&self, problem: Option<String>) -> bool {
        std::mem::replace(&mut *self.broker_problem.lock(), problem.clone()) != problem
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        self.warnings.lock().clone()
    }

    pub(crate) fn set_warnings(&self, warnings: Vec<String>) {
        *self.warnings.lock() = warnings;
    }

    /// Starts the pump, unless the subscription was stopped in the meantime.
    pub(crate) fn start_pump(&self, subscription: Subscription) {
        let mut pump_state = self.pump_state.lock();
        if matches!(*pump_state, PumpState::Waiting(_) | PumpState::Undeployed)
            && !self.stopping.is_cancelled()
        {
            let is_paused = self.is_paused.load(Ordering::Relaxed);
            let pump = match self.take_predecessor() {
                Some(handover) => Pump::start_replacement(handover, subscription, is_paused),
                None if is_paused => Pump::start_paused(subscription),
                None => Pump::start(subscription),
            };
            self.apply_hold(&pump);
            *pump_state = PumpState::Running(Arc::new(pump));
        }
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Relaxed)
    }

    pub(crate) fn set_paused(&self, is_paused: bool) {
        let pump_state = self.pump_state.lock();
        self.is_paused.store(is_paused, Ordering::Relaxed);
        match &*pump_state {
            PumpState::Running(pump) if is_paused => pump.pause(),
            PumpState::Running(pump) => pump.resume(),
            PumpState::Waiting(_) | PumpState::Undeployed | PumpState::Stopped => {}
        }
    }

    /// Makes the pump start no calls until this time, even if the pump itself starts later. Never
    /// shortens a hold that the pump already has.
    pub(crate) fn set_hold(&self, until: Option<Instant>) {
        *self.held_until.lock() = until;
        if let Some(pump) = self.pump() {
            self.apply_hold(&pump);
        }
    }

    fn apply_hold(&self, pump: &Pump) {
        let until = *self.held_until.lock();
        if let Some(rest) = until.and_then(|until| until.checked_duration_since(Instant::now())) {
            pump.hold_for(rest);
        }
    }

    pub(crate) fn pump(&self) -> Option<Arc<Pump>> {
        match &*self.pump_state.lock() {
            PumpState::Running(pump) => Some(pump.clone()),
            PumpState::Waiting(_) | PumpState::Undeployed | PumpState::Stopped => None,
        }
    }

    /// Stops receiving messages.
    pub(crate) fn drain(&self) {
        if let Some(pump) = self.pump() {
            pump.drain();
        }
    }

    /// Starts no more receives. The pump still handles the messages that it has, and those that an
    /// open receive returns.
    pub(crate) fn retire(&self) {
        self.stopping.cancel();
        if let Some(pump) = self.pump() {
            pump.retire();
        }
    }

    /// Stops the subscription within the timeout.
    pub(crate) async fn stop(&self, shutdown_timeout: Duration) -> Stopped {
        self.stopping.cancel();
        match self.pump() {
            Some(pump) => pump.stop(shutdown_timeout).await,
            None => {
                *self.pump_state.lock() = PumpState::Stopped;
                Stopped { clean: true }
            }
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.config.name
    }

    pub(crate) fn has_lost_binding(&self) -> bool {
        self.has_lost_binding
    }

    /// The counts of each handler's outcomes since this method was last called. Omits handlers
    /// without outcomes.
    pub(crate) fn take_counts(&self) -> Vec<(Arc<str>, Counts)> {
        self.pump().map(|pump| pump.take_counts()).unwrap_or_default()
    }

    pub(crate) fn source_depth(&self) -> Option<u64> {
        *self.source_depth.lock()
    }

    pub(crate) fn set_source_depth(&self, depth: Depth) {
        *self.source_depth.lock() = depth.messages;
        if let Some(pump) = self.pump() {
            pump.record_backlog(depth.available);
        }
    }

    pub(crate) fn status(&self) -> SubscriptionStatus {
        let (condition, problem) = match &*self.pump_state.lock() {
            PumpState::Running(pump) => {
                let mut status = pump.status();
                status.problem = status.problem.or_else(|| self.broker_problem.lock().clone());
                return status;
            }
            PumpState::Waiting(None) => (Condition::Starting, None),
            PumpState::Waiting(problem) => (Condition::Waiting, problem.clone()),
            PumpState::Undeployed if self.is_paused.load(Ordering::Relaxed) => {
                (Condition::Paused, None)
            }
            PumpState::Undeployed => (Condition::Undeployed, None),
            PumpState::Stopped => (Condition::Stopped, None),
        };

        // Show the counts from before the reload, because the new pump will continue from them.
        let earlier = self.predecessor.lock().as_ref().map(Handover::status);
        let binding_status = |Binding { handler, .. }: &Binding| {
            let mut bindings = earlier.iter().flat_map(|status| &status.bindings);
            let activity = bindings.find(|it| it.handler == *handler).map(|it| it.activity.clone());
            BindingStatus { handler: handler.clone(), activity: activity.unwrap_or_default() }
        };
        SubscriptionStatus {
            name: self.config.name.clone(),
            condition,
            problem,
            handler: self.config.handler_name(),
            bindings: self.config.bindings.iter().map(binding_status).collect(),
            unmatched: earlier.as_ref().map_or(0, |status| status.unmatched),
            activity: earlier.map(|status| status.activity).unwrap_or_default(),
            ..SubscriptionStatus::default()
        }
    }
}
