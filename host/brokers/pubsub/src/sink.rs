//! Publishes messages to a topic.

use futures_util::FutureExt;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PublishRequest, PubsubMessage};
use pumphouse_broker_common::batch::{BatchLimits, BatchSender, Batcher, SendResult, unconfirmed};
use pumphouse_broker_common::{ErrorKind, ProvisionError, with_timeout};
use pumphouse_contract::ports::{BoxFuture, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use tonic::{Code, Status};

use crate::calls::{CallError, from_status};
use crate::outgoing::{WireMessage, encode};
use crate::provision::Admin;
use crate::settings::MAX_MESSAGE_BYTES;
use crate::{Pubsub, SinkSpec};

pub(crate) struct PubsubSink {
    /// The name in the configuration.
    name: String,
    batcher: Batcher<TopicSender>,
}

impl PubsubSink {
    pub(crate) fn new(pubsub: &Pubsub, spec: &SinkSpec) -> Self {
        let sender = TopicSender { topic: pubsub.topic_name(&spec.topic), pubsub: pubsub.clone() };
        Self { name: spec.topic.clone(), batcher: Batcher::new(sender, pubsub.timeouts.publish) }
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        // Only a dead letter, which is a copy of the rejected message, has rejection metadata.
        let is_copy = message.rejection.is_some();
        let to_error = |error: CallError| {
            let error = error.refused_only_if(|status| {
                matches!(status.code(), Code::InvalidArgument | Code::OutOfRange)
            });
            error.into_publish_error(&self.name, is_copy)
        };

        let wire =
            encode(message).map_err(|text| to_error(CallError::new(ErrorKind::Refused, text)))?;
        self.batcher.publish(wire).await.map_err(to_error)
    }
}

struct TopicSender {
    /// The topic's full name.
    topic: String,
    pubsub: Pubsub,
}

impl TopicSender {
    /// Fails unless the topic has a subscription now. Without one, Pub/Sub would confirm a publish
    /// and drop the message. Only a topic that was last seen missing or without a subscription gets
    /// this check. If the credentials don't allow this check, publishing continues.
    async fn check_subscribed(&self) -> Result<(), CallError> {
        let admin = Admin::new(&self.pubsub, &self.topic);
        let check = admin.has_subscription(&self.topic);
        let problem = match with_timeout(self.pubsub.timeouts.publish / 2, check.map(Ok)).await? {
            Ok(true) | Err(ProvisionError::Denied { .. }) => {
                self.pubsub.unsubscribed.lock().remove(&self.topic);
                return Ok(());
            }
            Ok(false) => "the topic has no subscription and would lose the message".to_owned(),
            Err(error) if error.is_retryable() => {
                return Err(CallError::unavailable(error.to_string()));
            }
            Err(error) => error.to_string(),
        };
        Err(CallError::new(ErrorKind::Missing, problem))
    }

    async fn call_publish(&self, messages: &[WireMessage]) -> Result<Vec<String>, CallError> {
        if self.pubsub.unsubscribed.lock().contains(&self.topic) {
            self.check_subscribed().await?;
        }

        let messages = messages.iter().map(|wire| PubsubMessage {
            data: wire.data.clone(),
            attributes: wire.attributes.iter().cloned().collect(),
            ordering_key: wire.key.clone(),
            ..PubsubMessage::default()
        });
        let request = PublishRequest { topic: self.topic.clone(), messages: messages.collect() };
        let request = self.pubsub.request(request, ("topic", &self.topic)).await?;
        let response = self.pubsub.publish_client().publish(request).await.map_err(from_status)?;
        Ok(response.into_inner().message_ids)
    }
}

impl BatchSender for TopicSender {
    type Message = WireMessage;
    type Status = Box<Status>;

    /// Pub/Sub allows 10 MB in a request, but such a request would hold up small messages.
    /// `max_requests` is high, because each ordering key needs a separate request. Concurrent
    /// requests are cheap, since they share one connection.
    const LIMITS: BatchLimits =
        BatchLimits { max_messages: 1_000, max_bytes: 1_000_000, max_requests: 256 };

    fn size(message: &WireMessage) -> usize {
        message.size()
    }

    /// Pub/Sub requires that all messages of a request have the same ordering key.
    fn batch_key(message: &WireMessage) -> &str {
        &message.key
    }

    async fn send(
        &self,
        messages: &[WireMessage],
    ) -> Result<Vec<SendResult<Self::Status>>, CallError> {
        let ids = self.call_publish(messages).await.inspect_err(|error| {
            if error.kind == ErrorKind::Missing {
                self.pubsub.unsubscribed.lock().insert(self.topic.clone());
            }
        })?;

        // The response lists the ids in the order of the messages. If their number differs, we
        // can't tell which messages were stored.
        if ids.len() != messages.len() {
            return Err(unconfirmed());
        }
        Ok(ids.into_iter().map(Ok).collect())
    }
}

impl Sink for PubsubSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        crate::capabilities::SYSTEM
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.send(message))
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        encode(message.clone()).map(drop)
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(MAX_MESSAGE_BYTES)
    }
}
