//! Fakes for everything that a pump talks to. They can fail on demand, which real brokers can't.
#![allow(
    dead_code,
    unused_imports,
    unreachable_pub,
    missing_docs,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "each test file uses its part"
)]

pub mod ledger;
mod source;
mod state;

use std::sync::atomic::{self, AtomicU32};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::ports::{
    BoxFuture, Call, Capabilities, Condition, Depth, Event, Handler, Invocation, Observer,
    PublishError, Sink, Version,
};
use pumphouse_contract::{
    Backoff, Budget, CallReport, Clock, Fault, LeaseBudget, Mono, Outcome, Outgoing, Policy,
    Timestamp,
};
use pumphouse_pump::{
    BindingSettings, CrashGuard, Deduplicate, DeduplicationKey, Pump, Routing, Settings, Sinks,
    Subscription, SystemClock,
};
use tokio::time::sleep;

pub use source::{CAPABILITIES, FakeSource};
pub use state::{FakeBindingStates, FakeState};

/// Computes a fake handler's answer from a message's id and delivery count.
pub type Behaviour =
    dyn Fn(String, u32) -> BoxFuture<'static, Result<Outcome, Fault>> + Send + Sync;

#[derive(Clone)]
pub struct FakeHandler {
    pub name: &'static str,
    pub behaviour: Arc<Behaviour>,
    /// The message id and the delivery count of each call.
    pub calls: Arc<Mutex<Vec<(String, u32)>>>,
    /// The hold that the handler asks for with each deferral.
    pub hold: Option<Duration>,
    /// The wait for a processor that each call reports.
    pub waited: Duration,
    /// `may_start_late` of the last call.
    pub may_start_late: Arc<Mutex<Option<bool>>>,
}

impl FakeHandler {
    pub fn new<F, R>(behaviour: F) -> Self
    where
        F: Fn(String, u32) -> R + Send + Sync + 'static,
        R: Future<Output = Result<Outcome, Fault>> + Send + 'static,
    {
        Self {
            name: "test/native",
            behaviour: Arc::new(move |id, count| Box::pin(behaviour(id, count))),
            calls: Arc::default(),
            hold: None,
            waited: Duration::ZERO,
            may_start_late: Arc::default(),
        }
    }

    pub fn calls(&self) -> Vec<(String, u32)> {
        self.calls.lock().unwrap().clone()
    }
}

impl Handler for FakeHandler {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

impl Version for FakeHandler {
    fn name(&self) -> &str {
        self.name
    }

    fn digest(&self) -> &str {
        "0123456789abcdef"
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let handler = self.clone();
        let call = move |invocation: Invocation| async move {
            let id = invocation.message.id.clone();
            handler.calls.lock().unwrap().push((id.clone(), invocation.count.0));
            *handler.may_start_late.lock().unwrap() = Some(invocation.may_start_late);
            let ended = (handler.behaviour)(id, invocation.count.0).await;
            let hold = if matches!(ended, Ok(Outcome::Defer(_))) { handler.hold } else { None };
            CallReport {
                hold,
                waited: handler.waited,
                ..ended.map_or_else(CallReport::fault, CallReport::outcome)
            }
        };
        Box::pin(std::future::ready(Ok(Box::new(call) as Box<dyn Call>)))
    }
}

/// A destination that can fail.
#[derive(Default)]
pub struct FakeSink {
    /// The dead letters that were published.
    pub copies: Mutex<Vec<Outgoing>>,
    /// How many of the next publishes fail as if the destination were unavailable.
    pub refuse: Mutex<u32>,
    /// Whether it refuses dead letters unless they have no rejection metadata.
    pub is_full: Mutex<bool>,
    /// Whether it refuses every dead letter.
    pub is_too_small: Mutex<bool>,
    /// Whether it is full, so that it takes no message now.
    pub has_no_room: Mutex<bool>,
    /// How long each publish takes.
    pub slow: Mutex<Duration>,
}

impl Sink for FakeSink {
    fn name(&self) -> &str {
        "dead"
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async move {
            let slow = *self.slow.lock().unwrap();
            sleep(slow).await;
            let mut refuse = self.refuse.lock().unwrap();
            if *refuse > 0 {
                *refuse -= 1;
                return Err(PublishError::Unavailable("dead".into(), "refused".into()));
            }
            if *self.has_no_room.lock().unwrap() {
                return Err(PublishError::Full("dead".into(), "no room".into()));
            }
            let is_too_large = *self.is_full.lock().unwrap() && !message.is_bare_copy();
            if is_too_large || *self.is_too_small.lock().unwrap() {
                return Err(PublishError::CopyRefused("dead".into(), "too large".into()));
            }
            self.copies.lock().unwrap().push(message);
            Ok("copy".into())
        })
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async { Ok(Depth::default()) })
    }
}

#[derive(Default)]
pub struct Events(pub Mutex<Vec<String>>);

impl Events {
    pub fn count(&self, start: &str) -> usize {
        self.0.lock().unwrap().iter().filter(|note| note.starts_with(start)).count()
    }
}

impl Observer for Events {
    fn record(&self, event: Event<'_>) {
        self.0.lock().unwrap().push(format!("{event:?}"));
    }
}

