//! Wrappers of a source and a sink that record calls and can lose some of them.
//!
//! They lose calls between the pump and the port. Rows with a server use a proxy for that instead.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Depth, PublishError, ReceiveError, ReceiveRequest,
    SettleError, SettleFailure, Settlement, Sink, Source,
};
use pumphouse_contract::{Delivery, Outgoing, Receipt};
use tokio::time::sleep;

use crate::recorder::tag;

/// One settlement and the source's answer.
#[derive(Debug, Clone)]
pub(crate) struct Settled {
    pub(crate) tag: String,
    pub(crate) action: Action,
    pub(crate) receipt: Receipt,
    pub(crate) failed: Option<SettleFailure>,
}

#[derive(Debug, Default)]
struct Pages {
    asks: Vec<ReceiveRequest>,
    deliveries: Vec<Delivery>,
    batches: Vec<usize>,
    tags: HashMap<Receipt, String>,
    settled: Vec<Settled>,
}

/// The failures to simulate. Each number counts down to zero.
#[derive(Debug, Default)]
pub(crate) struct Script {
    /// Settlements that report success without calling the source.
    pub(crate) swallow: AtomicUsize,
    /// Acknowledgements that fail without calling the source.
    pub(crate) fail_acks: AtomicUsize,
    /// Releases that fail without calling the source.
    pub(crate) fail_releases: AtomicUsize,
    /// Responses whose messages are dropped.
    pub(crate) lose: AtomicUsize,
    /// While true, received messages don't reach the pump.
    pub(crate) hold: AtomicBool,
    /// Number of messages that `hold` delayed.
    pub(crate) held: AtomicUsize,
}

fn take(number: &AtomicUsize) -> bool {
    number.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |n| n.checked_sub(1)).is_ok()
}

/// A source that records its calls.
pub(crate) struct Tap {
    inner: Arc<dyn Source>,
    pages: Mutex<Pages>,
    pub(crate) script: Script,
}

impl Tap {
    pub(crate) fn new(inner: Arc<dyn Source>) -> Arc<Self> {
        Arc::new(Self { inner, pages: Mutex::default(), script: Script::default() })
    }

    fn pages(&self) -> std::sync::MutexGuard<'_, Pages> {
        self.pages.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn asks(&self) -> Vec<ReceiveRequest> {
        self.pages().asks.clone()
    }

    pub(crate) fn deliveries(&self) -> Vec<Delivery> {
        self.pages().deliveries.clone()
    }

    /// The number of messages of each receive, without empty ones.
    pub(crate) fn batches(&self) -> Vec<usize> {
        self.pages().batches.clone()
    }

    pub(crate) fn settled(&self) -> Vec<Settled> {
        self.pages().settled.clone()
    }

    /// The delays of a message's successful releases.
    pub(crate) fn releases(&self, tag: &str) -> Vec<Duration> {
        let done = |one: &Settled| match one.action {
            Action::Release(after) if one.tag == tag && one.failed.is_none() => Some(after),
            Action::Release(_) | Action::Ack => None,
        };
        self.pages().settled.iter().filter_map(done).collect()
    }

    async fn receive_and_note(
        &self,
        request: ReceiveRequest,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        self.pages().asks.push(request);
        let received = self.inner.receive(request).await?;
        if received.is_empty() || take(&self.script.lose) {
            return Ok(Vec::new());
        }
        if self.script.hold.load(Ordering::SeqCst) {
            self.script.held.fetch_add(received.len(), Ordering::SeqCst);
        }
        while self.script.hold.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(5)).await;
        }
        let mut pages = self.pages();
        pages.batches.push(received.len());
        for delivery in &received {
            pages.tags.insert(delivery.receipt.clone(), tag(&delivery.message.body));
        }
        pages.deliveries.extend(received.iter().cloned());
        Ok(received)
    }

    async fn settle_and_note(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let mut answers: Vec<Option<Result<(), SettleError>>> = Vec::new();
        let mut passed = Vec::new();
        for settlement in batch.clone() {
            let answer = self.spoiled(&settlement);
            if answer.is_none() {
                passed.push(settlement);
            }
            answers.push(answer);
        }
        let asked = if passed.is_empty() { Vec::new() } else { self.inner.settle(passed).await };
        let mut real = asked.into_iter();
        let answers: Vec<_> =
            answers.into_iter().filter_map(|answer| answer.or_else(|| real.next())).collect();
        for (settlement, answer) in batch.iter().zip(&answers) {
            self.note(settlement, answer);
        }
        answers
    }

    /// The simulated answer, or `None` if the settlement goes to the source.
    fn spoiled(&self, settlement: &Settlement) -> Option<Result<(), SettleError>> {
        if take(&self.script.swallow) {
            return Some(Ok(()));
        }
        let fails = match settlement.action {
            Action::Ack => take(&self.script.fail_acks),
            Action::Release(_) => take(&self.script.fail_releases),
        };
        fails.then(|| {
            Err(SettleError {
                settlement: settlement.clone(),
                failure: SettleFailure::Retry,
                text: "lost on the way".to_owned(),
            })
        })
    }

    fn note(&self, settlement: &Settlement, answer: &Result<(), SettleError>) {
        let mut pages = self.pages();
        let tag = pages.tags.get(&settlement.receipt).cloned().unwrap_or_default();
        let failed = answer.as_ref().err().map(|unsettled| unsettled.failure);
        let Settlement { receipt, action } = settlement.clone();
        pages.settled.push(Settled { tag, action, receipt, failed });
    }
}

impl Source for Tap {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.receive_and_note(request))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        self.inner.extend(receipt, lease)
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(self.settle_and_note(batch))
    }

    fn interrupt(&self) {
        self.inner.interrupt();
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}

/// A sink whose publishes can fail.
pub(crate) struct Leak {
    inner: Arc<dyn Sink>,
    /// Publishes that fail without calling the sink.
    pub(crate) refuse: AtomicUsize,
    /// Publishes that reach the sink but report a failure.
    pub(crate) unconfirmed: AtomicUsize,
}

impl Leak {
    pub(crate) fn new(inner: Arc<dyn Sink>) -> Arc<Self> {
        Arc::new(Self { inner, refuse: AtomicUsize::new(0), unconfirmed: AtomicUsize::new(0) })
    }

    fn error(&self, text: &str) -> PublishError {
        PublishError::Unavailable(self.inner.name().to_owned(), text.to_owned())
    }

    async fn pass(&self, message: Outgoing) -> Result<String, PublishError> {
        if take(&self.refuse) {
            return Err(self.error("lost on the way"));
        }
        let published = self.inner.publish(message).await;
        if take(&self.unconfirmed) {
            return Err(self.error("the confirmation was lost on the way"));
        }
        published
    }
}

impl Sink for Leak {
    fn name(&self) -> &str {
        self.inner.name()
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.pass(message))
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        self.inner.depth()
    }
}
