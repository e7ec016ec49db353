//! Runs a pump like a host does, until it has settled a number of messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::join_all;
use pumphouse_contract::ports::{Event, Handler, Observer, Source};
use pumphouse_contract::{Clock, LeaseBudget, Policy};
use pumphouse_pump::{BindingSettings, Pump, Routing, Settings, Sinks, Subscription};
use pumphouse_telemetry::Metrics;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::measure::{ROUND_TIMEOUT, Sample, Stopwatch};

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

const LEASE: LeaseBudget = LeaseBudget {
    deadline: Duration::from_secs(30),
    margin: Duration::from_secs(20),
    settle_timeout: Duration::from_secs(5),
    settle_tries: 3,
};

/// The source, handler and settings of a pump.
pub(crate) struct PumpRun {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) handler: Arc<dyn Handler>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Maximum number of concurrent calls.
    pub(crate) concurrency: usize,
    /// Number of messages in the source.
    pub(crate) messages: usize,
}

impl PumpRun {
    /// Handles and removes all messages. Returns the cost per message.
    pub(crate) async fn run(self) -> Result<Sample> {
        self.run_as(|subscription| vec![subscription]).await
    }

    /// Like [`run`](Self::run), with one pump for each subscription that `hosts` returns.
    pub(crate) async fn run_as(
        self,
        hosts: impl FnOnce(Subscription) -> Vec<Subscription>,
    ) -> Result<Sample> {
        let countdown = AckCountdown::new(self.messages, &*self.source);
        let messages = self.messages;
        let subscriptions = hosts(self.subscription(countdown.clone()));

        let watch = Stopwatch::start();
        let pumps = Vec::from_iter(subscriptions.into_iter().map(Pump::start));
        timeout(ROUND_TIMEOUT, countdown.done.notified()).await.context("the pump timed out")?;
        let sample = watch.stop(messages);

        let stopped = join_all(pumps.iter().map(|pump| pump.stop(SHUTDOWN_TIMEOUT))).await;
        ensure!(stopped.iter().all(|stopped| stopped.clean), "the pump did not stop cleanly");
        Ok(sample)
    }

    /// Prepares a subscription without messages. Each receive waits for `receive_wait`.
    pub(crate) fn into_idle_subscription(self, receive_wait: Duration) -> Subscription {
        let observer = AckCountdown::new(1, &*self.source);
        let mut subscription = self.subscription(observer);
        subscription.settings.receive_wait = receive_wait;
        subscription
    }

    fn subscription(self, observer: Arc<dyn Observer>) -> Subscription {
        Subscription {
            name: "bench".into(),
            source_name: "bench".into(),
            source: self.source,
            bindings: vec![BindingSettings::new(self.handler, LEASE.deadline, observer.clone())],
            routing: Routing::default(),
            sinks: Sinks::default(),
            limits: Vec::new(),
            rate_limiters: Vec::new(),
            on_hold: None,
            tail: Arc::default(),
            observer,
            tracer: None,
            clock: self.clock,
            settings: Settings {
                concurrency: self.concurrency,
                policy: Policy::default(),
                reads_dead_letters: false,
                lease: LEASE,
                receive_wait: Duration::from_secs(1),
                receive_margin: Duration::from_secs(10),
            },
        }
    }
}

/// Counts the removed messages, and passes all events to the host's metrics.
struct AckCountdown {
    metrics: Arc<dyn Observer>,
    remaining: AtomicUsize,
    done: Notify,
}

impl AckCountdown {
    fn new(messages: usize, source: &dyn Source) -> Arc<Self> {
        let labels = pumphouse_telemetry::Subscription {
            name: "bench",
            tenant: "bench",
            handler: "bench/handler",
            system: source.capabilities().system,
            source: "bench",
        };
        let metrics = Metrics::new().subscription(labels, None);
        Arc::new(Self { metrics, remaining: AtomicUsize::new(messages), done: Notify::new() })
    }
}

impl Observer for AckCountdown {
    fn record(&self, event: Event<'_>) {
        let is_ack = matches!(event, Event::Settled { action: "ack", failure: None, .. });
        self.metrics.record(event);
        if is_ack && self.remaining.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.done.notify_one();
        }
    }
}
