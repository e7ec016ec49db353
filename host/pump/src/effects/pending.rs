//! Publishes the messages of one call, and remembers which of them are confirmed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use pumphouse_contract::activity::PublishedMessage;
use pumphouse_contract::ports::{ChildSpan, Operation, ProcessSpan, PublishError, Sink};
use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{Outgoing, TraceContext};
use tokio::time::timeout;

use crate::outbox::{AddressedMessage, NamedSinks, encode};

/// How many messages of one call are published at the same time. The brokers' clients combine them
/// into batches.
const MAX_CONCURRENT: usize = 100;
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(20);

/// The messages of one call, in the handler's order.
pub struct PendingMessages(Vec<Entry>);

struct Entry {
    addressed: Arc<AddressedMessage>,
    is_confirmed: AtomicBool,
}

impl PendingMessages {
    /// Creates the list, with all messages unconfirmed.
    #[must_use]
    pub fn new(messages: Vec<AddressedMessage>) -> Self {
        let entry = |it| Entry { addressed: Arc::new(it), is_confirmed: AtomicBool::new(false) };
        Self(messages.into_iter().map(entry).collect())
    }

    /// Tries to publish each unconfirmed message once.
    ///
    /// # Errors
    /// The first failure. Other messages may have been published.
    pub async fn publish_to(&self, destinations: &NamedSinks) -> Result<(), PublishError> {
        let errors = self.publish_with(|addressed| send(destinations, addressed, None)).await;
        match errors.into_iter().next() {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    /// Passes each unconfirmed message to `publish`, and returns the errors. After an error, the
    /// later messages with the same destination and key stay unsent, so that they don't overtake.
    pub(crate) async fn publish_with<'a, E, F: Future<Output = Result<(), E>>>(
        &'a self,
        publish: impl Fn(&'a Arc<AddressedMessage>) -> F,
    ) -> Vec<E> {
        let publish = &publish;
        let mut sequences = Vec::new();
        for sequence in self.sequences() {
            sequences.push(async move {
                for entry in sequence {
                    publish(&entry.addressed).await?;
                    entry.is_confirmed.store(true, Ordering::Relaxed);
                }
                Ok(())
            });
        }

        let results: Vec<_> =
            stream::iter(sequences).buffer_unordered(MAX_CONCURRENT).collect().await;
        results.into_iter().filter_map(Result::err).collect()
    }

    pub(crate) fn has_destination(&self, name: &str) -> bool {
        self.0.iter().any(|entry| *entry.addressed.destination == *name)
    }

    /// The messages that their destinations have confirmed.
    #[must_use]
    pub fn confirmed(&self) -> Vec<PublishedMessage> {
        let confirmed = self.0.iter().filter(|entry| entry.is_confirmed.load(Ordering::Relaxed));
        confirmed.map(|entry| PublishedMessage::from(&*entry.addressed)).collect()
    }

    /// The messages that aren't confirmed, in the format of a mark.
    pub(crate) fn encode_unconfirmed(&self) -> Bytes {
        let unconfirmed = self.0.iter().filter(|entry| !entry.is_confirmed.load(Ordering::Relaxed));
        encode(unconfirmed.map(|entry| &*entry.addressed))
    }

    /// The indexes of the messages that aren't confirmed.
    pub fn unconfirmed(&self) -> impl Iterator<Item = usize> {
        let entries = self.0.iter().enumerate();
        entries.filter(|(_, entry)| !entry.is_confirmed.load(Ordering::Relaxed)).map(|(i, _)| i)
    }

    /// Groups the unconfirmed messages into sequences, each of which must be sent in order.
    /// Messages with the same destination and ordering key form one sequence (P-4). A message
    /// without a key is a separate sequence.
    fn sequences(&self) -> Vec<Vec<&Entry>> {
        let mut sequences = Vec::new();
        let mut by_key = BTreeMap::<_, Vec<_>>::new();

        for entry in self.0.iter().filter(|entry| !entry.is_confirmed.load(Ordering::Relaxed)) {
            let AddressedMessage { destination, message } = &*entry.addressed;
            match &message.ordering_key {
                Some(key) => by_key.entry((destination, key)).or_default().push(entry),
                None => sequences.push(vec![entry]),
            }
        }
        sequences.extend(by_key.into_values());
        sequences
    }
}

/// Sends one message to its destination, and waits for the confirmation.
pub(crate) async fn send(
    destinations: &NamedSinks,
    addressed: &AddressedMessage,
    parent: Option<&dyn ProcessSpan>,
) -> Result<(), PublishError> {
    let AddressedMessage { destination, message } = addressed;
    let Some(sink) = destinations.get(destination) else {
        return Err(PublishError::Refused(destination.to_string(), "it isn't granted".into()));
    };

    let mut message = message.clone();
    let span = parent.and_then(|parent| start_send(parent, &**sink, &mut message));

    let answer = timeout(PUBLISH_TIMEOUT, sink.publish(message)).await.unwrap_or_else(|_| {
        Err(PublishError::Unavailable(sink.name().to_owned(), "no confirmation in time".into()))
    });
    if let Some(span) = span {
        span.end((&answer).into());
    }
    answer.map(drop)
}

/// Starts the span of a publish, and writes it into the message's `traceparent`, so that the
/// message's consumer becomes its child. The header is replaced only if it has the context of
/// `parent`. Any other context was chosen by the handler or stored by an earlier delivery. It
/// stays, and the span only links to it.
fn start_send(
    parent: &dyn ProcessSpan,
    sink: &dyn Sink,
    message: &mut Outgoing,
) -> Option<Box<dyn ChildSpan>> {
    let context = TraceContext::of(&message.headers);
    if context != Some(parent.context()) {
        return parent.start_child(Operation::Send { sink, link: context });
    }

    let span = parent.start_child(Operation::Send { sink, link: None })?;
    // The new header is as long as the old one, so the message still fits its destination's size
    // limit.
    message.headers.set(TRACEPARENT, span.context().to_string());
    Some(span)
}
