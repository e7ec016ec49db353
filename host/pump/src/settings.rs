//! The settings and parts from which a pump is started.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::batch::BatchSettings;
use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{
    Database, Handler, KeyStore, Observer, Sink, Source, Tracer, UnsentStore,
};
use pumphouse_contract::routing::{BindingStates, MessageCondition, Unmatched, all_handlers};
pub use pumphouse_contract::settings::DeduplicationKey;
use pumphouse_contract::{Clock, Destination, Destinations, LeaseBudget, Message, Policy, Reason};
use tokio::sync::Mutex;

use crate::limits::rate::RateLimiter;
use crate::limits::shared::SharedLimit;
use crate::limits::spare::SpareCalls;
use crate::record::tail::Tail;

/// The settings of a pump.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The maximum number of messages in progress. With 1, they are handled one after another.
    /// With [`Subscription::spare_calls`], it is only the first.
    pub concurrency: usize,
    /// `None` if each message has a separate call. With batches, there must be only one binding.
    pub batch: Option<BatchSettings>,
    /// When messages are retried and rejected.
    pub policy: Policy,
    /// Whether the source holds dead letters, which keep the delivery counts of their originals
    /// (C-7).
    pub reads_dead_letters: bool,
    /// The length of the lease, and the time limits for telling the broker the result. Its
    /// `deadline` is the time for all calls of one delivery together, if several handlers get the
    /// message.
    pub lease: LeaseBudget,
    /// The maximum time for which a receive waits for messages. A shutdown waits for open receives,
    /// so it may take this long.
    pub receive_wait: Duration,
    /// A receive that takes this much longer than its wait has failed.
    pub receive_margin: Duration,
}

/// The destinations of rejected messages.
#[derive(Clone, Default)]
pub struct Sinks {
    /// `dead_letter`.
    pub dead_letter: Option<Arc<dyn Sink>>,
    /// `invalid_message`.
    pub invalid_message: Option<Arc<dyn Sink>>,
    /// Takes the place of `dead_letter` while `is_route_broken` is set.
    pub fallback: Option<Arc<dyn Sink>>,
    /// Whether the broker's own route for rejected messages has stopped leading to a queue.
    pub is_route_broken: Arc<AtomicBool>,
}

impl Sinks {
    /// Whether some rejected messages have no destination, and are discarded.
    #[must_use]
    pub fn may_discard(&self) -> bool {
        Reason::ALL.into_iter().any(|reason| self.for_reason(reason).is_none())
    }

    /// The destination of messages that are rejected for this reason. `None` if they are discarded.
    pub(crate) fn for_reason(&self, reason: Reason) -> Option<(Destination, &Arc<dyn Sink>)> {
        let is_route_broken = self.is_route_broken.load(Ordering::Relaxed);
        let fallback = if is_route_broken { self.fallback.as_ref() } else { None };
        let dead_letter = self.dead_letter.as_ref().or(fallback);
        let configured = Destinations {
            dead_letter: dead_letter.is_some(),
            invalid_message: self.invalid_message.is_some(),
        };
        let destination = configured.choose(reason)?;
        let sink = match destination {
            Destination::DeadLetter => dead_letter,
            Destination::InvalidMessage => self.invalid_message.as_ref(),
        };
        Some((destination, sink?))
    }
}

/// Where a handler may publish, and its database.
#[derive(Clone, Default)]
pub struct EffectGrants {
    /// `grants.publish`: the destinations by name.
    pub destinations: BTreeMap<Arc<str>, Arc<dyn Sink>>,
    /// `grants.database`. If the subscription deduplicates, its marks are here, not in the store.
    pub database: Option<Arc<dyn Database>>,
    /// `grants.database.max_connections`. Each call needs a connection.
    pub max_connections: Option<usize>,
    /// Whether a call is repeated even if that may repeat an HTTP write (T-9).
    pub repeats_writes: bool,
    /// Keeps the messages that a committed transaction can't publish (T-6).
    pub unsent: Option<Arc<dyn UnsentStore>>,
}

/// The settings for deduplication (S-5).
#[derive(Clone)]
pub struct Deduplicate {
    /// Where keys are locked, and handled messages are marked. Unused with `grants.database`.
    pub store: Arc<dyn KeyStore>,
    /// `tenant/subscription/handler`, with the subscription's
    /// [first name](pumphouse_contract::scopes).
    pub scope: Arc<str>,
    /// What identifies duplicates.
    pub key: DeduplicationKey,
    /// How long a mark lasts.
    pub ttl: Duration,
}

impl Deduplicate {
    /// The name that the subscription had before any rename.
    pub(crate) fn first_name(&self) -> Option<&str> {
        self.scope.split('/').nth(1)
    }
}

/// Records the calls of suspect messages. A message is suspect if it was delivered more often than
/// `max_deliveries`, which may mean that it crashed the host (C-17).
#[derive(Clone)]
pub struct CrashGuard {
    /// Where calls are recorded. Must survive a restart.
    pub store: Arc<dyn KeyStore>,
    /// `tenant/subscription/handler`.
    pub scope: Arc<str>,
    /// Lets the messages that were in progress when the host died run one at a time, so that the
    /// next crash is blamed only on its cause. All subscriptions must share this lock.
    pub suspect_lock: Arc<Mutex<()>>,
}

