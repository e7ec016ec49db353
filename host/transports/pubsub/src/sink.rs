//! Publishes messages to a topic.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PublishRequest, PubsubMessage};
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_transport::{ErrorKind, ProvisionError, with_timeout};

use crate::calls::{CallError, from_status};
use crate::outgoing::encode;
use crate::provision::Admin;
use crate::{Pubsub, SinkSpec};

pub(crate) struct PubsubSink {
    /// The name in the configuration.
    name: String,
    /// The full name.
    topic: String,
    pubsub: Pubsub,
    /// The topic was missing. After someone creates it, it has no subscription for a moment. Pub/Sub would confirm
    /// and discard messages that are published then.
    was_missing: AtomicBool,
}

impl PubsubSink {
    pub(crate) fn new(pubsub: &Pubsub, spec: &SinkSpec) -> Self {
        let topic = pubsub.topic_name(&spec.topic);
        let was_missing = AtomicBool::new(false);
        Self { name: spec.topic.clone(), topic, pubsub: pubsub.clone(), was_missing }
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        let is_copy = message.rejection.is_some();
        let to_error = |error: CallError| error.into_publish_error(&self.name, is_copy);
        let wire =
            encode(message).map_err(|text| to_error(CallError::new(ErrorKind::Refused, text)))?;
        let message = PubsubMessage {
            data: wire.data,
            attributes: wire.attributes.into_iter().collect(),
            ordering_key: wire.key,
            ..PubsubMessage::default()
        };
        let result = with_timeout(self.pubsub.timeouts.publish, self.call_publish(message)).await;
        if result.as_ref().is_err_and(|error| error.kind == ErrorKind::Missing) {
            self.was_missing.store(true, Ordering::Relaxed);
        }
        result.map_err(to_error)
    }

    /// Checks that a topic that was missing now has a subscription. If the credentials don't allow this check,
    /// publishing continues.
    async fn check_subscribed(&self) -> Result<(), CallError> {
        let check = async {
            Admin::new(&self.pubsub, &self.topic).await?.has_subscription(&self.topic).await
        };
        let problem = match with_timeout(self.pubsub.timeouts.publish / 2, check.map(Ok)).await? {
            Ok(true) | Err(ProvisionError::Denied { .. }) => {
                self.was_missing.store(false, Ordering::Relaxed);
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

    async fn call_publish(&self, message: PubsubMessage) -> Result<String, CallError> {
        if self.was_missing.load(Ordering::Relaxed) {
            self.check_subscribed().await?;
        }
        let request = PublishRequest { topic: self.topic.clone(), messages: vec![message] };
        let request = self.pubsub.request(request, ("topic", &self.topic)).await?;
        let response = self.pubsub.publish_client().publish(request).await.map_err(from_status)?;
        let id = response.into_inner().message_ids.pop();
        id.ok_or_else(|| CallError::unavailable("the response has no message id"))
    }
}

impl Sink for PubsubSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.send(message))
    }

    /// Pub/Sub's API doesn't report the depth (S-7).
    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(std::future::ready(Ok(Depth::default())))
    }
}
