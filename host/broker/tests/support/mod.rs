//! Shared by the tests: an adjustable clock, and short names for a subscription's operations.
#![allow(dead_code, unused_macros, reason = "each test file uses only a part")]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use pumphouse_broker::{Broker, Limits};
use pumphouse_contract::ports::{Action, ReceiveRequest, SettleFailure, Settlement, Sink, Source};
use pumphouse_contract::{Clock, Delivery, Mono, Outgoing, Timestamp};
use tokio::time::Instant;

/// Runs each case with both brokers.
macro_rules! cases {
    ($($case:ident)*) => {
        mod memory {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() { super::$case(super::TestQueue::memory().await).await; })*
        }
        mod durable {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() { super::$case(super::TestQueue::durable().await).await; })*
        }
    };
}

/// A lease that doesn't expire during a test.
pub(crate) const LONG: Duration = Duration::from_secs(600);
pub(crate) const LONG_MILLIS: i64 = LONG.as_millis() as i64;
/// A lease or delay that a test waits for.
pub(crate) const SHORT: Duration = Duration::from_millis(300);
/// A delay that leaves time for another check first.
pub(crate) const MEDIUM: Duration = Duration::from_millis(1_500);
/// A wait that ends early if the test succeeds.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(15);
pub(crate) const NOW: Duration = Duration::ZERO;

/// Follows Tokio's time. Tests can change its wall clock.
pub(crate) struct TestClock {
    origin: Instant,
    wall: u64,
    skew: AtomicI64,
}

impl TestClock {
    pub(crate) fn start() -> Arc<Self> {
        let since_epoch = std::time::UNIX_EPOCH.elapsed().unwrap();
        let wall = u64::try_from(since_epoch.as_millis()).unwrap();
        Arc::new(Self { origin: Instant::now(), wall, skew: AtomicI64::new(0) })
    }

    pub(crate) fn shift(&self, millis: i64) {
        self.skew.fetch_add(millis, Ordering::SeqCst);
    }
}

impl Clock for TestClock {
    fn wall(&self) -> Timestamp {
        let elapsed = u64::try_from(self.origin.elapsed().as_millis()).unwrap();
        Timestamp((self.wall + elapsed).saturating_add_signed(self.skew.load(Ordering::SeqCst)))
    }

    fn mono(&self) -> Mono {
        Mono(self.origin.elapsed())
    }
}

/// A queue with its source and sink.
pub(crate) struct TestQueue {
    pub(crate) broker: Broker,
    pub(crate) clock: Arc<TestClock>,
    pub(crate) source: Arc<dyn Source>,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) directory: Option<tempfile::TempDir>,
}

pub(crate) const QUEUE: &str = "orders";

impl TestQueue {
    pub(crate) async fn memory() -> Self {
        let clock = TestClock::start();
        let broker = Broker::memory(clock.clone());
        Self::new(broker, clock, None).await
    }

    pub(crate) async fn durable() -> Self {
        Self::durable_with_limits(Limits::DURABLE).await
    }

    pub(crate) async fn durable_with_limits(limits: Limits) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let clock = TestClock::start();
        let broker =
            Broker::open_with_limits(directory.path(), clock.clone(), limits).await.unwrap();
        Self::new(broker, clock, Some(directory)).await
    }

    pub(crate) async fn new(
        broker: Broker,
        clock: Arc<TestClock>,
        directory: Option<tempfile::TempDir>,
    ) -> Self {
        broker.create(QUEUE).await.unwrap();
        let source = broker.source(QUEUE).unwrap();
        let sink = broker.sink(QUEUE).unwrap();
        Self { broker, clock, source, sink, directory }
    }

    /// Closes and reopens the durable broker.
    pub(crate) async fn reopen(self) -> Self {
        self.broker.close().await;
        let directory = self.directory.unwrap();
        let broker = Broker::open(directory.path(), self.clock.clone()).await.unwrap();
        Self::new(broker, self.clock, Some(directory)).await
    }

    pub(crate) async fn publish(&self, key: Option<&str>, body: &str) -> String {
        self.sink.publish(outgoing(key, body)).await.unwrap()
    }

    pub(crate) async fn receive(
        &self,
        max: usize,
        wait: Duration,
        lease: Duration,
    ) -> Vec<Delivery> {
        self.source.receive(ReceiveRequest { max, wait, lease }).await.unwrap()
    }

    /// Receives the only available message.
    pub(crate) async fn receive_one(&self, lease: Duration) -> Delivery {
        let mut deliveries = self.receive(10, NOW, lease).await;
        assert_eq!(deliveries.len(), 1, "{deliveries:?}");
        deliveries.pop().unwrap()
    }

    /// Waits for a single message.
    pub(crate) async fn wait_for_one(&self, lease: Duration) -> Delivery {
        let mut deliveries = self.receive(10, TIMEOUT, lease).await;
        assert_eq!(deliveries.len(), 1, "{deliveries:?}");
        deliveries.pop().unwrap()
    }

    pub(crate) async fn assert_none_ready(&self) {
        let deliveries = self.receive(10, NOW, LONG).await;
        assert!(deliveries.is_empty(), "{deliveries:?}");
    }

    pub(crate) async fn settle(
        &self,
        delivery: &Delivery,
        action: Action,
    ) -> Result<(), SettleFailure> {
        settle(self.source.as_ref(), delivery, action).await
    }

    pub(crate) async fn ack(&self, delivery: &Delivery) {
        assert_eq!(self.settle(delivery, Action::Ack).await, Ok(()));
    }

    pub(crate) async fn release(&self, delivery: &Delivery, delay: Duration) {
        assert_eq!(self.settle(delivery, Action::Release(delay)).await, Ok(()));
    }

    pub(crate) fn depth(&self) -> u64 {
        self.broker.depth(QUEUE).unwrap().messages.unwrap()
    }
}

pub(crate) async fn settle(
    source: &dyn Source,
    delivery: &Delivery,
    action: Action,
) -> Result<(), SettleFailure> {
    let settlement = Settlement { receipt: delivery.receipt.clone(), action };
    let mut results = source.settle(vec![settlement.clone()]).await;
    assert_eq!(results.len(), 1);
    results.pop().unwrap().map_err(|error| {
        assert_eq!(error.settlement, settlement, "the error returns the settlement");
        assert!(!error.text.is_empty());
        error.failure
    })
}

pub(crate) fn outgoing(key: Option<&str>, body: &str) -> Outgoing {
    Outgoing {
        ordering_key: key.map(str::to_owned),
        body: body.to_owned().into(),
        ..Outgoing::default()
    }
}

pub(crate) fn body(delivery: &Delivery) -> &str {
    std::str::from_utf8(&delivery.message.body).unwrap()
}

pub(crate) fn bodies(deliveries: &[Delivery]) -> Vec<&str> {
    deliveries.iter().map(body).collect()
}

/// The delivery count that a handler sees.
pub(crate) fn count(delivery: &Delivery) -> u32 {
    delivery.broker_count.count().0
}
