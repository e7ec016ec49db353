//! `pumphouse publish`: publishes messages to a subscription's source.

use std::io::{self, BufRead};

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use pumphouse_admin::{JsonMessage, MessageId, Published};
use pumphouse_config::{Config, Endpoint, SourceConfig};
use pumphouse_contract::copy::forged_metadata;
use pumphouse_contract::{Message, is_content_type, text};
use pumphouse_runtime::Connections;

use crate::args::{HostOptions, Publish};
use crate::exit::{Exit, note, print};
use crate::input::{read, split_pair};
use crate::messages::to_request;
use crate::output::render::count;
use crate::remote::client::Client;
use crate::remote::target;
use crate::{host, messages};

pub(crate) fn publish(arguments: &Publish) -> Result<Exit> {
    let publisher = Publisher::new(&arguments.subscription, &arguments.host)?;
    let messages = input(arguments)?;
    let mut target = arguments.subscription.clone();
    let mut published = 0u64;
    for message in messages {
        let message = message.map_err(|error| with_progress(error, published))?;
        let mut message = with_options(message, arguments)?;
        for _ in 0..arguments.count {
            let Published { id, source, label } =
                publisher.publish(&message).map_err(|error| with_progress(error, published))?;
            (message.id, target) = (id, label);
            published += 1;
            if arguments.json {
                print(serde_json::to_string(&JsonMessage::new(&message, &source))?);
            }
        }
    }

    if !arguments.json {
        print(format!("published {} to {target}", count(published, "message")));
    }
    Ok(Exit::Done)
}

fn with_progress(error: anyhow::Error, published: u64) -> anyhow::Error {
    match published {
        0 => error,
        _ => error.context(format!("publishing failed after {}", count(published, "message"))),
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

/// Applies `--header`, `--key` and `--content-type`. They replace the message's own values.
fn with_options(mut message: Message, arguments: &Publish) -> Result<Message> {
    let added: Vec<_> =
        arguments.headers.iter().map(|text| split_pair(text)).collect::<Result<_>>()?;
    message.headers.retain(|name| added.iter().all(|(added, _)| added != name));
    if added.iter().any(|(name, _)| is_content_type(name)) {
        message.content_type = None;
    }

    let own = message.headers.iter().map(|(name, value)| (name.to_owned(), value.clone()));
    let headers = own.chain(added.into_iter().map(|(name, value)| (name, value.into()))).collect();
    let reserved = forged_metadata(&headers);
    if !reserved.is_empty() {
        bail!("these header names are reserved for dead letters: {}", reserved.join(", "));
    }

    Ok(Message {
        headers,
        content_type: arguments.content_type.clone().or(message.content_type),
        ordering_key: arguments.key.clone().or(message.ordering_key),
        body: message.body,
        ..Message::default()
    })
}

/// The messages to publish. With `--lines`, reads one line at a time, so that long input isn't kept
/// in memory.
fn input(arguments: &Publish) -> Result<Box<dyn Iterator<Item = Result<Message>>>> {
    let with_body = |body: Vec<u8>| Message { body: Bytes::from(body), ..Message::default() };
    if arguments.lines {
        let lines = lines(std::io::stdin().lock()).map(|line| line.map(String::into_bytes));
        return Ok(Box::new(
            lines.map(move |line| line.map(with_body).context("can't read standard input")),
        ));
    }

    if let Some(path) = &arguments.message {
        let saved = messages::read(path)?.into_iter();
        return Ok(Box::new(saved.map(|saved| Ok(saved.into_original().message))));
    }

    let body = match (&arguments.body, &arguments.file) {
        (Some(body), _) => body.clone().into_bytes(),
        (None, Some(file)) => read(file)?,
        (None, None) => bail!("nothing to publish: give --body, --file, --lines or --message"),
    };
    Ok(Box::new(std::iter::once(Ok(with_body(body)))))
}

/// The lines that aren't blank, without `\n` or `\r\n`. Text has no zero bytes, but UTF-16 without
/// its byte order mark does, and would otherwise pass as UTF-8.
pub(super) fn lines(input: impl BufRead) -> impl Iterator<Item = io::Result<String>> {
    let refuse_zero = |line: String| match line.contains('\0') {
        true => Err(io::Error::other("it has a zero byte, so it isn't text; save it as UTF-8")),
        false => Ok(line),
    };
    text::decode(input)
        .lines()
        .map(move |line| line.and_then(refuse_zero))
        .filter(|line| !line.as_ref().is_ok_and(|it| it.trim_ascii().is_empty()))
}

enum Publisher {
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
    fn new(subscription: &str, options: &HostOptions) -> Result<Self> {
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

    fn publish(&self, message: &Message) -> Result<Published> {
        let (id, endpoint) = match self {
            Self::Subscription { client, name } => {
                let path = format!("/v1/subscriptions/{name}/messages");
                return client.post(&path, &to_request(message)?);
            }
            Self::Queue { client, endpoint } => {
                let path = format!("/v1/queues/{}/messages", endpoint.name);
                let MessageId { id } = client.post(&path, &to_request(message)?)?;
                (id, endpoint)
            }
            Self::Broker { runtime, sink, endpoint, .. } => {
                (runtime.block_on(sink.publish(message.clone().into()))?, endpoint)
            }
        };
        Ok(Published { id, source: endpoint.name.clone(), label: endpoint.label() })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_lose_their_line_breaks_and_blank_ones_are_skipped() {
        let input = &b"a\r\n\r\nb\r\n\n \t\n c\rd "[..];
        let bodies: Vec<_> = lines(input).map(Result::unwrap).collect();
        assert_eq!(bodies, ["a", "b", " c\rd "]);
        assert!(lines(&b"a\0\n\0"[..]).all(|line| line.is_err()));
    }
}
