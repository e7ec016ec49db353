//! Publishes a handler's messages to an SNS topic, alone or in batches.
//!
//! A message has the same body and attributes as on a queue. So filter policies can read its
//! headers, and a subscribed queue with raw delivery gets the same message as if the handler had
//! published to that queue.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aws_sdk_sns::config::http::HttpRequest;
use aws_sdk_sns::error::BuildError;
use aws_sdk_sns::primitives::Blob;
use aws_sdk_sns::types::{MessageAttributeValue, PublishBatchRequestEntry};
use pumphouse_broker_common::ErrorKind;
use pumphouse_broker_common::batch::{BatchLimits, BatchSender, Batcher, SendResult, unconfirmed};
use pumphouse_broker_common::subscribers::SubscriberCheck;
use pumphouse_contract::ports::{BoxFuture, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{HeaderValue, Outgoing, TextError};

use crate::calls::{CallError, blames_message, entry_error, from_sdk};
use crate::name::is_fifo;
use crate::provision::Admin;
use crate::wire::outgoing::{MAX_MESSAGE_BYTES, QueueLimits, WireMessage, encode};
use crate::{Provision, Sqs};

/// The HTTP header for an X-Ray trace. It applies to a whole request, so only messages with the
/// same trace share a batch.
const TRACE_HEADER: &str = "x-amzn-trace-id";

pub(crate) struct TopicSink {
    /// The name or ARN in the configuration.
    name: String,
    batcher: Batcher<TopicSender>,
    /// The topic's limit on the size of a message. An operator may change it, so the host updates
    /// it whenever it validates the topic.
    max_message_bytes: Arc<AtomicUsize>,
}

struct TopicSender {
    sqs: Sqs,
    arn: String,
    subscribers: SubscriberCheck,
}

impl TopicSink {
    pub(crate) fn new(
        sqs: &Sqs,
        name: &str,
        arn: String,
        max_message_bytes: Option<usize>,
    ) -> Self {
        let max_message_bytes = match max_message_bytes {
            Some(max_bytes) => sqs.size_limits.update(&arn, max_bytes),
            None => Arc::new(AtomicUsize::new(MAX_MESSAGE_BYTES)),
        };
        let sender = TopicSender { sqs: sqs.clone(), arn, subscribers: SubscriberCheck::default() };
        let batcher = Batcher::new(sender, sqs.timeouts.publish);
        Self { name: name.to_owned(), batcher, max_message_bytes }
    }

    /// Converts a message as for a queue, including the limit of ten attributes. SNS would accept
    /// more, but wouldn't deliver such a message to a queue with raw delivery.
    fn encode(&self, message: Outgoing) -> Result<WireMessage, TextError> {
        if message.delay.is_some() {
            return Err("an SNS topic can't delay messages; use a standard queue".into());
        }
        let is_fifo = is_fifo(&self.name);
        encode(message, QueueLimits { is_fifo, max_message_bytes: self.max_message_bytes() })
    }
}

impl Sink for TopicSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        "aws.sns"
    }

    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Named
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async {
            let result = match self.encode(message) {
                Ok(wire) => self.batcher.publish(wire).await,
                Err(text) => Err(CallError::new(ErrorKind::Refused, text)),
            };
            result.map_err(|error| {
                let error = error.refused_only_if(|code| blames_message(code));
                error.into_publish_error(&self.name, false)
            })
        })
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        self.encode(message.clone()).map(drop)
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(self.max_message_bytes.load(Ordering::Relaxed))
    }
}

impl BatchSender for TopicSender {
    type Message = WireMessage;
    type Status = String;

    /// SNS applies a topic's size limit to a whole batch too. So `max_bytes` is the default limit
    /// of a topic, 256 KiB. A larger message is sent alone.
    const LIMITS: BatchLimits =
        BatchLimits { max_messages: 10, max_bytes: 256 << 10, max_requests: 64 };

    fn size(message: &WireMessage) -> usize {
        message.size()
    }

    fn batch_key(message: &WireMessage) -> &str {
        message.trace_header.as_deref().unwrap_or_default()
    }

    async fn send(&self, messages: &[WireMessage]) -> Result<Vec<SendResult<String>>, CallError> {
        let admin = Admin::new(&self.sqs, &self.arn, Provision::Validate);
        self.subscribers.run(Box::pin(admin.keeps_messages(&self.arn))).await?;

        let entries = messages.iter().enumerate().map(|(index, message)| to_entry(index, message));
        let entries = entries.collect::<Result<_, _>>();
        let entries =
            entries.map_err(|error| CallError::new(ErrorKind::Refused, error.to_string()))?;

        let trace = messages.first().and_then(|message| message.trace_header.clone());
        let add_trace = move |request: &mut HttpRequest| {
            if let Some(trace) = &trace {
                // A trace that HTTP can't carry must not make the messages fail.
                let _ = request.headers_mut().try_insert(TRACE_HEADER, trace.clone());
            }
        };
        let request = self.sqs.sns.publish_batch().topic_arn(&self.arn);
        let request = request.set_publish_batch_request_entries(Some(entries));
        let response = request.customize().mutate_request(add_trace).send().await;
        let response = response.map_err(|error| from_sdk(&error))?;

        let result_of = |index: usize| {
            let id = index.to_string();
            if let Some(failed) = response.failed().iter().find(|entry| entry.id == id) {
                return Err(entry_error(failed.code(), failed.message(), failed.sender_fault()));
            }
            let sent = response.successful().iter().find(|entry| entry.id() == Some(&id));
            sent.and_then(|entry| entry.message_id.clone()).ok_or_else(unconfirmed)
        };
        Ok((0..messages.len()).map(result_of).collect())
    }
}

/// The entry's id is its index in the batch.
fn to_entry(index: usize, wire: &WireMessage) -> Result<PublishBatchRequestEntry, BuildError> {
    let mut attributes = HashMap::new();
    for attribute in &wire.attributes {
        let value = MessageAttributeValue::builder().data_type(&attribute.data_type);
        let value = match &attribute.value {
            HeaderValue::Text(text) | HeaderValue::Number(text) => value.string_value(text),
            HeaderValue::Binary(bytes) => value.binary_value(Blob::new(bytes.clone())),
        };
        attributes.insert(attribute.name.clone(), value.build()?);
    }

    PublishBatchRequestEntry::builder()
        .id(index.to_string())
        .message(&wire.body)
        .set_message_attributes(Some(attributes))
        .set_message_group_id(wire.group_id.clone())
        .set_message_deduplication_id(wire.deduplication_id.clone())
        .build()
}
