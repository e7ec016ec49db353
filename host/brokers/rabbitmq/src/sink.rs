//! Publishes to a queue or an exchange.

use std::sync::Arc;

use bytes::Bytes;
use pumphouse_broker_common::{ErrorKind, Provision, ProvisionError};
use pumphouse_contract::ports::{BoxFuture, Depth, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError, text_error};
use tokio::sync::OnceCell;

use crate::client::Client;
use crate::publisher::Publisher;
use crate::settings::SinkSpec;
use crate::{management, provision, wire};

/// OpenTelemetry's `messaging.system`.
pub(crate) const SYSTEM: &str = "rabbitmq";
const NO_DELAY: &str = "RabbitMQ can't delay messages";
/// RabbitMQ's default limit for a message's size. The server reports its real limit when we
/// connect.
const DEFAULT_MAX_MESSAGE_BYTES: usize = 16 << 20;
/// Clients of AMQP 0-9-1 fail on a message whose headers don't fit into a frame of 128 KiB.
const MAX_HEADER_BYTES: usize = 100 << 10;

pub(crate) struct RabbitmqSink {
    name: String,
    spec: SinkSpec,
    provision: Provision,
    provisioned: OnceCell<()>,
    publisher: Publisher,
}

impl RabbitmqSink {
    pub(crate) fn new(client: Arc<Client>, spec: SinkSpec, provision: Provision) -> Self {
        let publisher = Publisher::new(client, spec.address());
        Self { name: spec.name(), spec, provision, provisioned: OnceCell::new(), publisher }
    }

    /// Checks or creates the destination, unless that has succeeded before.
    pub(crate) async fn provision(&self) -> Result<(), ProvisionError> {
        if self.provision == Provision::Assume {
            return Ok(());
        }
        let provision = || async {
            Box::pin(provision::sink(&self.publisher, &self.spec, self.provision)).await.map(drop)
        };
        self.provisioned.get_or_try_init(provision).await.copied()
    }

    /// Checks or creates the destination before its first use, if that hasn't happened yet. Opening
    /// the sink normally does that, but can't while RabbitMQ has a memory or disk alarm.
    async fn provision_late(&self) -> Result<(), PublishError> {
        let result = self.provision().await;
        result.map_err(|error| PublishError::Unavailable(self.name.clone(), error.to_string()))
    }
}

impl Sink for RabbitmqSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        SYSTEM
    }

    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Bytes
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async move {
            if message.delay.is_some() {
                return Err(PublishError::Refused(self.name.clone(), NO_DELAY.to_owned()));
            }

            self.provision_late().await?;
            let id = wire::new_id();
            let payload = wire::encode(&message, &id, self.publisher.client.clock.wall());
            match self.publisher.publish(payload).await {
                Ok(()) => Ok(id),
                Err(error) if error.kind == ErrorKind::Throttled => {
                    Err(PublishError::Full(self.name.clone(), error.text))
                }
                Err(error) => {
                    Err(error.into_publish_error(&self.name, message.rejection.is_some()))
                }
            }
        })
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        if message.delay.is_some() {
            return Err(NO_DELAY.into());
        }

        let without_body = Outgoing { body: Bytes::new(), ..message.clone() };
        let now = self.publisher.client.clock.wall();
        let header_bytes = wire::encode(&without_body, &wire::new_id(), now).len();
        if header_bytes > MAX_HEADER_BYTES {
            return Err(text_error!(
                "the headers have {header_bytes} bytes, but the limit is {MAX_HEADER_BYTES}"
            ));
        }

        let bytes = header_bytes + message.body.len();
        let max = self.max_message_bytes().unwrap_or(DEFAULT_MAX_MESSAGE_BYTES);
        if bytes > max {
            return Err(text_error!("the message has {bytes} bytes, but the limit is {max}"));
        }
        Ok(())
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            let Some(name) = self.spec.queue() else { return Ok(Depth::default()) };
            self.provision_late().await?;
            match management::get_depth(&self.publisher.client, name).await {
                Ok(messages) => Ok(Depth { messages, available: messages, oldest_age: None }),
                Err(error) => Err(error.into_publish_error(name, false)),
            }
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        self.publisher.max_message_bytes()
    }
}
