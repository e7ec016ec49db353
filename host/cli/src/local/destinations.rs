//! The destinations in `grants.publish`, for commands that call a handler locally. Only
//! `invoke --commit` connects their sinks to the brokers.

use std::future::ready;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use pumphouse_admin::{MessageId, MessageList};
use pumphouse_config::{Endpoint, HandlerConfig};
use pumphouse_contract::ports::{BoxFuture, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use pumphouse_pump::{AddressedMessage, NamedSinks, PendingMessages};
use pumphouse_runtime::Connections;

use super::show::to_message;
use crate::args::HostOptions;
use crate::messages::to_request;
use crate::remote::client::Client;

/// Sinks that have the names of the handler's destinations, but can't send. They accept every
/// message, because they don't know their brokers' limits.
pub(crate) fn unconnected(handler: &HandlerConfig) -> Arc<NamedSinks> {
    let sink = |name: &String| -> (Arc<str>, Arc<dyn Sink>) {
        (name.as_str().into(), Arc::new(Unconnected(name.clone())))
    };
    Arc::new(handler.grants.publish.keys().map(sink).collect())
}

/// Opens all of the handler's destinations, so that a missing one is reported before the handler's
/// transaction is committed. `config` is the configuration file that defines the handler.
pub(crate) async fn connect(
    handler: &HandlerConfig,
    connections: &Connections,
    config: &Path,
) -> Result<Arc<NamedSinks>> {
    let mut sinks = NamedSinks::new();
    for (name, endpoint) in &handler.grants.publish {
        let sink = if endpoint.connection.is_embedded() {
            EmbeddedQueue::open(endpoint, config)
        } else {
            connections.open_sink(endpoint).await.map_err(Into::into)
        };
        sinks.insert(name.as_str().into(), sink.with_context(|| format!("grants.publish.{name}"))?);
    }
    Ok(Arc::new(sinks))
}

/// Publishes the messages as a host does, but without retries.
pub(crate) async fn publish(sinks: &NamedSinks, messages: &[AddressedMessage]) -> Result<()> {
    let pending = PendingMessages::new(messages.to_vec());
    pending.publish_to(sinks).await.with_context(|| {
        let numbers: Vec<_> = pending.unconfirmed().map(|index| (index + 1).to_string()).collect();
        format!("can't publish message {} of {}", numbers.join(", "), messages.len())
    })
}

struct Unconnected(String);

impl Sink for Unconnected {
    fn name(&self) -> &str {
        &self.0
    }

    fn publish(&self, _: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(ready(Err(PublishError::Unavailable(self.0.clone(), "not connected".into()))))
    }

    fn check(&self, _: &Outgoing) -> Result<(), TextError> {
        Ok(())
    }
}

/// A queue of the embedded broker. Publishes through the running host's admin API, because only
/// that host can open the broker's files.
struct EmbeddedQueue {
    client: Client,
    name: String,
}

impl EmbeddedQueue {
    fn open(endpoint: &Endpoint, config: &Path) -> Result<Arc<dyn Sink>> {
        let client = Client::find(&HostOptions::from_config(config))?;
        let queue = Self { client, name: endpoint.name.clone() };

        // Ask for zero messages, only to check that the host answers and has the queue.
        queue.client.get::<MessageList>(&format!("{}?max=0", queue.path()))?;
        Ok(Arc::new(queue))
    }

    fn path(&self) -> String {
        format!("/v1/queues/{}/messages", self.name)
    }

    fn post(&self, message: &Outgoing) -> Result<String> {
        let MessageId { id } =
            self.client.post(&self.path(), &to_request(&to_message(message))?)?;
        Ok(id)
    }
}

impl Sink for EmbeddedQueue {
    fn name(&self) -> &str {
        &self.name
    }

    /// Blocks, because the command has nothing else to do meanwhile.
    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        let unavailable =
            |error| PublishError::Unavailable(self.name.clone(), format!("{error:#}"));
        Box::pin(ready(self.post(&message).map_err(unavailable)))
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        if message.delay.is_some() {
            return Err("`invoke --commit` can't delay a message in an embedded queue".into());
        }
        to_request(&to_message(message)).map(drop).map_err(TextError::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Working;

    impl Sink for Working {
        fn name(&self) -> &str {
            "working"
        }

        fn publish(&self, _: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
            Box::pin(ready(Ok("id".into())))
        }

        fn check(&self, _: &Outgoing) -> Result<(), TextError> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn a_failure_says_which_messages_are_not_published() {
        let mut sinks = NamedSinks::new();
        sinks.insert("working".into(), Arc::new(Working));
        sinks.insert("broken".into(), Arc::new(Unconnected("broken".into())));
        let messages = ["broken", "working", "broken"].map(|name| AddressedMessage {
            destination: name.into(),
            message: Outgoing::default(),
        });

        let error = publish(&sinks, &messages).await.unwrap_err();
        assert_eq!(error.to_string(), "can't publish message 1, 3 of 3");
    }
}
