//! `pumphouse publish`: publishes messages to a subscription's source.

use std::io::BufRead;

use anyhow::{Context, Result, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use pumphouse_config::{Config, SourceConfig};
use pumphouse_contract::copy::reserved_names;
use pumphouse_contract::{Headers, Outgoing};
use serde_json::{Value, json};

use crate::args::Publish;
use crate::commands::client::Client;
use crate::commands::{read, split_pair};
use crate::exit::{Exit, print};
use crate::host;

pub(crate) fn publish(arguments: &Publish) -> Result<Exit> {
    let config = host::load(&arguments.config)?.config;
    let source = find_source(&config, &arguments.subscription)?;
    let template = template(arguments)?;
    let mut publisher = Publisher::new(&config, source)?;
    let mut published = 0u64;
    for body in bodies(arguments)? {
        let body = Bytes::from(body?);
        for _ in 0..arguments.count {
            let message = Outgoing { body: body.clone(), ..template.clone() };
            let id = publisher
                .publish(message)
                .with_context(|| format!("publishing failed after {published} messages"))?;
            published += 1;
            if arguments.json {
                print(json!({ "id": id }));
            }
        }
    }
    if !arguments.json {
        print(format!("published {published} to {}", source.endpoint()));
    }
    Ok(Exit::Done)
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

fn template(arguments: &Publish) -> Result<Outgoing> {
    let headers: Vec<(String, String)> =
        arguments.headers.iter().map(|text| split_pair(text)).collect::<Result<_>>()?;
    let headers: Headers = headers.into_iter().collect();
    let reserved = reserved_names(&headers);
    if !reserved.is_empty() {
        bail!("these header names are reserved for rejected messages: {}", reserved.join(", "));
    }
    Ok(Outgoing {
        headers,
        content_type: arguments.content_type.clone(),
        ordering_key: arguments.key.clone(),
        ..Outgoing::default()
    })
}

/// Yields one body at a time, so that long input isn't kept in memory.
fn bodies(arguments: &Publish) -> Result<Box<dyn Iterator<Item = Result<Vec<u8>>>>> {
    if arguments.lines {
        let lines = std::io::stdin().lock().split(b'\n');
        return Ok(Box::new(lines.map(|line| line.context("can't read standard input"))));
    }
    let body = match (&arguments.body, &arguments.file) {
        (Some(body), _) => body.clone().into_bytes(),
        (None, Some(file)) => read(file)?,
        (None, None) => bail!("nothing to publish: give --body, --file or --lines"),
    };
    Ok(Box::new(std::iter::once(Ok(body))))
}

enum Publisher {
    /// Through the running host, because only it can open its store.
    Host { client: Client, queue: String },
    /// Directly to the broker.
    Broker {
        runtime: tokio::runtime::Runtime,
        sink: std::sync::Arc<dyn pumphouse_contract::ports::Sink>,
        transports: Box<host::Transports>,
    },
}

impl Publisher {
    fn new(config: &Config, source: &SourceConfig) -> Result<Self> {
        match source {
            SourceConfig::Embedded(queue) => {
                Ok(Self::Host { client: Client::from_config(config)?, queue: queue.clone() })
            }
            _ => {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
                let (sink, transports) = runtime.block_on(host::open_publisher(config, source))?;
                Ok(Self::Broker { runtime, sink, transports: Box::new(transports) })
            }
        }
    }

    fn publish(&mut self, message: Outgoing) -> Result<String> {
        match self {
            Self::Host { client, queue } => {
                let response =
                    client.post(&format!("/v1/queues/{queue}/messages"), &as_json(&message))?;
                Ok(response.get("id").and_then(Value::as_str).unwrap_or_default().to_owned())
            }
            Self::Broker { runtime, sink, .. } => Ok(runtime.block_on(sink.publish(message))?),
        }
    }
}

impl Drop for Publisher {
    /// Closes the clients even after an error, because some have threads.
    fn drop(&mut self) {
        if let Self::Broker { runtime, transports, .. } = self {
            runtime.block_on(transports.close());
        }
    }
}

fn as_json(message: &Outgoing) -> Value {
    let headers: Vec<Value> =
        message.headers.iter().map(|(name, value)| json!([name, value.as_str()])).collect();
    json!({
        "body_base64": STANDARD.encode(&message.body),
        "headers": headers,
        "content_type": message.content_type,
        "ordering_key": message.ordering_key,
    })
}
