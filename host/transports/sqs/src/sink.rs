//! Publishes messages to a queue.

use std::sync::atomic::{AtomicUsize, Ordering};

use aws_sdk_sqs::types::QueueAttributeName;
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_transport::ErrorKind;
use tokio::sync::OnceCell;

use crate::Sqs;
use crate::calls::{CallError, call_aws};
use crate::name::{is_fifo, resolve_url};
use crate::wire::outgoing::{MAX_MESSAGE_BYTES, QueueLimits, encode};

/// The messages that count towards a destination's depth.
const DEPTH_ATTRIBUTES: [QueueAttributeName; 3] = [
    QueueAttributeName::ApproximateNumberOfMessages,
    QueueAttributeName::ApproximateNumberOfMessagesNotVisible,
    QueueAttributeName::ApproximateNumberOfMessagesDelayed,
];

pub(crate) struct SqsSink {
    sqs: Sqs,
    /// The name in the configuration.
    queue: String,
    /// Updated with each depth, because an operator may raise it while we run.
    max_message_bytes: AtomicUsize,
    /// Empty until the first publish if the queue was missing at startup.
    url: OnceCell<String>,
}

impl SqsSink {
    pub(crate) fn new(
        sqs: &Sqs,
        queue: String,
        url: Option<String>,
        max_message_bytes: Option<usize>,
    ) -> Self {
        let max_message_bytes = AtomicUsize::new(max_message_bytes.unwrap_or(MAX_MESSAGE_BYTES));
        Self { sqs: sqs.clone(), queue, max_message_bytes, url: OnceCell::new_with(url) }
    }

    async fn url(&self) -> Result<&String, PublishError> {
        let resolve = || resolve_url(&self.sqs.client, &self.queue, self.sqs.timeouts.publish);
        let url = self.url.get_or_try_init(resolve).await;
        url.map_err(|error| error.into_publish_error(&self.queue, false))
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        let is_copy = message.rejection.is_some();
        let to_error = |error: CallError| error.into_publish_error(&self.queue, is_copy);
        let refuse = |text: String| to_error(CallError::new(ErrorKind::Refused, text));

        let limits = QueueLimits {
            is_fifo: is_fifo(&self.queue),
            max_message_bytes: self.max_message_bytes(),
        };
        let wire = encode(message, limits).map_err(refuse)?;
        let mut request = self
            .sqs
            .client
            .send_message()
            .queue_url(self.url().await?)
            .message_body(wire.body)
            .set_message_group_id(wire.group_id)
            .set_message_deduplication_id(wire.deduplication_id);
        for attribute in wire.attributes {
            let (name, value) = attribute.into_sdk().map_err(|error| refuse(error.to_string()))?;
            request = request.message_attributes(name, value);
        }
        let response =
            call_aws(self.sqs.timeouts.publish, request.send()).await.map_err(to_error)?;
        response
            .message_id
            .ok_or_else(|| to_error(CallError::unavailable("the response has no message id")))
    }

    async fn read_depth(&self) -> Result<Depth, PublishError> {
        let request = self.sqs.client.get_queue_attributes().queue_url(self.url().await?);
        let call = request
            .set_attribute_names(Some(DEPTH_ATTRIBUTES.to_vec()))
            .attribute_names(QueueAttributeName::MaximumMessageSize)
            .send();
        let response = call_aws(self.sqs.timeouts.admin, call).await;
        let response = response.map_err(|error| error.into_publish_error(&self.queue, false))?;
        let attributes = response.attributes.unwrap_or_default();

        let max_bytes = attributes.get(&QueueAttributeName::MaximumMessageSize);
        if let Some(max_bytes) = max_bytes.and_then(|text| text.parse().ok()) {
            self.max_message_bytes.store(max_bytes, Ordering::Relaxed);
        }

        let counts =
            DEPTH_ATTRIBUTES.iter().filter_map(|name| attributes.get(name)?.parse::<u64>().ok());
        let messages = counts.reduce(u64::saturating_add);
        // SQS reports the oldest message's age only to CloudWatch.
        Ok(Depth { messages, oldest_age: None })
    }
}

impl Sink for SqsSink {
    fn name(&self) -> &str {
        &self.queue
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.send(message))
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(self.read_depth())
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(self.max_message_bytes.load(Ordering::Relaxed))
    }
}
