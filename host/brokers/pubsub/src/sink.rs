//! Publishes messages to a topic.

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PublishRequest, PubsubMessage};
use pumphouse_broker_common::ErrorKind;
use pumphouse_broker_common::batch::{BatchLimits, BatchSender, Batcher, SendResult, unconfirmed};
use pumphouse_broker_common::subscribers::SubscriberCheck;
use pumphouse_contract::ports::{BoxFuture, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use tonic::{Code, Status};

use crate::calls::{CallError, from_status};
use crate::outgoing::{WireMessage, encode};
use crate::provision::keeps_messages;
use crate::settings::MAX_MESSAGE_BYTES;
use crate::{Pubsub, SinkSpec};

pub(crate) struct PubsubSink {
    /// The name in the configuration.
    name: String,
    batcher: Batcher<TopicSender>,
}

impl PubsubSink {
    pub(crate) fn new(pubsub: &Pubsub, spec: &SinkSpec) -> Self {
        let sender = TopicSender {
            topic: pubsub.topic_name(&spec.topic),
            pubsub: pubsub.clone(),
            subscribers: SubscriberCheck::default(),
        };
        Self { name: spec.topic.clone(), batcher: Batcher::new(sender, pubsub.timeouts.publish) }
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        // Only a dead letter has rejection metadata.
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
    subscribers: SubscriberCheck,
}

impl TopicSender {
    async fn call_publish(&self, messages: &[WireMessage]) -> Result<Vec<String>, CallError> {
        self.subscribers.run(Box::pin(keeps_messages(&self.pubsub, &self.topic))).await?;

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
        let ids = self.call_publish(messages).await?;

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
