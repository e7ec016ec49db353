//! Receives messages with `Pull` requests.

use std::sync::Arc;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PullRequest, ReceivedMessage};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source, extend_by_release,
};
use pumphouse_contract::{Clock, Delivery, Lease, Receipt};
use tokio::time::Instant;
use tonic::Code;

use crate::calls::{Fault, bounded};
use crate::incoming::{Reading, delivery};
use crate::provision::Channelled;
use crate::settle::Settler;
use crate::{Pubsub, SourceSpec, capabilities};

/// The minimum delay when the first message of a key is released. The emulator blocks the key during the delay.
/// Without one, it would deliver the next message first.
pub(crate) const SHORTEST_ORDERED_DELAY: Duration = Duration::from_secs(1);

/// Lets the emulator end a wait before our timeout, with an empty response. If we ended it, the emulator could lease
/// a message to the abandoned request and count a delivery. That can still happen if a response takes longer than
/// this to arrive.
const ENDS_EARLY: Duration = Duration::from_secs(1);

/// The maximum pause after an empty response that came early, so that the pump doesn't poll in a tight loop.
const PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct PullSource {
    settler: Settler,
    clock: Arc<dyn Clock>,
    /// The subscription's acknowledgement deadline.
    lease: Duration,
    reading: Reading,
    capabilities: Capabilities,
}

impl PullSource {
    pub(crate) fn new(pubsub: &Pubsub, spec: &SourceSpec, found: Channelled) -> Self {
        let capabilities = capabilities(spec.mode, spec.ordered);
        Self {
            settler: Settler {
                subscription: pubsub.subscription(&spec.subscription),
                pubsub: pubsub.clone(),
            },
            clock: pubsub.clock.clone(),
            lease: found.ack_deadline,
            reading: Reading { rejected: spec.rejected },
            capabilities: Capabilities { count_advances: found.counts, ..capabilities },
        }
    }

    async fn poll(&self, ask: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let subscription = &self.settler.subscription;
        let wait = ask.wait.min(self.capabilities.max_wait);
        let begun = Instant::now();
        let received = match self.ask(ask.max, wait).await {
            Ok(received) => received,
            Err(fault) if is_end_of_wait(&fault) && !wait.is_zero() => {
                // Our side enforces the timeout too, so the service may not have answered at all.
                let there = self.settler.pubsub.confirm(subscription).await;
                there.map_err(|fault| fault.kind.receive_error(subscription, fault.text))?;
                Vec::new()
            }
            Err(fault) => return Err(fault.kind.receive_error(subscription, fault.text)),
        };
        if received.is_empty() {
            let left = wait.saturating_sub(begun.elapsed());
            tokio::time::sleep(left.min(PAUSE)).await;
        }
        let lease = Lease::from(self.clock.mono(), self.lease);
        Ok(received.into_iter().map(|one| delivery(one, lease, self.reading)).collect())
    }

    async fn ask(&self, max: usize, wait: Duration) -> Result<Vec<ReceivedMessage>, Fault> {
        let Settler { pubsub, subscription } = &self.settler;
        // If only one message is requested, the service itself keeps back the next one of its key.
        let max = if self.is_ordered() { 1 } else { max.max(1) };
        #[expect(
            deprecated,
            reason = "how one looks without waiting; it is set where no wait is asked for"
        )]
        let message = PullRequest {
            subscription: subscription.clone(),
            return_immediately: wait.is_zero(),
            max_messages: i32::try_from(max).unwrap_or(i32::MAX),
        };
        let mut request = pubsub.request(message, ("subscription", subscription)).await?;
        if !wait.is_zero() {
            request.set_timeout(wait + ENDS_EARLY);
        }
        let limit = wait + pubsub.timeouts.poll_margin;
        let answer = bounded(limit, pubsub.polls().pull(request)).await?;
        Ok(answer.received_messages)
    }

    fn is_ordered(&self) -> bool {
        self.capabilities.ordering == Ordering::Key
    }
}

/// Extends delays so short that another message of the key could go first.
pub(crate) fn in_order(settlement: Settlement) -> Settlement {
    let action = match settlement.action {
        Action::Ack => Action::Ack,
        Action::Release(after) => Action::Release(after.max(SHORTEST_ORDERED_DELAY)),
    };
    Settlement { action, ..settlement }
}

/// Whether a pull ended because no message arrived.
fn is_end_of_wait(fault: &Fault) -> bool {
    let code = fault.status.as_ref().map(|status| status.code());
    matches!(code, Some(Code::DeadlineExceeded | Code::Cancelled))
}

impl Source for PullSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn receive(&self, ask: ReceiveRequest) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.poll(ask))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(extend_by_release(self, receipt, lease))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        let batch =
            if self.is_ordered() { batch.into_iter().map(in_order).collect() } else { batch };
        Box::pin(self.settler.settle(batch))
    }

    // No `interrupt`: a cancelled pull may have leased a message, and the pump's waits are short.

    /// Does nothing: subscriptions share the connections, which close when the last client is dropped.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
