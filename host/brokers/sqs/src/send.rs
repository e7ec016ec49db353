//! Sends messages to a queue, alone or in batches. Each entry of a batch can fail separately.

use aws_sdk_sqs::types::{
    MessageSystemAttributeNameForSends, MessageSystemAttributeValue, SendMessageBatchRequestEntry,
};
use pumphouse_broker_common::ErrorKind;
use pumphouse_broker_common::batch::{BatchLimits, BatchSender, SendResult, unconfirmed};
use tokio::sync::OnceCell;

use crate::Sqs;
use crate::calls::{CallError, from_entry, from_sdk};
use crate::name::resolve_url;
use crate::settle::MAX_BATCH;
use crate::wire::outgoing::WireMessage;

pub(crate) struct QueueSender {
    pub(crate) sqs: Sqs,
    /// The name in the configuration.
    pub(crate) queue: String,
    /// Empty until the first request if the queue was missing at startup.
    pub(crate) url: OnceCell<String>,
}

impl QueueSender {
    pub(crate) async fn url(&self) -> Result<&String, CallError> {
        let resolve = || resolve_url(&self.sqs.client, &self.queue, self.sqs.timeouts.publish);
        self.url.get_or_try_init(resolve).await
    }

    async fn send_one(&self, message: &WireMessage) -> SendResult<String> {
        let entry = to_entry(0, message)?;
        let request = self
            .sqs
            .client
            .send_message()
            .queue_url(self.url().await?)
            .message_body(entry.message_body)
            .set_message_attributes(entry.message_attributes)
            .set_message_system_attributes(entry.message_system_attributes)
            .set_message_group_id(entry.message_group_id)
            .set_message_deduplication_id(entry.message_deduplication_id)
            .set_delay_seconds(entry.delay_seconds);

        let response = request.send().await.map_err(|error| from_sdk(&error))?;
        response.message_id.ok_or_else(unconfirmed)
    }

    async fn send_batch(
        &self,
        messages: &[WireMessage],
    ) -> Result<Vec<SendResult<String>>, CallError> {
        let entries = messages.iter().enumerate().map(|(index, message)| to_entry(index, message));
        let entries = entries.collect::<Result<_, _>>()?;
        let request = self.sqs.client.send_message_batch().queue_url(self.url().await?);
        let response = request.set_entries(Some(entries)).send().await;
        let response = response.map_err(|error| from_sdk(&error))?;

        let result_of = |index: usize| {
            let id = index.to_string();
            if let Some(failed) = response.failed.iter().find(|entry| entry.id == id) {
                return Err(from_entry(failed));
            }
            let sent = response.successful.iter().find(|entry| entry.id == id);
            sent.map(|entry| entry.message_id.clone()).ok_or_else(unconfirmed)
        };
        Ok((0..messages.len()).map(result_of).collect())
    }
}

impl BatchSender for QueueSender {
    type Message = WireMessage;
    type Status = String;

    /// SQS allows 1 MiB in a batch, but some compatible servers still have its earlier limit of 256
    /// KiB. Each concurrent request needs an HTTP connection, so `max_requests` also limits those.
    const LIMITS: BatchLimits =
        BatchLimits { max_messages: MAX_BATCH, max_bytes: 256 << 10, max_requests: 64 };

    fn size(message: &WireMessage) -> usize {
        message.size()
    }

    async fn send(&self, messages: &[WireMessage]) -> Result<Vec<SendResult<String>>, CallError> {
        match messages {
            [message] => Ok(vec![self.send_one(message).await]),
            _ => self.send_batch(messages).await,
        }
    }
}

/// The entry's id is its index in the batch.
fn to_entry(index: usize, wire: &WireMessage) -> Result<SendMessageBatchRequestEntry, CallError> {
    let refuse = |error| CallError::new(ErrorKind::Refused, format!("{error}"));
    let mut entry = SendMessageBatchRequestEntry::builder()
        .id(index.to_string())
        .message_body(&wire.body)
        .set_message_group_id(wire.group_id.clone())
        .set_message_deduplication_id(wire.deduplication_id.clone())
        .set_delay_seconds(wire.delay_seconds);

    for attribute in &wire.attributes {
        let (name, value) = attribute.clone().into_sdk().map_err(refuse)?;
        entry = entry.message_attributes(name, value);
    }
    if let Some(header) = &wire.trace_header {
        let name = MessageSystemAttributeNameForSends::AwsTraceHeader;
        let value = MessageSystemAttributeValue::builder().data_type("String").string_value(header);
        entry = entry.message_system_attributes(name, value.build().map_err(refuse)?);
    }
    entry.build().map_err(refuse)
}
