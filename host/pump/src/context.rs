//! The state that the parts of a pump share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::{Capabilities, Ordering};
use pumphouse_contract::{Message, Mono};
use tokio_util::task::TaskTracker;

use crate::binding::Binding;
use crate::carryover::Carryover;
use crate::health::Health;
use crate::lanes::Place;
use crate::leases::{LeaseSettings, LeaseTable};
use crate::limits::Limits;
use crate::limits::hold::Hold;
use crate::linger::Linger;
use crate::progress::Progress;
use crate::receive::open::Receives;
use crate::record::Recorder;
use crate::record::removals::Removals;
use crate::record::subscription::SubscriptionRecorder;
use crate::settings::Subscription;
use crate::signals::Signals;

/// The state that receiving, processing, redrives and the status share. State that only one of them
/// needs belongs to that part.
pub(crate) struct Context {
    pub(crate) subscription: Arc<Subscription>,
    pub(crate) bindings: Vec<Binding>,
    pub(crate) recorder: Arc<SubscriptionRecorder>,
    /// Records the messages that no handler gets.
    pub(crate) unmatched: Recorder,
    pub(crate) leases: Arc<LeaseTable>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) receives: Receives,
    pub(crate) progress: Arc<Progress>,
    /// Decides how long a request to the broker waits for others to join it.
    pub(crate) linger: Arc<Linger>,
    pub(crate) health: Arc<Health>,
    /// The state that outlasts a reload.
    pub(crate) carryover: Arc<Carryover>,
    pub(crate) signals: Signals,
    source_pause: Mutex<SourcePause>,
    /// Whether the broker failed to confirm the removal or release of a message during the
    /// shutdown.
    pub(crate) has_left_unsettled: AtomicBool,
    /// Everything that a shutdown waits for.
    pub(crate) tasks: TaskTracker,
}

/// The source is paused while either is true.
#[derive(Default)]
pub(crate) struct SourcePause {
    pub(crate) is_paused: bool,
    pub(crate) is_over_quota: bool,
}

impl Context {
    /// Changes one reason to pause the source, and tells the source whether any is left.
    pub(crate) fn pause_source(&self, change: impl FnOnce(&mut SourcePause)) {
        let mut reasons = self.source_pause.lock();
        change(&mut reasons);
        self.subscription.source.set_paused(reasons.is_paused || reasons.is_over_quota);
    }

    /// The key of a monthly quota that the subscription's tenant has used up.
    pub(crate) fn used_up_quota(&self) -> Option<&'static str> {
        self.subscription.bindings.first()?.handler.used_up_quota()
    }

    pub(crate) fn new(subscription: Subscription, carryover: Arc<Carryover>) -> Self {
        let subscription = Arc::new(subscription);
        let limits = Arc::new(Limits::new(&subscription, &carryover));
        let health = Arc::new(Health::new(subscription.name.clone(), subscription.clock.mono()));
        let linger = Arc::new(Linger::default());
        let recorder = Arc::new(SubscriptionRecorder::new(subscription.clone(), carryover.clone()));

        let bind = |settings| {
            let recorder = Arc::new(Recorder::new(&recorder, Some(settings)));
            Binding::new(settings, &subscription, &limits, &health, &carryover, recorder)
        };
        Self {
            bindings: subscription.bindings.iter().map(bind).collect(),
            unmatched: Recorder::new(&recorder, None),
            leases: start_lease_table(&subscription, linger.clone()),
            recorder,
            subscription,
            limits,
            receives: Receives::default(),
            progress: Arc::default(),
            linger,
            health,
            carryover,
            signals: Signals::new(),
            source_pause: Mutex::default(),
            has_left_unsettled: AtomicBool::new(false),
            tasks: TaskTracker::new(),
        }
    }

    /// Queues the message in the lane of its ordering key. `None` if the message has no key, or the
    /// source keeps no order.
    pub(crate) fn enter_lane(&self, message: &Message) -> Option<Place> {
        let key = message.ordering_key.as_ref()?;
        (self.capabilities().ordering == Ordering::Key).then(|| self.carryover.lanes.enter(key))
    }

    pub(crate) fn hold(&self) -> &Hold {
        &self.carryover.hold
    }

    pub(crate) fn removals(&self) -> &Removals {
        &self.carryover.removals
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

fn start_lease_table(subscription: &Subscription, linger: Arc<Linger>) -> Arc<LeaseTable> {
    let Subscription { source, clock, settings, .. } = subscription;
    let settings = LeaseSettings {
        length: settings.lease.renewable_length(),
        reserve: settings.lease.needed_to_settle(),
        request_timeout: settings.lease.settle_timeout,
        settle_tries: settings.lease.settle_tries,
        // If the broker refuses to extend a lease, ask again only when the lease is nearly over.
        delay_after_refusal: Duration::MAX,
        max_concurrent_extensions: usize::MAX, // `concurrency` already limits them
    };
    LeaseTable::start_with_linger(source.clone(), clock.clone(), settings, linger)
}
