use std::sync::atomic::{AtomicBool, Ordering};

use google_cloud_pubsub::error::PublishError as Unpublished;
use google_cloud_pubsub::model;
use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_contract::{Outgoing, with_causes};

use pumphouse_transport::ErrorKind;

use crate::calls::{Fault, of_library};
use crate::outgoing::{Wire, fit};
use crate::{ProvisionError, Pubsub, SinkSpec, provision};

pub(crate) struct PubsubSink {
    /// As configured.
    name: String,
    /// The full name.
    topic: String,
    pubsub: Pubsub,
    /// The topic was missing. After someone creates it, it has no subscription for a moment. Pub/Sub would confirm
    /// and discard messages that are published then.
    missed: AtomicBool,
}

impl PubsubSink {
    pub(crate) fn new(pubsub: &Pubsub, spec: &SinkSpec) -> Self {
        let topic = pubsub.topic(&spec.topic);
        let missed = AtomicBool::new(false);
        Self { name: spec.topic.clone(), topic, pubsub: pubsub.clone(), missed }
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        let refusal = PublishError::refusal(&message);
        let refused = |text: String| refusal(self.name.clone(), text);
        let message = model_of(fit(message).map_err(refused)?);
        let limit = self.pubsub.timeouts.publish;
        let answer = async {
            if self.missed.load(Ordering::Relaxed) {
                self.is_kept().await?;
            }
            self.ask(message).await.map_err(|fault| match fault.kind {
                ErrorKind::Refused => refused(fault.text),
                _ => self.error(fault),
            })
        };
        tokio::time::timeout(limit, answer).await.unwrap_or_else(|_| {
            Err(self.error(Fault::unavailable(format!("no confirmation within {limit:?}"))))
        })
    }

    /// Checks that a topic that was missing now has a subscription. If the credentials don't allow this check,
    /// publishing continues.
    async fn is_kept(&self) -> Result<(), PublishError> {
        let limit = self.pubsub.timeouts.publish / 2;
        let kept = tokio::time::timeout(limit, provision::is_kept(&self.pubsub, &self.topic)).await;
        let unavailable = |text: String| PublishError::Unavailable(self.name.clone(), text);
        match kept {
            Ok(Ok(true) | Err(ProvisionError::Denied { .. })) => {
                self.missed.store(false, Ordering::Relaxed);
                Ok(())
            }
            Ok(Ok(false)) => Err(PublishError::Missing(
                self.name.clone(),
                "it has no subscription that would keep the message: make one".to_owned(),
            )),
            Ok(Err(error)) if error.is_retryable() => Err(unavailable(error.to_string())),
            Ok(Err(error)) => Err(PublishError::Missing(self.name.clone(), error.to_string())),
            Err(_) => Err(unavailable(format!("its subscriptions were not told within {limit:?}"))),
        }
    }

    async fn ask(&self, message: model::Message) -> Result<String, Fault> {
        let publisher = self.pubsub.publisher().await?;
        // Create a publisher for each message. The library's publishers keep a task for every ordering key, and
        // reject a key after an error. Messages with the same key would also wait for each other.
        let publisher = publisher.publisher(&self.topic).set_message_count_threshold(1_u32);
        publisher.build().publish(message).await.map_err(fault_of)
    }

    fn error(&self, fault: Fault) -> PublishError {
        if fault.kind == ErrorKind::Missing {
            self.missed.store(true, Ordering::Relaxed);
        }
        fault.kind.publish_error(&self.name, fault.text)
    }
}

fn model_of(wire: Wire) -> model::Message {
    model::Message::new()
        .set_data(wire.data)
        .set_attributes(wire.attributes)
        .set_ordering_key(wire.key)
}

fn fault_of(error: Unpublished) -> Fault {
    match &error {
        Unpublished::Rpc(error) => of_library(error),
        // The publisher stopped, for example because the process ends, or the response has no id.
        _ => Fault::unavailable(with_causes(&error)),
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
