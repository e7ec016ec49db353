//! A local server, and queues filled with messages.

use anyhow::{Context, Result, ensure};
use aws_sdk_sqs::Client;
use aws_sdk_sqs::config::{Config, Credentials, Region};
use aws_sdk_sqs::types::{MessageAttributeValue, SendMessageBatchRequestEntry};
use aws_smithy_http_client::Builder;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use pumphouse_runtime::Brokers;
use pumphouse_sqs::SqsBroker;
use pumphouse_test_brokers::Fauxqs;

use super::BATCH;
use crate::{host, message};

const REGION: &str = "us-east-1";
const KEY: &str = "test";
const SENDERS: usize = 8;

pub(crate) struct Server {
    _fauxqs: Fauxqs,
    client: Client,
    /// The `HOST:PORT` that the consumers connect to.
    pub(crate) address: String,
}

impl Server {
    pub(crate) async fn start() -> Result<Self> {
        let fauxqs = Fauxqs::start().await?;
        let client = client(&fauxqs.endpoint());
        let address = fauxqs.endpoint().replace("http://", "");
        Ok(Self { _fauxqs: fauxqs, client, address })
    }

    /// The line for a host's configuration.
    pub(crate) fn settings(&self) -> String {
        format!("sqs = {{ region = '{REGION}', endpoint = '{}' }}", self.endpoint())
    }

    /// The brokers for a host, including SQS with credentials for this server.
    pub(crate) fn brokers() -> Brokers {
        let credentials = Some(Credentials::new(KEY, KEY, None, None, "test"));
        host::brokers().with(SqsBroker { credentials })
    }

    /// A separate client for the plain consumer.
    pub(crate) fn client(&self) -> Client {
        client(&self.endpoint())
    }

    fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Creates a queue with this number of messages, and returns its URL.
    pub(crate) async fn create_filled(&self, name: &str, messages: usize) -> Result<String> {
        let created = self.client.create_queue().queue_name(name).send().await?;
        let url = created.queue_url.context("the server gave no URL")?;
        let batches = (0..messages).step_by(BATCH).map(|from| BATCH.min(messages - from));
        let sent = stream::iter(batches).map(|count| self.send(&url, count));
        sent.buffer_unordered(SENDERS).try_for_each(|()| async { Ok(()) }).await?;
        Ok(url)
    }

    async fn send(&self, url: &str, count: usize) -> Result<()> {
        let entries = (0..count).map(entry).collect::<Result<Vec<_>>>()?;
        let request = self.client.send_message_batch().queue_url(url);
        let sent = request.set_entries(Some(entries)).send().await?;
        ensure!(sent.failed.is_empty(), "the server took {} of {count}", sent.successful.len());
        Ok(())
    }
}

fn entry(number: usize) -> Result<SendMessageBatchRequestEntry> {
    let (name, value) = message::HEADER;
    let value = MessageAttributeValue::builder().data_type("String").string_value(value);
    let entry = SendMessageBatchRequestEntry::builder()
        .id(number.to_string())
        .message_body(message::text())
        .message_attributes(name, value.build()?);
    Ok(entry.build()?)
}

/// A client with the SDK's defaults, but without TLS.
fn client(endpoint: &str) -> Client {
    let config = Config::builder()
        .behavior_version_latest()
        .region(Region::new(REGION))
        .credentials_provider(Credentials::new(KEY, KEY, None, None, "bench"))
        .endpoint_url(endpoint)
        .http_client(Builder::new().build_http());
    Client::from_conf(config.build())
}
