//! Receives messages with `Pull` requests.

use std::sync::Arc;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PullRequest, ReceivedMessage};
use pumphouse_broker_common::{extend_by_release, saturating_i32};
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::ports::{
    BoxFuture, Capabilities, Ordering, ReceiveError, ReceiveRequest, SettleError, Settlement,
    Source,
};
use pumphouse_contract::{Delivery, Lease, Receipt};
use tokio::time::Instant;
use tonic::Code;

use crate::calls::{CallError, call_grpc, status_code};
use crate::incoming::to_delivery;
use crate::settle::{Settler, with_min_delay};

/// A pull's gRPC timeout is its wait plus this margin, so that Google's emulator answers an empty
/// pull before our client gives up on it. Otherwise the emulator could lease a message to the
/// abandoned request, and count a delivery.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(1);

/// The maximum pause after an empty response that came early, so that the caller doesn't poll in a
/// tight loop.
const EMPTY_POLL_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct PullSource {
    pub(crate) settler: Settler,
    /// The subscription's acknowledgement deadline.
    pub(crate) lease: Duration,
    pub(crate) capabilities: Capabilities,
    pub(crate) topic: Option<String>,
    pub(crate) event_source: Arc<EventSource>,
}

impl PullSource {
    async fn poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        // On an ordered subscription, request only one message. The service then keeps back the
        // next message of that key itself.
        let max = if self.is_ordered() { 1 } else { request.max.max(1) };
        let received = pull(&self.settler, max, request.wait.min(self.capabilities.max_wait)).await;
        let received = received.map_err(|it| it.into_receive_error(&self.settler.subscription))?;

        let lease = Lease::from(self.settler.pubsub.clock.mono(), self.lease);
        Ok(received.into_iter().map(|message| to_delivery(message, lease)).collect())
    }

    fn is_ordered(&self) -> bool {
        self.capabilities.ordering == Ordering::Key
    }
}

/// Asks for up to `max` messages. Returns none if none arrive within `wait`.
pub(crate) async fn pull(
    Settler { pubsub, subscription }: &Settler,
    max: usize,
    wait: Duration,
) -> Result<Vec<ReceivedMessage>, CallError> {
    #[expect(deprecated, reason = "the only way to pull without waiting")]
    let message = PullRequest {
        subscription: subscription.clone(),
        return_immediately: wait.is_zero(),
        max_messages: saturating_i32(max),
    };
    let mut request = pubsub.request(message, ("subscription", subscription)).await?;
    if !wait.is_zero() {
        request.set_timeout(wait + TIMEOUT_MARGIN);
    }

    let (receiver, start) = (pubsub.receivers.choose(), Instant::now());
    let timeout = wait + pubsub.timeouts.poll_margin;
    let received = match call_grpc(timeout, receiver.client().pull(request)).await {
        Ok(response) => {
            receiver.note_answer();
            response.received_messages
        }
        // A timeout usually means that no message arrived. But our gRPC client reports the same
        // error if the service doesn't answer at all.
        Err(error) if is_end_of_wait(&error) && !wait.is_zero() => {
            receiver.check_silence(start, pubsub, subscription).await?;
            Vec::new()
        }
        Err(error) => return Err(error),
    };

    if received.is_empty() {
        tokio::time::sleep(wait.saturating_sub(start.elapsed()).min(EMPTY_POLL_PAUSE)).await;
    }
    Ok(received)
}

/// Whether a pull ended because no message arrived.
fn is_end_of_wait(error: &CallError) -> bool {
    matches!(status_code(error), Some(Code::DeadlineExceeded | Code::Cancelled))
}

impl Source for PullSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    fn event_source(&self) -> Option<Arc<EventSource>> {
        Some(self.event_source.clone())
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.poll(request))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(extend_by_release(self, receipt, lease))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        let batch =
            if self.is_ordered() { batch.into_iter().map(with_min_delay).collect() } else { batch };
        Box::pin(self.settler.settle(batch))
    }

    // This source doesn't implement `interrupt`, which would end a pull early at a shutdown.
    // Cancelling a pull could abandon a message that it has already leased, and the host's waits
    // are short anyway.
}
