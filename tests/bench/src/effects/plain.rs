//! The baseline. Each of its loops receives a batch, handles its messages, publishes their
//! events as a batch, and then acknowledges the batch while it starts the next one.

use std::sync::Arc;

use anyhow::Result;
use futures_util::future::try_join;
use tokio::sync::Semaphore;

use super::queue::{Keyed, Queue, Received, Route};
use crate::measure::{Sample, time_callers};

/// The hand-written form of a handler.
pub(super) trait PlainHandler: Send + Sync + 'static {
    /// Returns the events to publish. An event has the same key if its message is delivered again.
    fn handle(&self, batch: Vec<Received>) -> impl Future<Output = Result<Vec<Keyed>>> + Send;
}

/// How many messages are in progress.
#[derive(Clone, Copy)]
pub(super) struct Concurrency {
    pub(super) loops: usize,
    pub(super) batch_size: usize,
}

impl Concurrency {
    pub(super) fn total(self) -> usize {
        self.loops * self.batch_size
    }
}

pub(super) struct PlainConsumer<Q, H> {
    pub(super) route: Route<Q>,
    pub(super) handler: H,
    pub(super) concurrency: Concurrency,
}

impl<Q: Queue, H: PlainHandler> PlainConsumer<Q, H> {
    /// Handles this number of messages. Returns the cost per message.
    pub(super) async fn consume(self: &Arc<Self>, messages: usize) -> Result<Sample> {
        let remaining = Arc::new(Semaphore::new(messages));
        let loops = (0..self.concurrency.loops).map(|_| self.clone().run(remaining.clone()));
        time_callers(loops, messages).await
    }

    async fn run(self: Arc<Self>, remaining: Arc<Semaphore>) -> Result<()> {
        let mut handled = Vec::new();
        loop {
            let max = remaining.forget_permits(self.concurrency.batch_size);
            if max == 0 {
                return self.ack(handled).await;
            }

            ((), handled) = try_join(self.ack(handled), self.handle_batch(max)).await?;
            remaining.add_permits(max - handled.len());
        }
    }

    /// Returns the receipts of the messages, once their events are confirmed.
    async fn handle_batch(&self, max: usize) -> Result<Vec<Q::Receipt>> {
        let (batch, receipts) = self.route.input.receive(max).await?;
        if !batch.is_empty() {
            self.route.output.publish(self.handler.handle(batch).await?).await?;
        }
        Ok(receipts)
    }

    async fn ack(&self, receipts: Vec<Q::Receipt>) -> Result<()> {
        if receipts.is_empty() { Ok(()) } else { self.route.input.ack(receipts).await }
    }
}
