//! A good consumer as a developer would write it by hand with the raw API. One or more loops pull a
//! batch, handle its messages concurrently, and acknowledge them in one request.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::join_all;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    AcknowledgeRequest, PullRequest, ReceivedMessage,
};
use pumphouse_contract::Outcome;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::Request;
use tonic::transport::Channel;

use super::BATCH;
use super::server::connect;
use crate::measure::{ROUND_TIMEOUT, Sample, Stopwatch};

/// The deadline of a pull. If there are no messages, the emulator answers one second before it.
const WAIT: Duration = Duration::from_secs(2);
const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// Uses two connections, as the host does, so that acknowledgements never wait for the answer to a
/// pull.
#[derive(Clone)]
pub(super) struct Client {
    pulls: SubscriberClient<Channel>,
    acknowledgements: SubscriberClient<Channel>,
}

impl Client {
    pub(super) async fn connect(endpoint: &str) -> Result<Self> {
        let pulls = SubscriberClient::new(connect(endpoint).await?);
        Ok(Self {
            pulls: pulls.max_decoding_message_size(MAX_RESPONSE_BYTES),
            acknowledgements: SubscriberClient::new(connect(endpoint).await?),
        })
    }
}

/// Handles and acknowledges all messages with this number of loops. Returns the cost per message.
pub(super) async fn consume(
    client: &Client,
    subscription: &str,
    messages: usize,
    pollers: usize,
) -> Result<Sample> {
    let consumer = Arc::new(Consumer {
        client: client.clone(),
        subscription: subscription.to_owned(),
        remaining: AtomicUsize::new(messages),
        finished: Notify::new(),
    });
    let watch = Stopwatch::start();
    let mut loops = JoinSet::new();
    for _ in 0..pollers {
        let consumer = consumer.clone();
        loops.spawn(async move { consumer.poll().await });
    }
    let result = async {
        tokio::select! {
            () = consumer.finished.notified() => Ok(()),
            Some(result) = loops.join_next() => result?,
        }
    };
    timeout(ROUND_TIMEOUT, result).await.context("the plain consumer timed out")??;
    Ok(watch.stop(messages))
}

struct Consumer {
    client: Client,
    subscription: String,
    remaining: AtomicUsize,
    finished: Notify,
}

impl Consumer {
    /// Returns only if there is an error.
    async fn poll(&self) -> Result<()> {
        loop {
            let messages = self.pull().await?;
            if messages.is_empty() {
                continue;
            }
            let outcomes = join_all(messages.iter().map(handle)).await;
            ensure!(outcomes.iter().all(|outcome| *outcome == Outcome::Ack), "not acknowledged");
            let count = messages.len();
            self.acknowledge(messages).await?;
            if self.remaining.fetch_sub(count, Ordering::AcqRel) == count {
                self.finished.notify_one();
            }
        }
    }

    async fn pull(&self) -> Result<Vec<ReceivedMessage>> {
        let mut request = Request::new(PullRequest {
            subscription: self.subscription.clone(),
            max_messages: i32::try_from(BATCH)?,
            ..PullRequest::default()
        });
        request.set_timeout(WAIT);
        Ok(self.client.pulls.clone().pull(request).await?.into_inner().received_messages)
    }

    async fn acknowledge(&self, messages: Vec<ReceivedMessage>) -> Result<()> {
        let request = AcknowledgeRequest {
            subscription: self.subscription.clone(),
            ack_ids: messages.into_iter().map(|message| message.ack_id).collect(),
        };
        self.client.acknowledgements.clone().acknowledge(request).await?;
        Ok(())
    }
}

/// Copies the message for a fair comparison, because the host copies it into the sandbox too.
async fn handle(received: &ReceivedMessage) -> Outcome {
    let copies = received.message.as_ref().map(|message| {
        (message.message_id.clone(), message.attributes.clone(), message.data.to_vec())
    });
    std::hint::black_box(copies);
    Outcome::Ack
}
