//! Receives messages from a queue.

use std::sync::Arc;
use std::time::Duration;

use aws_sdk_sqs::types::{Message as SqsMessage, MessageSystemAttributeName};
use pumphouse_broker_common::{ceil_seconds, extend_by_release, saturating_i32};
use pumphouse_contract::event_source::{EventSource, SqsQueue};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source,
};
use pumphouse_contract::{Delivery, Lease, Message, Receipt, TextError};

use crate::calls::call_aws;
use crate::name::{Arn, is_fifo, topic_arn};
use crate::settle::{MAX_BATCH, MAX_LEASE, Settler};
use crate::wire::incoming::{decode_again, has_id_and_receipt, to_delivery};
use crate::wire::receipt;
use crate::{Envelope, QueueProperties, SourceSpec, Sqs};

const MAX_WAIT: Duration = Duration::from_secs(20);

/// The system attributes that deliveries and Lambda's event need.
const SYSTEM_ATTRIBUTES: [MessageSystemAttributeName; 9] = [
    MessageSystemAttributeName::ApproximateReceiveCount,
    MessageSystemAttributeName::ApproximateFirstReceiveTimestamp,
    MessageSystemAttributeName::SentTimestamp,
    MessageSystemAttributeName::SenderId,
    MessageSystemAttributeName::MessageGroupId,
    MessageSystemAttributeName::MessageDeduplicationId,
    MessageSystemAttributeName::SequenceNumber,
    MessageSystemAttributeName::AwsTraceHeader,
    MessageSystemAttributeName::DeadLetterQueueSourceArn,
];

pub(crate) struct SqsSource {
    settler: Settler,
    /// The name in the configuration.
    queue: String,
    /// The SNS topic in the configuration.
    topic: Option<String>,
    description: Arc<EventSource>,
    envelope: Envelope,
    capabilities: Capabilities,
}

impl SqsSource {
    pub(crate) fn new(
        sqs: &Sqs,
        spec: &SourceSpec,
        url: String,
        properties: &QueueProperties,
    ) -> Self {
        let configured_arn = Arn::parse(&spec.queue).map(|_| spec.queue.as_str());
        let arn = properties.arn.as_deref().or(configured_arn);
        let description = SqsQueue {
            arn: arn.map(str::to_owned),
            topic: spec.topic.as_deref().map(|topic| topic_arn(arn.unwrap_or_default(), topic)),
            is_enveloped: spec.envelope == Envelope::Enveloped,
        };

        let is_fifo = is_fifo(&spec.queue);
        let ordering = if is_fifo { Ordering::Key } else { Ordering::None };
        Self {
            settler: Settler { sqs: sqs.clone(), url },
            queue: spec.queue.clone(),
            topic: spec.topic.clone(),
            description: Arc::new(EventSource::Sqs(description)),
            envelope: spec.envelope,
            capabilities: Capabilities { ordering, batch_may_share_key: is_fifo, ..CAPABILITIES },
        }
    }

    async fn poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let Settler { sqs, url } = &self.settler;
        let wait = request.wait.min(MAX_WAIT);
        let lease_seconds = ceil_seconds(request.lease.clamp(Duration::from_secs(1), MAX_LEASE));
        let call = sqs
            .receive_client
            .receive_message()
            .queue_url(url)
            .max_number_of_messages(saturating_i32(request.max.clamp(1, MAX_BATCH)))
            .wait_time_seconds(saturating_i32(wait.as_secs()))
            .visibility_timeout(saturating_i32(lease_seconds))
            .set_message_system_attribute_names(Some(SYSTEM_ATTRIBUTES.to_vec()))
            .message_attribute_names("All")
            .send();
        let response = call_aws(wait + sqs.timeouts.poll_margin, call)
            .await
            .map_err(|error| error.into_receive_error(&self.queue))?;
        let messages = response.messages.unwrap_or_default();
        if messages.is_empty() && wait.as_secs() == 0 {
            // A wait below one second was rounded to 0, so sleep here to avoid busy polling.
            tokio::time::sleep(wait).await;
        }
        let lease = Lease::from(sqs.clock.mono(), Duration::from_secs(lease_seconds));
        if !messages.iter().all(has_id_and_receipt) {
            self.release_all(&messages, lease).await;
            let text = "the response has a message without an id or a receipt handle".to_owned();
            return Err(ReceiveError::Other(self.queue.clone(), text));
        }
        Ok(messages.into_iter().map(|message| to_delivery(message, lease, self.envelope)).collect())
    }

    /// Releases messages that can't be delivered. If that fails, they come back when their leases
    /// end.
    async fn release_all(&self, messages: &[SqsMessage], lease: Lease) {
        let batch: Vec<Settlement> = messages
            .iter()
            .filter_map(SqsMessage::receipt_handle)
            .map(|handle| Settlement {
                receipt: receipt::encode(lease.received, handle),
                action: Action::Release(Duration::ZERO),
            })
            .collect();
        let failed = self.settler.settle(batch).await.into_iter().filter(Result::is_err).count();
        if failed > 0 {
            tracing::warn!(queue = %self.queue, messages = failed, "messages not released: they come back when their leases end");
        }
    }
}

impl Source for SqsSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    fn event_source(&self) -> Option<Arc<EventSource>> {
        Some(self.description.clone())
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.poll(request))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        // In SQS, extending and releasing both just set the visibility timeout.
        Box::pin(extend_by_release(self, receipt, lease))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(self.settler.settle(batch))
    }

    fn decode_again(&self, message: &Message) -> Option<Result<Message, TextError>> {
        Some(decode_again(message.clone(), self.envelope))
    }
}

/// The capabilities of a standard queue. A FIFO queue also keeps the order within each message
/// group, and one receive may return several messages of a group.
pub const CAPABILITIES: Capabilities = Capabilities {
    system: "aws_sqs",
    receive_batch: MAX_BATCH,
    settle_batch: MAX_BATCH,
    max_wait: MAX_WAIT,
    max_delay: MAX_LEASE,
    delay_counts_from_receive: true,
    max_lease: MAX_LEASE,
    extends_lease: true,
    counter: Counter::Approximate,
    count_advances: true,
    ordering: Ordering::None,
    batch_may_share_key: false,
};
