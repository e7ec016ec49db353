//! Tracks whether a pump can reach its broker and its other dependencies. Logs each problem once
//! when it starts and once when it ends.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Mono;
use pumphouse_contract::ports::{Condition, ReceiveError};
use pumphouse_contract::text::shorten;
use tracing::{error, info, warn};

use crate::record::log::MAX_TEXT_BYTES;

/// The delay between tries while a database or a destination is unavailable.
pub(crate) const OUTAGE_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Something that a subscription needs to handle its messages.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Dependency {
    /// The host's store, where it records handled messages for deduplication.
    KeyStore,
    /// The host's store, where it records which of a message's several handlers are done.
    BindingStates,
    /// A handler's database.
    Database { handler: Arc<str> },
    /// The destination with this name in a handler's `grants.publish`.
    Destination { handler: Arc<str>, name: Arc<str> },
    /// Room in a destination for dead letters.
    RoomForDeadLetters,
}

impl Dependency {
    /// The handler that needs this dependency. `None` if it belongs to no single handler.
    pub(crate) fn handler(&self) -> Option<&str> {
        match self {
            Self::KeyStore | Self::BindingStates | Self::RoomForDeadLetters => None,
            Self::Database { handler } | Self::Destination { handler, .. } => Some(handler),
        }
    }
}

#[derive(Debug)]
struct Readiness {
    condition: Condition,
    /// Why the last receive failed.
    receive_error: Option<ReceiveError>,
    /// The dependencies that are unavailable, and why. The pump receives nothing meanwhile.
    outages: BTreeMap<Dependency, String>,
    /// When the last receive or pause ended, or else when the pump started.
    last_receive: Mono,
    backlog: Option<Backlog>,
}

/// Messages that the broker counts in the source, while it answers every receive with none.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Backlog {
    pub(crate) messages: u64,
    /// From the first measurement that found them to the latest.
    pub(crate) duration: Duration,
    measured_at: Mono,
}

#[derive(Debug)]
pub(crate) struct Health {
    subscription: Arc<str>,
    state: Mutex<Readiness>,
    /// The number of [`WaitingRejection`]s.
    waiting_rejections: Mutex<usize>,
}

/// A rejected message that waits for room in its destination. The outage ends with the last one.
pub(crate) struct WaitingRejection<'a>(&'a Health);

impl Drop for WaitingRejection<'_> {
    fn drop(&mut self) {
        let mut waiting = self.0.waiting_rejections.lock();
        *waiting -= 1;
        if *waiting == 0 {
            self.0.end_outage(&Dependency::RoomForDeadLetters);
        }
    }
}

impl Health {
    pub(crate) fn new(subscription: Arc<str>, now: Mono) -> Self {
        let state = Mutex::new(Readiness {
            condition: Condition::Starting,
            receive_error: None,
            outages: BTreeMap::new(),
            last_receive: now,
            backlog: None,
        });
        Self { subscription, state, waiting_rejections: Mutex::new(0) }
    }

    /// The condition, and why the pump waits. `describe` adds a handler's name to its problem.
    pub(crate) fn status(
        &self,
        describe: impl Fn(&str, &str) -> String,
    ) -> (Condition, Option<String>) {
        let state = self.state.lock();
        match (state.condition, state.outages.first_key_value()) {
            (Condition::Starting | Condition::Running, Some((dependency, error))) => {
                let described = dependency.handler().map(|handler| describe(handler, error));
                (Condition::Waiting, described.or_else(|| Some(error.clone())))
            }
            (condition, _) => (condition, state.receive_error.as_ref().map(ToString::to_string)),
        }
    }

    /// Whether the last receive succeeded and nothing has failed since. False at the start, and
    /// always true during a shutdown.
    pub(crate) fn is_connected(&self) -> bool {
        let state = self.state.lock();
        match state.condition {
            Condition::Starting | Condition::Undeployed | Condition::Waiting => false,
            Condition::Running
            | Condition::Paused
            | Condition::Held
            | Condition::OverQuota
            | Condition::Failing
            | Condition::Stalled => state.outages.is_empty(),
            Condition::Draining | Condition::Stopped => true,
        }
    }

    pub(crate) fn set_condition(&self, condition: Condition) {
        self.state.lock().condition = condition;
    }

