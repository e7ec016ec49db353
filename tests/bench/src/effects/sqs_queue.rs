//! An SQS queue, used directly through the AWS SDK.

use anyhow::{Context, Result, ensure};
use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::{
    DeleteMessageBatchRequestEntry, Message, MessageAttributeValue, MessageSystemAttributeName,
    SendMessageBatchRequestEntry,
};
use pumphouse_contract::copy::names::IDEMPOTENCY_KEY;

use super::queue::{Keyed, LEASE, Queue, Received, Route, WAIT};
use crate::sqs::Server;

pub(super) struct SqsQueue {
    client: Client,
    name: String,
    url: String,
}

impl SqsQueue {
    pub(super) async fn route(server: &Server, name: &str) -> Result<Route<Self>> {
        Ok(Route {
            input: Self::create(server, format!("{name}-in")).await?,
            output: Self::create(server, format!("{name}-out")).await?,
        })
    }

    async fn create(server: &Server, name: String) -> Result<Self> {
        Ok(Self { client: server.client(), url: server.create_filled(&name, 0).await?, name })
    }
}

impl Queue for SqsQueue {
    type Receipt = String;

    const MAX_BATCH: usize = 10;

    fn endpoint(&self) -> String {
        format!(r#"{{ sqs.queue = "{}" }}"#, self.name)
    }

    async fn publish(&self, messages: Vec<Keyed>) -> Result<()> {
        let entries = messages.into_iter().enumerate().map(|(index, Keyed { key, body })| {
            let key = MessageAttributeValue::builder().data_type("String").string_value(key);
            let entry = SendMessageBatchRequestEntry::builder().id(index.to_string());
            entry.message_body(body).message_attributes(IDEMPOTENCY_KEY, key.build()?).build()
        });
        let entries = entries.collect::<Result<_, _>>()?;

        let request = self.client.send_message_batch().queue_url(&self.url);
        let failed = request.set_entries(Some(entries)).send().await?.failed;
        ensure!(failed.is_empty(), "a publish failed: {failed:?}");
        Ok(())
    }

    async fn receive(&self, max: usize) -> Result<(Vec<Received>, Vec<String>)> {
        let request = self
            .client
            .receive_message()
            .queue_url(&self.url)
            .max_number_of_messages(max.try_into()?)
            .wait_time_seconds(WAIT.as_secs().try_into()?)
            .visibility_timeout(LEASE.as_secs().try_into()?)
            .message_system_attribute_names(MessageSystemAttributeName::ApproximateReceiveCount)
            .message_attribute_names("All");

        let messages = request.send().await?.messages.unwrap_or_default().into_iter();
        messages.map(split_message).collect::<Option<_>>().context("a message is incomplete")
    }

    async fn ack(&self, receipts: Vec<String>) -> Result<()> {
        let entries = receipts.into_iter().enumerate().map(|(index, receipt)| {
            let entry = DeleteMessageBatchRequestEntry::builder().id(index.to_string());
            entry.receipt_handle(receipt).build()
        });
        let entries = entries.collect::<Result<_, _>>()?;

        let request = self.client.delete_message_batch().queue_url(&self.url);
        let failed = request.set_entries(Some(entries)).send().await?.failed;
        ensure!(failed.is_empty(), "an acknowledgement failed: {failed:?}");
        Ok(())
    }
}

fn split_message(message: Message) -> Option<(Received, String)> {
    let key = message.message_attributes?.remove(IDEMPOTENCY_KEY)?.string_value?;
    let keyed = Keyed { key, body: message.body? };
    Some((Received { id: message.message_id?, message: keyed }, message.receipt_handle?))
}