/// One handler of a subscription, with everything that its calls need.
#[derive(Clone)]
pub struct BindingSettings {
    /// The message handler.
    pub handler: Arc<dyn Handler>,
    /// Which messages it gets.
    pub condition: MessageCondition,
    /// Its `limits.deadline`.
    pub deadline: Duration,
    /// The destinations and the database that the handler may change when it acknowledges a
    /// message.
    pub grants: EffectGrants,
    /// How duplicates are recognized, if they are.
    pub deduplicate: Option<Deduplicate>,
    /// Finds messages that kill the host. Without it, they are retried forever.
    pub crash_guard: Option<CrashGuard>,
    /// The handler's limit on concurrent calls, which its other subscriptions share.
    pub limit: Option<Arc<SharedLimit>>,
    /// Records the events of its calls and rejections.
    pub observer: Arc<dyn Observer>,
}

impl BindingSettings {
    /// A binding that gets every message, and has no grants, no limit and no store.
    #[must_use]
    pub fn new(handler: Arc<dyn Handler>, deadline: Duration, observer: Arc<dyn Observer>) -> Self {
        Self {
            handler,
            condition: MessageCondition::default(),
            deadline,
            grants: EffectGrants::default(),
            deduplicate: None,
            crash_guard: None,
            limit: None,
            observer,
        }
    }

    /// The handler's full name, `tenant/name`.
    #[must_use]
    pub fn handler_name(&self) -> Arc<str> {
        self.handler.version().name().into()
    }

    /// Whether each transaction of the handler includes the mark of its message (T-2).
    #[must_use]
    pub fn has_marks_in_database(&self) -> bool {
        self.deduplicate.is_some() && self.grants.database.is_some()
    }

    /// The settings for deduplication, if its marks are in the store.
    pub(crate) fn deduplication_in_store(&self) -> Option<&Deduplicate> {
        if self.grants.database.is_some() { None } else { self.deduplicate.as_ref() }
    }
}

/// The settings for messages that don't have exactly one binding (C-20).
#[derive(Clone, Default)]
pub struct Routing {
    /// What happens to a message that no binding wants.
    pub unmatched: Unmatched,
    /// Remembers which bindings are done with a message. Without it, a redelivery calls all.
    pub states: Option<Arc<dyn BindingStates>>,
    /// `tenant/subscription`.
    pub scope: Arc<str>,
    /// Whether a change of the configuration may have removed a binding from messages that are
    /// still being retried. Such a message's one remaining binding may be done already, so each
    /// redelivery asks the store.
    pub may_have_lost_binding: bool,
}

/// A subscription with everything that its pump needs.
#[derive(Clone)]
pub struct Subscription {
    /// The subscription's name.
    pub name: Arc<str>,
    /// The source as configured, for handlers.
    pub source_name: Arc<str>,
    /// Where messages come from.
    pub source: Arc<dyn Source>,
    /// The source's retention, if the broker has reported one. It can change while the pump runs.
    pub retention: Arc<parking_lot::Mutex<Option<Duration>>>,
    /// Its handlers, in the order in which a message gets to them. They have the same tenant.
    pub bindings: Vec<BindingSettings>,
    /// What happens if a message has several bindings, or none.
    pub routing: Routing,
    /// Where rejected messages go.
    pub sinks: Sinks,
    /// The tenant's limits on concurrent calls. They apply to all bindings, and to the tenant's
    /// other subscriptions too.
    pub limits: Vec<Arc<SharedLimit>>,
    /// Set if the subscription finds its own concurrency: what each limit of its handlers and its
    /// tenant lets it grow by.
    pub spare_calls: Option<Vec<Arc<SpareCalls>>>,
    /// Limits on the rate of calls: first the subscription's, then the tenant's.
    pub rate_limiters: Vec<Arc<RateLimiter>>,
    /// Called when a handler asks for a hold, to tell the other hosts. Must not block.
    pub on_hold: Option<Arc<dyn Fn(Duration) + Send + Sync>>,
    /// Records the events of receiving and settling, and of messages that no handler gets.
    pub observer: Arc<dyn Observer>,
    /// Records spans. `None` if traces are off.
    pub tracer: Option<Arc<dyn Tracer>>,
    /// Limits the size of the messages that all pumps have received.
    pub message_memory: MessageMemory,
    /// Records deliveries while someone runs `pumphouse tail`.
    pub tail: Arc<Tail>,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// All other settings.
    pub settings: Settings,
}

impl Subscription {
    /// Whether one handler gets every message.
    #[must_use]
    pub fn has_single_handler(&self) -> bool {
        matches!(&*self.bindings, [only] if only.condition.is_empty())
    }

    /// Adds a handler's name to a text about it, unless the subscription has only that one.
    pub(crate) fn about(&self, handler: &str, text: &str) -> String {
        if self.bindings.len() > 1 { format!("{handler}: {text}") } else { text.to_owned() }
    }

    /// `TENANT/*`, which stands in for a handler's name if there is no single handler.
    pub(crate) fn all_handlers(&self) -> Arc<str> {
        let first = self.bindings.first().map(BindingSettings::handler_name).unwrap_or_default();
        all_handlers(tenant_of(&first)).into()
    }

    /// Whether the message is a dead letter that keeps the delivery count of its original (C-7).
    pub(crate) fn reads_as_dead_letter(&self, message: &Message) -> bool {
        self.settings.reads_dead_letters && is_dead_letter(&message.headers)
    }

    /// The `originalTopic` of its dead letters.
    pub(crate) fn origin(&self) -> &str {
        self.source.topic().unwrap_or(&self.source_name)
    }
}
