//! The hand-written consumer that the host is compared with. Each of its loops receives a batch,
//! handles the messages, and publishes the resulting events as a batch. It then acknowledges the
//! messages while it starts the next batch.

use std::sync::Arc;

use anyhow::Result;
use futures_util::future::try_join;
use tokio::sync::Semaphore;

use super::queue::{Keyed, Queue, Received, Route};
use crate::measure::{Sample, time_callers};

/// The hand-written form of a handler.
pub(super) trait PlainHandler: Send + Sync + 'static {
    /// Returns the events to publish. If a message is delivered again, its event must get the same
    /// key.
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
            // Each permit stands for a message that no loop has received yet.
            let max = remaining.forget_permits(self.concurrency.batch_size);
            if max == 0 {
                return self.ack(handled).await;
            }

            ((), handled) = try_join(self.ack(handled), self.handle_batch(max)).await?;
            remaining.add_permits(max - handled.len());
        }
    }

    /// Receives and handles one batch, and publishes its events. Returns the messages' receipts
    /// once the broker has confirmed the events.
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
