//! The state that the parts of a pump share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use pumphouse_contract::ports::{Capabilities, Ordering};
use pumphouse_contract::{Message, Mono};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::activity::ActivityRecorder;
use crate::binding::Binding;
use crate::carryover::Carryover;
use crate::health::Health;
use crate::hold::Hold;
use crate::lanes::Lanes;
use crate::limits::Limits;
use crate::pause::Pause;
use crate::progress::Progress;
use crate::receives::Receives;
use crate::settings::Subscription;
use crate::stall::StallDetector;

/// What receiving, processing, redrives and the status share. State that only one of them needs
/// belongs to that part.
pub(crate) struct Context {
    pub(crate) subscription: Arc<Subscription>,
    pub(crate) bindings: Vec<Binding>,
    /// `TENANT/*`, the name for messages that no handler gets.
    pub(crate) all_handlers: Arc<str>,
    /// Counts those messages.
    pub(crate) unmatched: Arc<ActivityRecorder>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) lanes: Lanes,
    pub(crate) receives: Receives,
    pub(crate) progress: Arc<Progress>,
    pub(crate) health: Arc<Health>,
    pub(crate) carryover: Arc<Carryover>,
    pub(crate) pause: Pause,
    /// Whether the last delivery had no count, although the source should report one (C-8).
    pub(crate) is_count_missing: AtomicBool,
    /// Everything that a shutdown waits for.
    pub(crate) tasks: TaskTracker,
    /// Cancelled to start no more receives. `drain` includes it.
    pub(crate) stop_receiving: CancellationToken,
    /// Cancelled to release the messages whose calls haven't started. Calls in progress continue.
    pub(crate) drain: CancellationToken,
    /// Cancelled to abort calls in progress.
    pub(crate) abort: CancellationToken,
}

impl Context {
    pub(crate) fn new(subscription: Subscription, carryover: Arc<Carryover>) -> Self {
        let subscription = Arc::new(subscription);
        let limits = Arc::new(Limits::new(&subscription));
        let health = Arc::new(Health::default());
        let drain = CancellationToken::new();

        let bind = |settings| Binding::new(settings, &subscription, &limits, &health, &carryover);
        let all_handlers = subscription.all_handlers();
        Self {
            bindings: subscription.bindings.iter().map(bind).collect(),
            unmatched: carryover.activity_of(&all_handlers),
            all_handlers,
            subscription,
            limits,
            lanes: Lanes::default(),
            receives: Receives::default(),
            progress: Arc::default(),
            health,
            carryover,
            pause: Pause::new(),
            is_count_missing: AtomicBool::new(false),
            tasks: TaskTracker::new(),
            stop_receiving: drain.child_token(),
            drain,
            abort: CancellationToken::new(),
        }
    }

    /// Whether the pump is paused or stops, so that messages without a call must return to their
    /// source.
    pub(crate) fn is_releasing(&self) -> bool {
        self.pause.is_paused() || self.drain.is_cancelled()
    }

    /// The message's ordering key, if the source keeps its order.
    pub(crate) fn lane_of(&self, message: &Message) -> Option<String> {
        let key = message.ordering_key.as_ref()?;
        (self.capabilities().ordering == Ordering::Key).then(|| key.clone())
    }

    /// Adds a handler's name to a text about it, unless the subscription has only that one.
    pub(crate) fn about(&self, handler: &str, text: &str) -> String {
        if self.bindings.len() > 1 { format!("{handler}: {text}") } else { text.to_owned() }
    }

    pub(crate) fn hold(&self) -> &Hold {
        &self.carryover.hold
    }

    pub(crate) fn stalls(&self) -> &StallDetector {
        &self.carryover.stalls
    }

    pub(crate) fn capabilities(&self) -> &Capabilities {
        self.subscription.source.capabilities()
    }

    pub(crate) fn now(&self) -> Mono {
        self.subscription.clock.mono()
    }

    pub(crate) fn name(&self) -> &str {
        &self.subscription.name
    }
}
