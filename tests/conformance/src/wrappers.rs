//! Wrappers that record a host's requests to a broker, and can make some of them fail. They wrap
//! sources and sinks.
//!
//! These failures happen inside the host. Where it can, a backend with a server causes them on the
//! network instead, with a proxy.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Depth, PublishError, ReceiveError, ReceiveRequest,
    SettleError, SettleFailure, Settlement, Sink, Source,
};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_contract::{Delivery, Message, Outgoing, Receipt, TextError};
use pumphouse_store::backlogs::{
    BacklogSettlement, Backlogs, ImportedMessage, Push, PushResult, Received, TenantQueue,
};
use tokio::time::{Instant, sleep};

use crate::recorder::tag;
use crate::stalls::Stalls;

/// One settlement and the source's answer.
#[derive(Debug, Clone)]
pub(crate) struct Settled {
    pub(crate) tag: String,
    pub(crate) action: Action,
    pub(crate) receipt: Receipt,
    pub(crate) failed: Option<SettleFailure>,
}

#[derive(Debug, Default)]
struct Records {
    requests: Vec<ReceiveRequest>,
    deliveries: Vec<Delivery>,
    /// How many of `requests` have ended.
    ended_receives: usize,
    first_delivery_at: Option<Instant>,
    batches: Vec<usize>,
    tags: HashMap<Receipt, String>,
    settled: Vec<Settled>,
    /// The deliveries that the host has tried to settle with an acknowledgement. Only filled if
    /// `fails_repeated_acks` is set. Unlike `settled`, it includes attempts that timed out.
    tried_acks: HashSet<Receipt>,
}

/// The failures to simulate in a source. Each number says how many are left, and counts down to
/// zero.
#[derive(Debug, Default)]
pub(crate) struct SourceFaults {
    /// Settlements that report success without calling the source.
    pub(crate) drop_settlements: AtomicUsize,
    /// Acknowledgements that fail without calling the source.
    pub(crate) fail_acks: AtomicUsize,
    /// Whether every retry of an acknowledgement fails. The first attempt isn't affected.
    pub(crate) fails_repeated_acks: AtomicBool,
    /// Acknowledgements that release the message instead, so it comes back immediately.
    pub(crate) release_acks: AtomicUsize,
    /// Releases that fail without calling the source.
    pub(crate) fail_releases: AtomicUsize,
    /// Responses whose messages are dropped.
    pub(crate) drop_responses: AtomicUsize,
    /// Deliveries that are reported as undecodable.
    pub(crate) undecodable: AtomicUsize,
    /// While true, received messages are held back from the host.
    pub(crate) hold: AtomicBool,
    /// Number of messages that `hold` delayed.
    pub(crate) held: AtomicUsize,
}

fn decrement(number: &AtomicUsize) -> bool {
    number.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |n| n.checked_sub(1)).is_ok()
}

/// A source that records its calls.
pub(crate) struct RecordingSource {
    inner: Arc<dyn Source>,
    records: Mutex<Records>,
    pub(crate) faults: Arc<SourceFaults>,
    stalls: Arc<Stalls>,
}

impl RecordingSource {
    pub(crate) fn new(
        inner: Arc<dyn Source>,
        faults: Arc<SourceFaults>,
        stalls: Arc<Stalls>,
    ) -> Arc<Self> {
        Arc::new(Self { inner, records: Mutex::default(), faults, stalls })
    }

    pub(crate) fn requests(&self) -> Vec<ReceiveRequest> {
        self.records.lock().requests.clone()
    }

    pub(crate) fn is_receiving(&self) -> bool {
        let records = self.records.lock();
        records.requests.len() > records.ended_receives
    }

    pub(crate) fn deliveries(&self) -> Vec<Delivery> {
        self.records.lock().deliveries.clone()
    }

    pub(crate) fn first_delivery_at(&self) -> Option<Instant> {
        self.records.lock().first_delivery_at
    }

    /// The number of messages that each receive returned. Empty receives are left out.
    pub(crate) fn batches(&self) -> Vec<usize> {
        self.records.lock().batches.clone()
    }

    pub(crate) fn settled(&self) -> Vec<Settled> {
        self.records.lock().settled.clone()
    }

