//! Sends the messages of `pumphouse publish` to their broker, directly or through a host.

use anyhow::{Context, Result, bail};
use pumphouse_admin::{MAX_BATCH_MESSAGES, MessageBatch, PublishResult, PublishedBatch};
use pumphouse_config::{Config, Endpoint, SourceConfig};
use pumphouse_contract::{Message, Outgoing};
use pumphouse_runtime::Connections;

use crate::args::HostOptions;
use crate::exit::note;
use crate::host;
use crate::messages::to_request;
use crate::remote::client::{Client, NoAnswer};
use crate::remote::target;

/// In base64, this still fits into a tenant's request. A larger message goes alone.
const MAX_BATCH_BYTES: usize = 256 << 10;

pub(super) enum Publisher {
    /// Through a host, which finds the source and checks the token.
    Subscription { client: Client, name: String },
    /// Through the running host, because only it can open its embedded broker.
    Queue { client: Client, endpoint: Endpoint },
    /// Directly to the broker.
    Broker {
        runtime: tokio::runtime::Runtime,
        sink: std::sync::Arc<dyn pumphouse_contract::ports::Sink>,
        connections: Connections,
        endpoint: Endpoint,
    },
}

impl Publisher {
    pub(super) fn new(subscription: &str, options: &HostOptions) -> Result<Self> {
        let through_host = || {
            // Check the name here, because it becomes a part of the URL's path.
            let is_name = |c: char| c.is_ascii_alphanumeric() || "-_@".contains(c);
            if !subscription.chars().all(is_name) {
                bail!("no subscription {subscription:?}; `pumphouse status` lists them");
            }
            let client = Client::find(options)?;
            if !client.is_configured() {
                note(format!("publishing through {}", client.url()));
            }
            Ok(Self::Subscription { client, name: subscription.to_owned() })
        };
        // A token may be a tenant's, and a tenant must not bypass the host's checks by publishing
        // directly to the broker.
        // Only the host can reach the backlog of a tenant on a plan.
        if target::has_url(options) || target::has_token() || subscription.contains('@') {
            return through_host();
        }

        let config = host::load_without_host_files(options.config.path())?.config;
        let source = find_source(&config, subscription)?;
        let endpoint = source.endpoint.clone();
        if endpoint.connection.is_embedded() {
            return Ok(Self::Queue { client: Client::find(options)?, endpoint });
        }

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let connections = Connections::new(&config);
        let sink = runtime.block_on(connections.publisher(source))?;
        Ok(Self::Broker { runtime, sink, connections, endpoint })
    }

    /// Publishes the first of these messages: as many as fit into a batch.
    pub(super) fn publish<'a>(
        &self,
        messages: impl Iterator<Item = &'a Message> + Clone,
    ) -> Result<PublishedBatch> {
        let mut bytes = 0;
        let fitting = messages.clone().take_while(|message| {
            bytes += message.footprint();
            bytes <= MAX_BATCH_BYTES && self.may_share_batch(message)
        });
        let messages = messages.take(fitting.count().max(1));

        let (batch, endpoint) = match self {
            Self::Subscription { client, name } => {
                return post(client, &format!("/v1/subscriptions/{name}/batches"), messages);
            }
            Self::Queue { client, endpoint } => {
                let path = format!("/v1/queues/{}/batches", endpoint.name);
                (post(client, &path, messages)?, endpoint)
            }
            Self::Broker { runtime, sink, endpoint, .. } => {
                let messages = messages.cloned().map(Outgoing::from).collect();
                let publish = |message| sink.publish(message);
                let batch = PublishedBatch::publish(messages, MAX_BATCH_MESSAGES, publish);
                (runtime.block_on(batch), endpoint)
            }
        };
        Ok(PublishedBatch { source: endpoint.name.clone(), label: endpoint.label(), ..batch })
    }

    /// A message that its broker will probably refuse goes alone, so that no later one is published.
    fn may_share_batch(&self, message: &Message) -> bool {
        match self {
            Self::Broker { sink, .. } => sink.check(&message.clone().into()).is_ok(),
            Self::Subscription { .. } | Self::Queue { .. } => true,
        }
    }
}

impl Drop for Publisher {
    /// Closes the brokers' clients even after an error, because some run threads that must be
    /// stopped.
    fn drop(&mut self) {
        if let Self::Broker { runtime, connections, .. } = self {
            runtime.block_on(connections.close());
        }
    }
}

fn post<'a>(
    client: &Client,
    path: &str,
    messages: impl Iterator<Item = &'a Message>,
) -> Result<PublishedBatch> {
    let list = MessageBatch { messages: messages.map(to_request).collect::<Result<_>>()? };
    match client.post(path, &list) {
        Err(error) if error.downcast_ref().is_some_and(|it: &NoAnswer| it.may_have_arrived) => {
            let results =
                vec![PublishResult::Unconfirmed(format!("{error:#}")); list.messages.len()];
            Ok(PublishedBatch { results, ..PublishedBatch::default() })
        }
        answer => answer,
    }
}

fn find_source<'a>(config: &'a Config, name: &str) -> Result<&'a SourceConfig> {
    let subscription = config.subscriptions.iter().find(|subscription| subscription.name == name);
    let names = || {
        config
            .subscriptions
            .iter()
            .map(|subscription| &*subscription.name)
            .collect::<Vec<_>>()
            .join(", ")
    };

    let found = subscription
        .with_context(|| format!("no subscription {name:?}; the configuration has: {}", names()))?;
    Ok(&found.source)
}
