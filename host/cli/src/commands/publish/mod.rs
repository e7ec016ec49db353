//! `pumphouse publish`: publishes messages to a subscription's source.

mod publisher;

use std::mem::discriminant;
use std::sync::mpsc::{Sender, SyncSender, channel, sync_channel};

use anyhow::{Context, Result, anyhow, bail};
use bytes::Bytes;
use pumphouse_admin::{JsonMessage, MAX_BATCH_MESSAGES, PublishResult};
use pumphouse_contract::copy::forged_metadata;
use pumphouse_contract::{Message, is_content_type};
use pumphouse_telemetry::Escaped;

use self::publisher::Publisher;
use crate::args::Publish;
use crate::exit::{Exit, print};
use crate::input::{MAX_MESSAGE_BYTES, lines, read, split_pair};
use crate::messages;
use crate::output::render::count;

/// After this much input, the reader waits until it is published.
const MAX_READ_AHEAD_BYTES: usize = 8 << 20;

/// A message from the reader's thread.
struct Queued {
    message: Message,
    /// The reader waits until this is dropped.
    _published: Option<Sender<()>>,
}

pub(crate) fn publish(arguments: &Publish) -> Result<Exit> {
    let publisher = Publisher::new(&arguments.subscription, &arguments.host)?;
    // A thread reads, so that a batch never waits for a line that hasn't been typed yet.
    let (sender, input) = sync_channel(MAX_BATCH_MESSAGES);
    let owned = arguments.clone();
    let reader = std::thread::Builder::new().spawn(move || send_input(&owned, &sender));
    let reader = reader.context("can't start a thread")?;

    let (mut waiting, mut published) = (Vec::new(), 0);
    let mut target = arguments.subscription.clone();
    loop {
        if waiting.is_empty() {
            let Ok(first) = input.recv() else { break };
            waiting.push(first);
        }
        waiting.extend(input.try_iter().take(MAX_BATCH_MESSAGES - waiting.len()));

        let batch = publisher.publish(waiting.iter().map(|it: &Queued| &it.message));
        let batch = batch.map_err(|error| with_progress(error, published))?;
        let sent = waiting.drain(..batch.results.len().min(waiting.len()));
        for (Queued { message, .. }, result) in sent.zip(&batch.results) {
            if let (PublishResult::Id(id), true) = (result, arguments.json) {
                let message = Message { id: id.clone(), ..message };
                print(serde_json::to_string(&JsonMessage::new(&message, &batch.source))?);
            }
        }
        check_results(&batch.results, published)?;
        (published, target) = (published + batch.results.len(), batch.label);
    }

    let result = reader.join().map_err(|_| anyhow!("can't read the input"))?;
    result.map_err(|error| with_progress(error, published))?;
    if !arguments.json {
        print(format!("published {} to {target}", count(published as u64, "message")));
    }
    Ok(Exit::Done)
}

/// Fails if a message has, and says what has become of it and the later ones. `earlier` is the number
/// of messages before these.
fn check_results(results: &[PublishResult], earlier: usize) -> Result<()> {
    let failure = results.iter().enumerate().find_map(|(position, result)| match result {
        PublishResult::Id(_) => None,
        PublishResult::Refused(why) | PublishResult::Unconfirmed(why) => Some((position, why)),
    });
    let Some((position, why)) = failure else { return Ok(()) };

    let mut lines = Vec::from_iter(why.lines().map(|line| Escaped(line).to_string()));
    let mut first = earlier + position + 1;
    let rest = results.get(position..).unwrap_or_default();
    for alike in rest.chunk_by(|a, b| discriminant(a) == discriminant(b)) {
        let (numbers, was) = match alike.len() {
            1 => (format!("message {first}"), "was"),
            length => (format!("messages {first} to {}", first + length - 1), "were"),
        };
        match alike.first() {
            Some(PublishResult::Id(_)) => lines.push(format!("{numbers} {was} published too")),
            Some(PublishResult::Unconfirmed(_)) => {
                lines.push(format!("{numbers} may have been published"));
            }
            Some(PublishResult::Refused(_)) | None => {}
        }
        first += alike.len();
    }
    Err(with_progress(anyhow!(lines.join("\n")), earlier + position))
}

fn with_progress(error: anyhow::Error, published: usize) -> anyhow::Error {
    let published = published as u64;
    match published {
        0 => error,
        _ => error.context(format!("publishing failed after {}", count(published, "message"))),
    }
}

fn send_input(arguments: &Publish, sender: &SyncSender<Queued>) -> Result<()> {
    let mut bytes = 0;
    for message in input(arguments)? {
        let message = with_options(message?, arguments)?;
        for message in std::iter::repeat_n(message, arguments.count as usize) {
            bytes += message.footprint();
            let (guard, published) = (bytes > MAX_READ_AHEAD_BYTES).then(channel).unzip();
            sender.send(Queued { message, _published: guard })?;
            if let Some(published) = published {
                (_, bytes) = (published.recv(), 0);
            }
        }
    }
    Ok(())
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

/// The messages to publish. Reads one at a time, so that long input isn't kept in memory.
fn input(arguments: &Publish) -> Result<Box<dyn Iterator<Item = Result<Message>>>> {
    let with_body = |body: Vec<u8>| Message { body: Bytes::from(body), ..Message::default() };
    if arguments.lines {
        let lines = lines(std::io::stdin().lock()).map(|line| line.map(String::into_bytes));
        return Ok(Box::new(
            lines.map(move |line| line.map(with_body).context("can't read standard input")),
        ));
    }

    if let Some(path) = &arguments.message {
        // Check a whole file first, so that a mistake in it publishes nothing.
        if path.is_file() {
            messages::read_each(path)?.try_for_each(|saved| saved.map(drop))?;
        }
        let saved = messages::read_each(path)?;
        return Ok(Box::new(saved.map(|saved| Ok(saved?.into_original().message))));
    }

    let body = match (&arguments.body, &arguments.file) {
        (Some(body), _) => body.clone().into_bytes(),
        (None, Some(file)) => read(file, MAX_MESSAGE_BYTES)?,
        (None, None) => bail!("nothing to publish: give --body, --file, --lines or --message"),
    };
    Ok(Box::new(std::iter::once(Ok(with_body(body)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_says_what_has_become_of_each_later_message() {
        let results = "iruuii".chars().map(|kind| match kind {
            'i' => PublishResult::Id("id".into()),
            'r' => PublishResult::Refused("full".into()),
            _ => PublishResult::Unconfirmed("silent".into()),
        });
        let error = check_results(&Vec::from_iter(results), 100).unwrap_err();
        assert_eq!(
            format!("{error:#}"),
            "publishing failed after 101 messages: full\n\
             messages 103 to 104 may have been published\n\
             messages 105 to 106 were published too"
        );
    }
}
