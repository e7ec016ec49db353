//! The host and a hand-written consumer take turns. This source delivers messages only during the
//! host's turn. Pausing the subscription between turns wouldn't be enough: its open long polls
//! would receive the next turn's messages before the measurement starts.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, ReceiveError, ReceiveRequest, SettleError, Settlement, Source,
};
use pumphouse_contract::{Delivery, Receipt};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The progress of a turn. `to_receive` has a permit for each message that the host may still
/// receive, and `acknowledged` has one for each message that it has acknowledged.
pub(super) struct Progress {
    to_receive: Semaphore,
    acknowledged: Semaphore,
}

impl Progress {
    pub(super) fn new() -> Self {
        Self { to_receive: Semaphore::new(0), acknowledged: Semaphore::new(0) }
    }

    /// Lets the host receive this number of messages, and waits until it has acknowledged them.
    pub(super) async fn run_turn(&self, messages: usize) -> Result<()> {
        self.to_receive.add_permits(messages);
        self.acknowledged.acquire_many(messages.try_into()?).await?.forget();
        Ok(())
    }
}

pub(super) struct TurnSource {
    pub(super) inner: Arc<dyn Source>,
    pub(super) progress: Arc<Progress>,
}

impl Source for TurnSource {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn event_source(&self) -> Option<Arc<EventSource>> {
        self.inner.event_source()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let to_receive = &self.progress.to_receive;
            let Ok(Ok(first)) = timeout(request.wait, to_receive.acquire()).await else {
                return Ok(Vec::new());
            };
            first.forget();
            let max = 1 + to_receive.forget_permits(request.max - 1);

            let received = self.inner.receive(ReceiveRequest { max, ..request }).await;
            to_receive.add_permits(max - received.as_ref().map_or(0, Vec::len));
            received
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        self.inner.extend(receipt, lease)
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let actions = Vec::from_iter(batch.iter().map(|settlement| settlement.action));
            let results = self.inner.settle(batch).await;

            let settled = || actions.iter().zip(&results).filter(|(_, result)| result.is_ok());
            let acks = settled().filter(|(action, _)| **action == Action::Remove).count();
            // A message that goes back to its queue must be received again.
            self.progress.to_receive.add_permits(settled().count() - acks);
            self.progress.acknowledged.add_permits(acks);
            results
        })
    }

    fn interrupt(&self) {
        self.progress.to_receive.close();
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}
