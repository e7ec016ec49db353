//! Publishes messages to a topic.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;
use google_cloud_pubsub::error::PublishError as LibraryError;
use google_cloud_pubsub::model;
use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_contract::{Outgoing, with_causes};
use pumphouse_transport::{ErrorKind, ProvisionError, with_timeout};

use crate::calls::{CallError, from_library};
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
        let message = model::Message::new()
            .set_data(wire.data)
            .set_attributes(wire.attributes)
            .set_ordering_key(wire.key);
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

    async fn call_publish(&self, message: model::Message) -> Result<String, CallError> {
        if self.was_missing.load(Ordering::Relaxed) {
            self.check_subscribed().await?;
        }
        let publisher = self.pubsub.publisher().await?;
        // Create a publisher for each message. The library's publishers keep a task for every ordering key, and
        // reject a key after an error. Messages with the same key would also wait for each other.
        let publisher = publisher.publisher(&self.topic).set_message_count_threshold(1_u32);
        publisher.build().publish(message).await.map_err(|error| match &error {
            LibraryError::Rpc(error) => from_library(error),
            // The publisher stopped, for example because the process ends, or the response has no id.
            _ => CallError::unavailable(with_causes(&error)),
        })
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
