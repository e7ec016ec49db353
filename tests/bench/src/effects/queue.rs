//! The trait `Queue`, through which the hand-written consumer and the benchmark's checks use a
//! broker, and its implementation for the embedded broker.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use pumphouse_contract::copy::names::IDEMPOTENCY_KEY;
use pumphouse_contract::ports::{Action, ReceiveRequest, Settlement, Sink, Source};
use pumphouse_contract::{Delivery, HeaderValue, Outgoing, Receipt};
use pumphouse_embedded::EmbeddedQueues;

pub(super) const WAIT: Duration = Duration::from_secs(1);
pub(super) const LEASE: Duration = Duration::from_mins(5);

/// A message with its header `idempotency-key`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Keyed {
    pub(super) key: String,
    pub(super) body: String,
}

pub(super) struct Received {
    /// The broker's id, which is the same in each delivery.
    pub(super) id: String,
    pub(super) message: Keyed,
}

/// Each method takes or returns one batch.
pub(super) trait Queue: Send + Sync + 'static {
    type Receipt: Send;

    const MAX_BATCH: usize;

    /// The queue as a source or destination in a host's configuration.
    fn endpoint(&self) -> String;

    fn publish(&self, messages: Vec<Keyed>) -> impl Future<Output = Result<()>> + Send;

    fn receive(
        &self,
        max: usize,
    ) -> impl Future<Output = Result<(Vec<Received>, Vec<Self::Receipt>)>> + Send;

    fn ack(&self, receipts: Vec<Self::Receipt>) -> impl Future<Output = Result<()>> + Send;
}

/// The two queues of one side, which is the host or the hand-written consumer.
pub(super) struct Route<Q> {
    pub(super) input: Q,
    pub(super) output: Q,
}

pub(super) struct EmbeddedQueue {
    name: String,
    source: Arc<dyn Source>,
    sink: Arc<dyn Sink>,
    /// Whether the key is also the deduplication id, as in a handler's messages.
    deduplicates: bool,
}

impl EmbeddedQueue {
    pub(super) async fn route(broker: &EmbeddedQueues, name: &str) -> Result<Route<Self>> {
        Ok(Route {
            input: Self::create(broker, format!("{name}-in"), false).await?,
            output: Self::create(broker, format!("{name}-out"), true).await?,
        })
    }

    async fn create(broker: &EmbeddedQueues, name: String, deduplicates: bool) -> Result<Self> {
        broker.create(&name).await?;
        Ok(Self { source: broker.source(&name)?, sink: broker.sink(&name)?, name, deduplicates })
    }
}

impl Queue for EmbeddedQueue {
    type Receipt = Receipt;

    const MAX_BATCH: usize = pumphouse_embedded::CAPABILITIES.receive_batch;

    fn endpoint(&self) -> String {
        format!(r#"{{ embedded.queue = "{}" }}"#, self.name)
    }

    /// Publishes all messages concurrently, so that the broker stores them with one commit.
    async fn publish(&self, messages: Vec<Keyed>) -> Result<()> {
        let publishes = messages.into_iter().map(|Keyed { key, body }| {
            self.sink.publish(Outgoing {
                headers: [(IDEMPOTENCY_KEY, HeaderValue::from(key.as_str()))].into_iter().collect(),
                deduplication_id: self.deduplicates.then_some(key),
                body: body.into(),
                ..Outgoing::default()
            })
        });
        try_join_all(Vec::from_iter(publishes)).await?;
        Ok(())
    }

    async fn receive(&self, max: usize) -> Result<(Vec<Received>, Vec<Receipt>)> {
        let request = ReceiveRequest { max, wait: WAIT, lease: LEASE };
        self.source.receive(request).await?.into_iter().map(split_delivery).collect()
    }

    async fn ack(&self, receipts: Vec<Receipt>) -> Result<()> {
        let acks =
            receipts.into_iter().map(|receipt| Settlement { receipt, action: Action::Remove });
        let results = self.source.settle(acks.collect()).await;
        ensure!(results.iter().all(Result::is_ok), "an acknowledgement failed");
        Ok(())
    }
}

fn split_delivery(Delivery { message, receipt, .. }: Delivery) -> Result<(Received, Receipt)> {
    let key = message.headers.text(IDEMPOTENCY_KEY).context("a message has no key")?.to_owned();
    let body = String::from_utf8(message.body.to_vec())?;
    Ok((Received { id: message.id.clone(), message: Keyed { key, body } }, receipt))
}
