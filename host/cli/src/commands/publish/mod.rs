//! `pumphouse publish`: publishes messages to a subscription's source.

mod publisher;

use std::sync::mpsc::{Sender, SyncSender, channel, sync_channel};

use anyhow::{Context, Result, anyhow, bail};
use bytes::Bytes;
use pumphouse_admin::{JsonMessage, MAX_BATCH_MESSAGES, PublishedBatch};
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
        for (Queued { message, .. }, id) in waiting.drain(..batch.ids.len()).zip(&batch.ids) {
            if arguments.json {
                let message = Message { id: id.clone(), ..message };
                print(serde_json::to_string(&JsonMessage::new(&message, &batch.source))?);
            }
        }
        check_batch(&batch, published)?;
        (published, target) = (published + batch.ids.len(), batch.label);
    }

    let result = reader.join().map_err(|_| anyhow!("can't read the input"))?;
    result.map_err(|error| with_progress(error, published))?;
    if !arguments.json {
        print(format!("published {} to {target}", count(published as u64, "message")));
    }
    Ok(Exit::Done)
}

/// Fails if a message of the batch has. `earlier` is the number of messages before the batch.
fn check_batch(batch: &PublishedBatch, earlier: usize) -> Result<()> {
    let Some(error) = &batch.error else { return Ok(()) };
    let mut error = Escaped(error).to_string();
    if !batch.also_published.is_empty() {
        let numbers = batch.also_published.iter().map(|it| (earlier + it + 1).to_string());
        error += "\nof the later messages, these were published: ";
        error += &Vec::from_iter(numbers).join(", ");
    }
    Err(with_progress(anyhow!(error), earlier + batch.ids.len()))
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
        (None, Some(file)) => read(file, MAX_MESSAGE_BYTES)?,
        (None, None) => bail!("nothing to publish: give --body, --file, --lines or --message"),
    };
    Ok(Box::new(std::iter::once(Ok(with_body(body)))))
}