    /// The delays of a message's successful releases.
    pub(crate) fn releases(&self, tag: &str) -> Vec<Duration> {
        let delay_of = |settlement: &Settled| match settlement.action {
            Action::Release(after) if settlement.tag == tag && settlement.failed.is_none() => {
                Some(after)
            }
            Action::Release(_) | Action::Remove => None,
        };
        self.records.lock().settled.iter().filter_map(delay_of).collect()
    }

    async fn receive_and_record(
        &self,
        request: ReceiveRequest,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        self.records.lock().requests.push(request);
        let received = self.stalls.watch(request.wait, self.inner.receive(request)).await;
        self.records.lock().ended_receives += 1;
        let mut received = received?;
        if received.is_empty() || decrement(&self.faults.drop_responses) {
            return Ok(Vec::new());
        }
        if self.faults.hold.load(Ordering::SeqCst) {
            self.faults.held.fetch_add(received.len(), Ordering::SeqCst);
        }
        while self.faults.hold.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(5)).await;
        }
        for delivery in &mut received {
            if decrement(&self.faults.undecodable) {
                delivery.undecodable = Some("simulated failure".to_owned());
            }
        }

        let mut records = self.records.lock();
        records.first_delivery_at.get_or_insert_with(Instant::now);
        records.batches.push(received.len());
        for delivery in &received {
            records.tags.insert(delivery.receipt.clone(), tag(&delivery.message.body));
        }
        records.deliveries.extend(received.iter().cloned());
        Ok(received)
    }

    async fn settle_and_record(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let mut answers: Vec<Option<Result<(), SettleError>>> = Vec::new();
        let mut forwarded = Vec::new();
        for mut settlement in batch.clone() {
            if settlement.action == Action::Remove && decrement(&self.faults.release_acks) {
                settlement.action = Action::Release(Duration::ZERO);
            }
            let answer = self.simulated_result(&settlement);
            if answer.is_none() {
                forwarded.push(settlement);
            }
            answers.push(answer);
        }
        let results = if forwarded.is_empty() {
            Vec::new()
        } else {
            self.stalls.watch(Duration::ZERO, self.inner.settle(forwarded)).await
        };
        let mut real = results.into_iter();
        let answers: Vec<_> =
            answers.into_iter().filter_map(|answer| answer.or_else(|| real.next())).collect();
        for (settlement, answer) in batch.iter().zip(&answers) {
            self.record(settlement, answer);
        }
        answers
    }

    /// The simulated answer, or `None` if the settlement goes to the source.
    fn simulated_result(&self, settlement: &Settlement) -> Option<Result<(), SettleError>> {
        if decrement(&self.faults.drop_settlements) {
            return Some(Ok(()));
        }
        let fails = match settlement.action {
            Action::Remove => {
                self.fails_as_repetition(settlement) || decrement(&self.faults.fail_acks)
            }
            Action::Release(_) => decrement(&self.faults.fail_releases),
        };
        fails.then(|| {
            Err(SettleError {
                settlement: settlement.clone(),
                failure: SettleFailure::Retry,
                text: "simulated failure".to_owned(),
            })
        })
    }

    fn fails_as_repetition(&self, settlement: &Settlement) -> bool {
        self.faults.fails_repeated_acks.load(Ordering::SeqCst)
            && !self.records.lock().tried_acks.insert(settlement.receipt.clone())
    }

    fn record(&self, settlement: &Settlement, answer: &Result<(), SettleError>) {
        let mut records = self.records.lock();
        let tag = records.tags.get(&settlement.receipt).cloned().unwrap_or_default();
        let failed = answer.as_ref().err().map(|error| error.failure);
        let Settlement { receipt, action } = settlement.clone();
        records.settled.push(Settled { tag, action, receipt, failed });
    }
}