/// A subscription and its fakes.
pub struct Setup {
    pub source: Arc<FakeSource>,
    pub handler: FakeHandler,
    pub dead_letter: Arc<FakeSink>,
    pub events: Arc<Events>,
    pub state: Arc<FakeState>,
    pub subscription: Subscription,
}

pub fn settings(concurrency: usize) -> Settings {
    Settings {
        concurrency,
        policy: Policy {
            budget: Budget::Unlimited,
            backoff: Backoff { jitter: pumphouse_contract::Jitter::None, ..Backoff::default() },
            ..Policy::default()
        },
        batch: None,
        reads_dead_letters: false,
        lease: LeaseBudget {
            deadline: Duration::from_secs(30),
            margin: Duration::from_secs(10),
            settle_timeout: Duration::from_secs(5),
            settle_tries: 3,
        },
        receive_wait: Duration::from_secs(15),
        receive_margin: Duration::from_secs(5),
    }
}

/// A clock whose wall time follows the test's paused time.
#[derive(Default)]
struct PausedClock(SystemClock);

impl Clock for PausedClock {
    fn wall(&self) -> Timestamp {
        Timestamp(1_800_000_000_000 + self.mono().0.as_millis() as u64)
    }

    fn mono(&self) -> Mono {
        self.0.mono()
    }
}

pub fn setup(capabilities: Capabilities, concurrency: usize, handler: FakeHandler) -> Setup {
    let clock: Arc<dyn Clock> = Arc::new(PausedClock::default());
    let source = FakeSource::new(capabilities, clock.clone());
    let (dead_letter, events) = (Arc::new(FakeSink::default()), Arc::new(Events::default()));
    let subscription = Subscription {
        name: "sub".into(),
        source_name: "queue".into(),
        source: source.clone(),
        bindings: vec![BindingSettings::new(
            Arc::new(handler.clone()),
            settings(concurrency).lease.deadline,
            events.clone(),
        )],
        routing: Routing::default(),
        sinks: Sinks { dead_letter: Some(dead_letter.clone()), ..Sinks::default() },
        limits: Vec::new(),
        spare_calls: None,
        rate_limiters: Vec::new(),
        on_hold: None,
        retention: Arc::default(),
        tail: Arc::default(),
        observer: events.clone(),
        tracer: None,
        message_memory: Default::default(),
        clock,
        settings: settings(concurrency),
    };
    Setup { source, handler, dead_letter, events, state: Arc::default(), subscription }
}

impl Setup {
    pub fn start(&self) -> Pump {
        Pump::start(self.subscription.clone())
    }

    /// The first binding, which is the only one in most tests.
    pub fn binding(&mut self) -> &mut BindingSettings {
        &mut self.subscription.bindings[0]
    }

    pub fn set_deadline(&mut self, deadline: Duration) {
        self.subscription.settings.lease.deadline = deadline;
        self.binding().deadline = deadline;
    }

    pub fn with_crash_guard(mut self) -> Self {
        self.binding().crash_guard = Some(CrashGuard {
            store: self.state.clone(),
            scope: "tenant/sub/handler".into(),
            suspect_lock: Arc::default(),
        });
        self
    }

    pub fn with_deduplication(mut self) -> Self {
        self.binding().deduplicate = Some(Deduplicate {
            store: self.state.clone(),
            scope: "tenant/sub/leg".into(),
            key: DeduplicationKey::Id,
            ttl: Duration::from_secs(3600),
        });
        self
    }
}

/// Waits until a condition is true. Fails after two minutes of the test's paused time.
pub async fn eventually(what: &str, condition: impl FnMut() -> bool) {
    pumphouse_test_support::wait_until(Duration::from_mins(2), what, condition).await.unwrap();
}

/// The timeout of a shutdown.
pub const GRACE: Duration = Duration::from_secs(30);
/// The concurrency of most tests.
pub const CONCURRENT: usize = 16;
/// The two concurrencies that many tests run with.
pub const BOTH: [usize; 2] = [1, CONCURRENT];

pub fn always(outcome: Outcome) -> FakeHandler {
    FakeHandler::new(move |_, _| {
        let outcome = outcome.clone();
        async move { Ok(outcome) }
    })
}

/// A handler that takes this long, and the maximum number of its calls at the same time.
pub fn counting_concurrency(duration: Duration) -> (FakeHandler, Arc<AtomicU32>) {
    let (running, max) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicU32::new(0)));
    let result = max.clone();
    let handler = FakeHandler::new(move |_, _| {
        let (running, max) = (running.clone(), max.clone());
        async move {
            max.fetch_max(
                running.fetch_add(1, atomic::Ordering::SeqCst) + 1,
                atomic::Ordering::SeqCst,
            );
            sleep(duration).await;
            running.fetch_sub(1, atomic::Ordering::SeqCst);
            Ok(Outcome::Ack)
        }
    });
    (handler, result)
}

pub async fn stop(pump: &Pump) {
    assert!(pump.stop(GRACE).await.clean);
    assert_eq!(pump.status().condition, Condition::Stopped);
}
