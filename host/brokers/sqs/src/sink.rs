//! Publishes messages to a queue.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aws_sdk_sqs::types::QueueAttributeName;
use pumphouse_broker_common::ErrorKind;
use pumphouse_broker_common::batch::Batcher;
use pumphouse_contract::ports::{BoxFuture, Depth, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use tokio::sync::OnceCell;

use crate::Sqs;
use crate::calls::{CallError, blames_message, call_aws};
use crate::name::is_fifo;
use crate::send::QueueSender;
use crate::wire::outgoing::{MAX_MESSAGE_BYTES, QueueLimits, encode};

/// The attributes whose sum is a queue's depth: the waiting, leased and delayed messages.
const DEPTH_ATTRIBUTES: [QueueAttributeName; 3] = [
    QueueAttributeName::ApproximateNumberOfMessages,
    QueueAttributeName::ApproximateNumberOfMessagesNotVisible,
    QueueAttributeName::ApproximateNumberOfMessagesDelayed,
];

pub(crate) struct SqsSink {
    batcher: Batcher<QueueSender>,
    /// The queue's `MaximumMessageSize`. An operator may change it while we run, so it is updated
    /// whenever the host checks the queue or reads its depth.
    max_message_bytes: Arc<AtomicUsize>,
}

impl SqsSink {
    pub(crate) fn new(
        sqs: &Sqs,
        queue: String,
        url: Option<String>,
        max_message_bytes: Option<usize>,
    ) -> Self {
        let max_message_bytes = match url.as_deref().zip(max_message_bytes) {
            Some((url, max_bytes)) => sqs.size_limits.update(url, max_bytes),
            None => Arc::new(AtomicUsize::new(MAX_MESSAGE_BYTES)),
        };
        let sender = QueueSender { sqs: sqs.clone(), queue, url: OnceCell::new_with(url) };
        Self { batcher: Batcher::new(sender, sqs.timeouts.publish), max_message_bytes }
    }

    fn limits(&self) -> QueueLimits {
        QueueLimits { is_fifo: is_fifo(self.name()), max_message_bytes: self.max_message_bytes() }
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        let is_copy = message.rejection.is_some();
        let to_error = |error: CallError| {
            let error = error.refused_only_if(|code| blames_message(code));
            error.into_publish_error(self.name(), is_copy)
        };

        let wire = encode(message, self.limits())
            .map_err(|text| to_error(CallError::new(ErrorKind::Refused, text)))?;
        self.batcher.publish(wire).await.map_err(to_error)
    }

    async fn read_depth(&self) -> Result<Depth, CallError> {
        let sender = self.batcher.sender();
        let request = sender.sqs.client.get_queue_attributes().queue_url(sender.url().await?);
        let call = request
            .set_attribute_names(Some(DEPTH_ATTRIBUTES.to_vec()))
            .attribute_names(QueueAttributeName::MaximumMessageSize)
            .send();
        let response = call_aws(sender.sqs.timeouts.admin, call).await?;
        let attributes = response.attributes.unwrap_or_default();

        let max_bytes = attributes.get(&QueueAttributeName::MaximumMessageSize);
        if let Some(max_bytes) = max_bytes.and_then(|text| text.parse().ok()) {
            self.max_message_bytes.store(max_bytes, Ordering::Relaxed);
        }

        let count = |name| attributes.get(name)?.parse::<u64>().ok();
        let messages = DEPTH_ATTRIBUTES.iter().filter_map(count).reduce(u64::saturating_add);
        let available = count(&QueueAttributeName::ApproximateNumberOfMessages);
        // SQS reports the oldest message's age only to CloudWatch.
        Ok(Depth { messages, available, oldest_age: None })
    }
}

impl Sink for SqsSink {
    fn name(&self) -> &str {
        &self.batcher.sender().queue
    }

    fn system(&self) -> &'static str {
        crate::CAPABILITIES.system
    }

    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Named
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.send(message))
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        encode(message.clone(), self.limits()).map(drop)
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            self.read_depth().await.map_err(|error| match error.kind {
                // Report a missing permission as a refusal, so that the host warns about it.
                // `into_publish_error` would report an outage, which the host ignores when it reads
                // a depth.
                ErrorKind::Denied => PublishError::Refused(self.name().to_owned(), error.text),
                _ => error.into_publish_error(self.name(), false),
            })
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(self.max_message_bytes.load(Ordering::Relaxed))
    }
}