impl Source for RecordingSource {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn topic(&self) -> Option<&str> {
        self.inner.topic()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.receive_and_record(request))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        self.inner.extend(receipt, lease)
    }

    fn wait_until_lost<'a>(&'a self, receipt: &'a Receipt) -> BoxFuture<'a, ()> {
        self.inner.wait_until_lost(receipt)
    }

    fn decode_again(&self, message: &Message) -> Option<Result<Message, TextError>> {
        self.inner.decode_again(message)
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(self.settle_and_record(batch))
    }

    fn routes_rejections(&self) -> bool {
        self.inner.routes_rejections()
    }

    fn mark_rejected(&self, receipt: &Receipt) {
        self.inner.mark_rejected(receipt);
    }

    fn interrupt(&self) {
        self.inner.interrupt();
    }

    fn set_paused(&self, is_paused: bool) {
        self.inner.set_paused(is_paused);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}

/// The failures to simulate in a sink. Each number says how many are left, and counts down to zero.
#[derive(Debug, Default)]
pub(crate) struct SinkFaults {
    /// Publishes that fail without calling the sink.
    pub(crate) refuse: AtomicUsize,
    /// Publishes that reach the sink but report a failure.
    pub(crate) unconfirmed: AtomicUsize,
    /// While true, messages are published, but their confirmations are held back from the host.
    pub(crate) holds_confirmations: AtomicBool,
    /// The messages of all publishes, also the failed ones.
    pub(crate) attempts: Mutex<Vec<Outgoing>>,
}

/// A sink whose publishes can fail.
pub(crate) struct FaultySink {
    pub(crate) inner: Arc<dyn Sink>,
    pub(crate) faults: Arc<SinkFaults>,
    pub(crate) stalls: Arc<Stalls>,
}

impl FaultySink {
    fn error(&self, text: &str) -> PublishError {
        PublishError::Unavailable(self.inner.name().to_owned(), text.to_owned())
    }

    async fn publish_or_fail(&self, message: Outgoing) -> Result<String, PublishError> {
        self.faults.attempts.lock().push(message.clone());
        if decrement(&self.faults.refuse) {
            return Err(self.error("simulated failure"));
        }
        let published = self.stalls.watch(Duration::ZERO, self.inner.publish(message)).await;
        while self.faults.holds_confirmations.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(5)).await;
        }
        if decrement(&self.faults.unconfirmed) {
            return Err(self.error("simulated loss of the confirmation"));
        }
        published
    }
}

impl Sink for FaultySink {
    fn name(&self) -> &str {
        self.inner.name()
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.publish_or_fail(message))
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        self.inner.check(message)
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        self.inner.depth()
    }

    fn max_message_bytes(&self) -> Option<usize> {
        self.inner.max_message_bytes()
    }
}

/// An outage of the store that only affects new messages for the backlogs.
#[derive(Debug, Default)]
pub(crate) struct BacklogFaults {
    pub(crate) is_down: AtomicBool,
    /// The number of writes that have failed.
    pub(crate) refused: AtomicUsize,
}

pub(crate) struct FaultyBacklogs {
    pub(crate) inner: Arc<dyn Backlogs>,
    pub(crate) faults: Arc<BacklogFaults>,
}

impl Backlogs for FaultyBacklogs {
    fn push(&self, push: Push) -> StoreResult<'_, Vec<PushResult>> {
        if !self.faults.is_down.load(Ordering::SeqCst) {
            return self.inner.push(push);
        }
        self.faults.refused.fetch_add(1, Ordering::SeqCst);
        Box::pin(async { Err(StoreError { location: "test".into(), text: "on purpose".into() }) })
    }

    fn receive(
        &self,
        queue: TenantQueue,
        max: usize,
        lease: Duration,
    ) -> StoreResult<'_, Vec<Received>> {
        self.inner.receive(queue, max, lease)
    }

    fn settle(
        &self,
        queue: TenantQueue,
        settlements: Vec<BacklogSettlement>,
    ) -> StoreResult<'_, Vec<bool>> {
        self.inner.settle(queue, settlements)
    }

    fn with_due_messages(&self, queues: Vec<TenantQueue>) -> StoreResult<'_, Vec<TenantQueue>> {
        self.inner.with_due_messages(queues)
    }

    fn depth(&self, queue: TenantQueue) -> StoreResult<'_, Depth> {
        self.inner.depth(queue)
    }

    fn import(&self, messages: Vec<ImportedMessage>) -> StoreResult<'_, ()> {
        self.inner.import(messages)
    }
}
