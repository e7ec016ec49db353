//! A good consumer as a developer would write it by hand. Several loops receive ten messages each,
//! handle them concurrently, and delete them in one request. Like the host, it asks for each
//! message's attributes and delivery count.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, anyhow, ensure};
use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::{DeleteMessageBatchRequestEntry, Message, MessageSystemAttributeName};
use futures_util::future::join_all;
use pumphouse_contract::Outcome;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{BATCH, POLLERS};
use crate::measure::{ROUND_TIMEOUT, Sample, Stopwatch};

const WAIT_SECONDS: i32 = 1;
const LEASE_SECONDS: i32 = 60;

/// Handles and deletes all messages. Returns the cost per message.
pub(super) async fn consume(client: &Client, url: &str, messages: usize) -> Result<Sample> {
    let consumer = Arc::new(Consumer {
        client: client.clone(),
        url: url.to_owned(),
        remaining: AtomicUsize::new(messages),
        finished: Notify::new(),
    });
    let watch = Stopwatch::start();
    let mut pollers = JoinSet::new();
    for _ in 0..POLLERS {
        let consumer = consumer.clone();
        pollers.spawn(async move { consumer.poll().await });
    }
    let result = async {
        tokio::select! {
            () = consumer.finished.notified() => Ok(()),
            Some(result) = pollers.join_next() => result?,
        }
    };
    timeout(ROUND_TIMEOUT, result).await.context("the plain consumer timed out")??;
    Ok(watch.stop(messages))
}

struct Consumer {
    client: Client,
    url: String,
    remaining: AtomicUsize,
    finished: Notify,
}

impl Consumer {
    /// Returns only if there is an error.
    async fn poll(&self) -> Result<()> {
        loop {
            let messages = self.receive().await?;
            if messages.is_empty() {
                continue;
            }
            let outcomes = join_all(messages.iter().map(handle)).await;
            ensure!(outcomes.iter().all(|outcome| *outcome == Outcome::Ack), "not acknowledged");
            self.delete(&messages).await?;
            let before = self.remaining.fetch_sub(messages.len(), Ordering::AcqRel);
            if before == messages.len() {
                self.finished.notify_one();
            }
        }
    }

    async fn receive(&self) -> Result<Vec<Message>> {
        let receive = self
            .client
            .receive_message()
            .queue_url(&self.url)
            .max_number_of_messages(i32::try_from(BATCH)?)
            .wait_time_seconds(WAIT_SECONDS)
            .visibility_timeout(LEASE_SECONDS)
            .message_system_attribute_names(MessageSystemAttributeName::ApproximateReceiveCount)
            .message_attribute_names("All");
        Ok(receive.send().await?.messages.unwrap_or_default())
    }

    async fn delete(&self, messages: &[Message]) -> Result<()> {
        let entries = messages.iter().enumerate().map(|(index, message)| {
            let entry = DeleteMessageBatchRequestEntry::builder().id(index.to_string());
            Ok(entry.set_receipt_handle(message.receipt_handle.clone()).build()?)
        });
        let entries = entries.collect::<Result<Vec<_>>>()?;
        let request = self.client.delete_message_batch().queue_url(&self.url);
        let deleted = request.set_entries(Some(entries)).send().await?;
        match deleted.failed.first() {
            None => Ok(()),
            Some(failed) => Err(anyhow!("{}: {}", failed.code, failed.message().unwrap_or(""))),
        }
    }
}

/// Copies the message for a fair comparison, because the host copies it into the sandbox too.
async fn handle(message: &Message) -> Outcome {
    let copies = (
        message.message_id.clone(),
        message.message_attributes.clone(),
        message.body.as_ref().map(|body| body.as_bytes().to_vec()),
    );
    std::hint::black_box(copies);
    Outcome::Ack
}
