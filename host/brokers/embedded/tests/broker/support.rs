//! Shared by the tests: an adjustable clock, and short names for a subscription's operations.
#![allow(dead_code, unused_macros, reason = "each test file uses only a part")]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use pumphouse_contract::ports::{
    Action, PublishError, ReceiveRequest, SettleFailure, Settlement, Sink, Source, publish_copy,
};
use pumphouse_contract::{
    Clock, Delivery, Message, Mono, Outgoing, Reason, RejectionMetadata, Timestamp,
};
use pumphouse_embedded::{EmbeddedQueues, Limits};
use tokio::runtime::Handle;
use tokio::time::Instant;

/// Runs each case with the broker in memory, and with the durable broker.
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
/// A wait that ends early if the test succeeds.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);
pub(crate) const NOW: Duration = Duration::ZERO;

/// Follows Tokio's time. Tests can change its wall clock.
pub(crate) struct TestClock {
    origin: Instant,
    wall: u64,
    skew: AtomicI64,
    runtime: Option<Handle>,
}

impl TestClock {
    pub(crate) fn start() -> Arc<Self> {
        let since_epoch = std::time::UNIX_EPOCH.elapsed().unwrap();
        let wall = u64::try_from(since_epoch.as_millis()).unwrap();
        let runtime = Handle::try_current().ok();
        Arc::new(Self { origin: Instant::now(), wall, skew: AtomicI64::new(0), runtime })
    }

    /// Tokio's time since the start. Enters the test's runtime, so that the thread that writes to
    /// the disk sees paused time too.
    fn elapsed(&self) -> Duration {
        let _context = self.runtime.as_ref().map(Handle::enter);
        self.origin.elapsed()
    }

    /// Moves the wall clock, but not the monotonic clock.
    pub(crate) fn shift(&self, millis: i64) {
        self.skew.fetch_add(millis, Ordering::SeqCst);
    }
}

impl Clock for TestClock {
    fn wall(&self) -> Timestamp {
        let elapsed = u64::try_from(self.elapsed().as_millis()).unwrap();
        Timestamp((self.wall + elapsed).saturating_add_signed(self.skew.load(Ordering::SeqCst)))
    }

    fn mono(&self) -> Mono {
        Mono(self.elapsed())
    }
}

/// A queue with its source and sink.
pub(crate) struct TestQueue {
    pub(crate) broker: EmbeddedQueues,
    pub(crate) clock: Arc<TestClock>,
    pub(crate) source: Arc<dyn Source>,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) directory: Option<tempfile::TempDir>,
}

pub(crate) const QUEUE: &str = "orders";
pub(crate) const DEAD: &str = "dead";

impl TestQueue {
    pub(crate) async fn memory() -> Self {
        let clock = TestClock::start();
        let broker = EmbeddedQueues::memory(clock.clone());
        Self::new(broker, clock, None).await
    }

    pub(crate) async fn durable() -> Self {
        Self::durable_with_limits(Limits::DURABLE).await
    }

    pub(crate) async fn durable_with_limits(limits: Limits) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let clock = TestClock::start();
        let broker = EmbeddedQueues::open_with_limits(directory.path(), clock.clone(), limits)
            .await
            .unwrap();
        Self::new(broker, clock, Some(directory)).await
    }

    pub(crate) async fn new(
        broker: EmbeddedQueues,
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
        let broker = EmbeddedQueues::open(directory.path(), self.clock.clone()).await.unwrap();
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
        assert_eq!(self.settle(delivery, Action::Remove).await, Ok(()));
    }

    pub(crate) async fn release(&self, delivery: &Delivery, delay: Duration) {
        assert_eq!(self.settle(delivery, Action::Release(delay)).await, Ok(()));
    }

    /// Publishes to a queue until it is full. Returns the number of new messages.
    pub(crate) async fn fill(&self, queue: &str, body: &str) -> u64 {
        self.broker.create(queue).await.unwrap();
        let sink = self.broker.sink(queue).unwrap();
        for published in 0..100_000 {
            match sink.publish(outgoing(None, body)).await {
                Ok(_) => {}
                Err(PublishError::Full(..)) => return published,
                Err(error) => panic!("{error}"),
            }
        }
        panic!("{queue} never fills");
    }

    /// Moves all messages to the queue [`DEAD`], as a host does when it rejects them.
    pub(crate) async fn reject_all(&self, description: &str) {
        self.broker.create(DEAD).await.unwrap();
        let dead = self.broker.sink(DEAD).unwrap();
        while let Some(delivery) = self.receive(1, NOW, LONG).await.pop() {
            let copy = rejected(&delivery.message, QUEUE, description);
            publish_copy(dead.as_ref(), copy).await.unwrap();
            self.ack(&delivery).await;
        }
    }

    /// Removes all messages of a queue.
    pub(crate) async fn ack_all(&self, queue: &str) {
        let source = self.broker.source(queue).unwrap();
        let request = ReceiveRequest { max: 1, wait: NOW, lease: LONG };
        while let Some(delivery) = source.receive(request).await.unwrap().pop() {
            settle(source.as_ref(), &delivery, Action::Remove).await.unwrap();
        }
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

/// The dead letter of a message from `source`.
pub(crate) fn rejected(message: &Message, source: &str, description: &str) -> Outgoing {
    let rejection = RejectionMetadata {
        original_topic: source.into(),
        original_message_type: "order".into(),
        reason: Reason::DeliveryError,
        message: description.into(),
        timestamp: Timestamp(0),
        original_message_id: message.id.clone(),
        original_timestamp: None,
        rejected_by: "orders/acme/orders@abc".into(),
        deliveries: 1,
        cause: None,
        kept: 8,
        diagnosis: None,
    };
    let deduplication_id = Some(message.id.clone());
    Outgoing { rejection: Some(rejection), deduplication_id, ..message.clone().into() }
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
