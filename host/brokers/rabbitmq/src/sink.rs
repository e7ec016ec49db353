//! Publishes to a queue or an exchange.

use std::sync::Arc;

use bytes::Bytes;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError, text_error};

use crate::amqp::{ALARM, Error, Links, Session};
use crate::client::{Client, Reconnecting};
use crate::settings::SinkSpec;
use crate::{management, wire};

/// OpenTelemetry's `messaging.system`.
pub(crate) const SYSTEM: &str = "rabbitmq";
const NO_DELAY: &str = "RabbitMQ can't delay messages";
/// RabbitMQ's default limit. It tells us its real one when we connect.
const DEFAULT_MAX_MESSAGE_BYTES: usize = 16 << 20;
/// Clients of AMQP 0-9-1 fail on a message whose headers don't fit into a frame of 128 KiB.
const MAX_HEADER_BYTES: usize = 100 << 10;

/// Sends encoded messages to one address.
pub(crate) struct Publisher {
    client: Arc<Client>,
    address: String,
    session: Reconnecting<Session>,
}

impl Publisher {
    pub(crate) fn new(client: Arc<Client>, address: String) -> Self {
        Self { client, address, session: Reconnecting::default() }
    }

    pub(crate) async fn connect(&self) -> Result<Arc<Session>, Error> {
        let connect =
            || async { self.client.connect(Links::Sender(&self.address)).await.map(Arc::new) };
        self.session.get_or_connect(connect).await
    }

    pub(crate) async fn publish(&self, payload: Bytes) -> Result<(), Error> {
        let publish = async { self.connect().await?.publish(payload).await };
        let result = with_timeout(self.client.timeouts.publish, publish).await;

        result.map_err(|mut error| {
            let is_blocked = self.session.current().is_some_and(|session| session.is_blocked());
            if is_blocked && error.kind == ErrorKind::Unavailable {
                error.text = format!("{}; {ALARM}", error.text);
            }
            error
        })
    }

    /// `None` unless it's connected.
    pub(crate) fn max_message_bytes(&self) -> Option<usize> {
        self.session.current()?.max_message_bytes()
    }
}

pub(crate) struct RabbitmqSink {
    name: String,
    queue: Option<String>,
    pub(crate) publisher: Publisher,
}

impl RabbitmqSink {
    pub(crate) fn new(client: Arc<Client>, spec: &SinkSpec) -> Self {
        let queue = spec.queue().map(str::to_owned);
        Self { name: spec.name(), queue, publisher: Publisher::new(client, spec.address()) }
    }
}

impl Sink for RabbitmqSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        SYSTEM
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async move {
            if message.delay.is_some() {
                return Err(PublishError::Refused(self.name.clone(), NO_DELAY.to_owned()));
            }

            let id = wire::new_id();
            let payload = wire::encode(&message, &id, self.publisher.client.clock.wall());
            match self.publisher.publish(payload).await {
                Ok(()) => Ok(id),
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
            let Some(name) = &self.queue else { return Ok(Depth::default()) };
            match management::get_depth(&self.publisher.client, name).await {
                Ok(messages) => Ok(Depth { messages, oldest_age: None }),
                Err(error) => Err(error.into_publish_error(name, false)),
            }
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        self.publisher.max_message_bytes()
    }
}
