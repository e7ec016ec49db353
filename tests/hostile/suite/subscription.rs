//! Runs a subscription as a host does, with the real `Pump`, which receives messages and calls the
//! handler. It uses the embedded broker, with one queue for dead letters and one for invalid
//! messages.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::{Event, Handler, Observer, Queues, Sink};
use pumphouse_contract::{
    Backoff, Budget, Jitter, LeaseBudget, Message, OnFault, Outgoing, Policy,
};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_pump::{BindingSettings, Pump, Routing, Settings, Sinks, Subscription, SystemClock};

use crate::calls::{Calls, RecordingHandler};

/// Number of deliveries before a message is dead-lettered.
pub(crate) const MAX_DELIVERIES: u32 = 2;

const SOURCE: &str = "in";
pub(crate) const DEAD: &str = "dead";
pub(crate) const INVALID: &str = "invalid";
/// The only destination that a handler may be granted.
pub(crate) const GRANTED: &str = "out";

/// Longer than any step takes on a busy machine.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

const LEASE: LeaseBudget = LeaseBudget {
    deadline: Duration::from_secs(90),
    margin: Duration::from_secs(20),
    settle_timeout: Duration::from_secs(5),
    settle_tries: 3,
};

pub(crate) struct TestSubscription {
    pub(crate) calls: Arc<Calls>,
    broker: EmbeddedQueues,
    pump: Pump,
}

impl TestSubscription {
    pub(crate) async fn start(handler: Arc<dyn Handler>) -> Result<Self> {
        Self::start_with(handler, |_, _| {}).await
    }

    /// Starts a subscription after `change` has adjusted it. `change` also gets a sink for the
    /// queue [`GRANTED`], which it may grant to the handler.
    pub(crate) async fn start_with(
        handler: Arc<dyn Handler>,
        change: impl FnOnce(&mut Subscription, Arc<dyn Sink>),
    ) -> Result<Self> {
        let clock = Arc::new(SystemClock::new());
        let broker = EmbeddedQueues::memory(clock.clone());
        for queue in [SOURCE, DEAD, INVALID, GRANTED] {
            broker.create(queue).await?;
        }
        let calls = Arc::new(Calls::default());
        let sink = |queue| -> Result<Option<Arc<dyn Sink>>> { Ok(Some(broker.sink(queue)?)) };
        let handler = Arc::new(RecordingHandler { inner: handler, calls: calls.clone() });
        let mut subscription = Subscription {
            name: "hostile".into(),
            source_name: SOURCE.into(),
            source: broker.source(SOURCE)?,
            bindings: vec![BindingSettings::new(
                handler,
                settings().lease.deadline,
                Arc::new(NoObserver),
            )],
            routing: Routing::default(),
            sinks: Sinks {
                dead_letter: sink(DEAD)?,
                invalid_message: sink(INVALID)?,
                ..Sinks::default()
            },
            limits: Vec::new(),
            spare_calls: None,
            rate_limiters: Vec::new(),
            on_hold: None,
            retention: Arc::default(),
            tail: Arc::default(),
            observer: Arc::new(NoObserver),
            tracer: None,
            message_memory: Default::default(),
            clock,
            settings: settings(),
        };
        change(&mut subscription, broker.sink(GRANTED)?);
        Ok(Self { calls, broker, pump: Pump::start(subscription) })
    }

    /// Why the subscription waits, if it does.
    pub(crate) fn problem(&self) -> Option<String> {
        self.pump.status().problem
    }

    pub(crate) fn is_empty(&self, queue: &str) -> bool {
        self.broker.depth(queue).is_some_and(|depth| depth.messages == Some(0))
    }

    /// Publishes a message and returns its id.
    pub(crate) async fn publish(&self, message: Outgoing) -> Result<String> {
        Ok(Queues::publish(&self.broker, SOURCE, message).await?)
    }

    /// Waits until the source is empty.
    pub(crate) async fn wait_until_empty(&self) -> Result<()> {
        wait_until("the queue is empty", || self.is_empty(SOURCE)).await
    }

    /// Looks in `queue` for the dead letter of the message with this id.
    pub(crate) async fn find_copy(&self, queue: &str, id: &str) -> Result<Option<Arc<Message>>> {
        let waiting = Queues::peek(&self.broker, queue, 100).await?;
        let copies = waiting.into_iter().map(|entry| entry.message);
        let is_copy =
            |copy: &Arc<Message>| copy.headers.text(names::ORIGINAL_MESSAGE_ID) == Some(id);
        Ok(copies.into_iter().find(is_copy))
    }

    pub(crate) async fn stop(&self) -> Result<()> {
        if !self.pump.stop(SHUTDOWN_TIMEOUT).await.clean {
            bail!("the pump did not stop cleanly");
        }
        self.broker.close().await;
        Ok(())
    }
}

fn settings() -> Settings {
    let backoff = Backoff { base: Duration::ZERO, max: Duration::ZERO, jitter: Jitter::None };
    Settings {
        concurrency: 4,
        policy: Policy {
            budget: Budget::from_configured(MAX_DELIVERIES.into()),
            backoff,
            on_fault: OnFault::Defer,
            ..Policy::default()
        },
        batch: None,
        reads_dead_letters: false,
        lease: LEASE,
        receive_wait: Duration::from_secs(1),
        receive_margin: Duration::from_secs(10),
    }
}

/// Waits until the condition is true.
pub(crate) async fn wait_until(what: &str, condition: impl FnMut() -> bool) -> Result<()> {
    Ok(pumphouse_test_support::wait_until(WAIT_TIMEOUT, what, condition).await?)
}

/// Ignores the pump's events.
struct NoObserver;

impl Observer for NoObserver {
    fn record(&self, _event: Event<'_>) {}
}