    pub(crate) fn last_receive(&self) -> Mono {
        self.state.lock().last_receive
    }

    /// Restarts the time since the last receive, so that the status doesn't report the pause as a
    /// stall.
    pub(crate) fn pause_ended(&self, now: Mono) {
        let mut state = self.state.lock();
        (state.last_receive, state.backlog) = (now, None);
    }

    pub(crate) fn backlog(&self) -> Option<Backlog> {
        self.state.lock().backlog
    }

    /// `None` ends the backlog. It starts again if it has shrunk, because somebody else then takes
    /// the messages, or if the pump hasn't asked for any since the last measurement.
    pub(crate) fn record_backlog(&self, messages: Option<u64>, now: Mono) {
        let mut state = self.state.lock();
        let earlier = state.backlog.filter(|earlier| {
            Some(earlier.messages) <= messages && earlier.measured_at < state.last_receive
        });
        let duration =
            earlier.map(|it| it.duration + now.since(it.measured_at)).unwrap_or_default();
        state.backlog = messages.map(|messages| Backlog { messages, duration, measured_at: now });
    }

    pub(crate) fn receive_succeeded(&self, messages: usize, now: Mono) {
        let mut state = self.state.lock();
        state.last_receive = now;
        if messages > 0 {
            state.backlog = None;
        }

        let subscription = &*self.subscription;
        match state.condition {
            Condition::Starting => info!(subscription, "receiving"),
            Condition::Waiting => info!(subscription, "receiving again"),
            _ => return,
        }

        state.condition = Condition::Running;
        state.receive_error = None;
    }

    pub(crate) fn receive_failed(&self, error: ReceiveError) {
        let mut state = self.state.lock();
        if matches!(state.condition, Condition::Draining | Condition::Stopped) {
            return;
        }

        let kind = error.label();
        if state.receive_error.as_ref().is_none_or(|before| before.label() != kind) {
            warn!(
                subscription = &*self.subscription,
                kind,
                problem = %error,
                "receive failed; trying again with backoff"
            );
        }

        state.condition = Condition::Waiting;
        state.receive_error = Some(error);
    }

    pub(crate) fn record_outage(&self, dependency: &Dependency, problem: &str) {
        let problem = shorten(problem, MAX_TEXT_BYTES);
        if self.state.lock().outages.insert(dependency.clone(), problem.clone()).is_some() {
            return;
        }

        let (subscription, handler) = (&*self.subscription, dependency.handler());
        match dependency {
            Dependency::KeyStore | Dependency::BindingStates => {
                error!(subscription, problem, "store failed; receiving stops until it works");
            }
            Dependency::Database { .. } => {
                error!(
                    subscription,
                    handler, problem, "database failed; receiving stops until it works"
                );
            }
            Dependency::Destination { .. } => {
                error!(
                    subscription,
                    handler, problem, "destination failed; receiving stops until it works"
                );
            }
            Dependency::RoomForDeadLetters => {
                error!(
                    subscription,
                    problem, "no room for dead letters; receiving stops until there is"
                );
            }
        }
    }

    pub(crate) fn wait_for_room(&self, problem: &str) -> WaitingRejection<'_> {
        let mut waiting = self.waiting_rejections.lock();
        *waiting += 1;
        self.record_outage(&Dependency::RoomForDeadLetters, problem);
        WaitingRejection(self)
    }

    pub(crate) fn end_outage(&self, dependency: &Dependency) {
        if self.state.lock().outages.remove(dependency).is_none() {
            return;
        }

        let (subscription, handler) = (&*self.subscription, dependency.handler());
        match dependency {
            Dependency::KeyStore | Dependency::BindingStates => {
                info!(subscription, "store works again")
            }
            Dependency::Database { .. } => info!(subscription, handler, "database works again"),
            Dependency::Destination { name, .. } => {
                info!(subscription, handler, destination = &**name, "destination works again");
            }
            Dependency::RoomForDeadLetters => {
                info!(subscription, "no dead letter waits for room any more")
            }
        }
    }

    pub(crate) fn is_unavailable(&self, dependency: &Dependency) -> bool {
        self.state.lock().outages.contains_key(dependency)
    }

    pub(crate) fn has_outage(&self) -> bool {
        !self.state.lock().outages.is_empty()
    }
}
