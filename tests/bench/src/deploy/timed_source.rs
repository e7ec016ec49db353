//! A source that reports the age of each message when the broker has confirmed its acknowledgement.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use parking_lot::Mutex;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, ReceiveError, ReceiveRequest, SettleError, Settlement, Source,
};
use pumphouse_contract::{Delivery, Receipt};

/// Measures a message's age. It writes the time of publishing into the body, and reads it back
/// later.
#[derive(Clone)]
pub(super) struct Timer {
    start: Instant,
    results: Sender<Result<Duration>>,
}

impl Timer {
    pub(super) fn new(results: Sender<Result<Duration>>) -> Self {
        Self { start: Instant::now(), results }
    }

    /// Returns a body with the current time, padded to 256 bytes like the other benchmarks'
    /// messages.
    pub(super) fn new_body(&self) -> String {
        format!("{:0256}", self.start.elapsed().as_micros())
    }

    pub(super) fn report(&self, result: Result<Duration>) {
        // Sending fails if the benchmark has already ended with an error.
        let _ = self.results.send(result);
    }

    fn age(&self, body: &[u8]) -> Result<Duration> {
        let published = Duration::from_micros(str::from_utf8(body)?.parse()?);
        Ok(self.start.elapsed().saturating_sub(published))
    }
}

pub(super) struct TimedSource {
    inner: Arc<dyn Source>,
    timer: Timer,
    /// The body of each unacknowledged message, by its receipt.
    bodies: Mutex<HashMap<Bytes, Bytes>>,
}

impl TimedSource {
    pub(super) fn new(inner: Arc<dyn Source>, timer: Timer) -> Self {
        Self { inner, timer, bodies: Mutex::default() }
    }

    fn age_of(&self, settlement: &Settlement) -> Result<Duration> {
        ensure!(settlement.action == Action::Remove, "a message wasn't acknowledged");
        let body = self.bodies.lock().remove(&settlement.receipt.0);
        self.timer.age(&body.context("unknown receipt")?)
    }
}

impl Source for TimedSource {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let deliveries = self.inner.receive(request).await?;
            let bodies =
                deliveries.iter().map(|it| (it.receipt.0.clone(), it.message.body.clone()));
            self.bodies.lock().extend(bodies);
            Ok(deliveries)
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        self.inner.extend(receipt, lease)
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let results = self.inner.settle(batch.clone()).await;
            for (settlement, _) in batch.iter().zip(&results).filter(|(_, result)| result.is_ok()) {
                self.timer.report(self.age_of(settlement));
            }
            results
        })
    }

    fn interrupt(&self) {
        self.inner.interrupt();
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}
