//! Publishes the messages of a binding's handler. While a destination is unavailable, the
//! subscription receives nothing (P-7), unless it is a new one that only a canary needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_contract::activity::PublishedMessage;
use pumphouse_contract::ports::{
    ChildSpan, Event, Observer, Operation, ProcessSpan, PublishError, Sink,
};
use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{Message, Outgoing, TraceContext};
use tokio::time::{sleep, timeout};

use crate::health::{Dependency, Health, OUTAGE_RETRY_DELAY};
use crate::outbox::{AddressedMessage, CallOutbox, NamedSinks};
use crate::settings::{BindingSettings, Subscription};

/// How many messages of one call are published at the same time. Sinks combine them into batches.
const MAX_CONCURRENT: usize = 100;
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(20);

/// Why some messages aren't confirmed.
pub(super) enum PublishFailure {
    /// A destination is unavailable, missing or full.
    Outage,
    /// The same for a canary's message, if the destination is new. It may never work.
    NewDestination(String),
    /// A destination refuses a message, although the message has passed its check.
    Refused(String),
}

/// The messages of one call, in the handler's order.
pub(super) struct PendingMessages(Vec<Entry>);

struct Entry {
    addressed: Arc<AddressedMessage>,
    is_confirmed: AtomicBool,
}

impl PendingMessages {
    pub(super) fn new(messages: Vec<AddressedMessage>) -> Self {
        let entry = |it| Entry { addressed: Arc::new(it), is_confirmed: AtomicBool::new(false) };
        Self(messages.into_iter().map(entry).collect())
    }

    pub(super) fn confirmed(&self) -> Box<[PublishedMessage]> {
        let confirmed = self.0.iter().filter(|entry| entry.is_confirmed.load(Ordering::Relaxed));
        confirmed.map(|entry| PublishedMessage::from(&*entry.addressed)).collect()
    }

    /// The unconfirmed messages. Those with the same destination and key form a sequence (P-4).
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

/// Publishes to the handler's granted destinations, if it has any, and tracks their outages.
pub(super) struct Publisher {
    subscription: Arc<str>,
    handler: Arc<str>,
    observer: Arc<dyn Observer>,
    destinations: Arc<NamedSinks>,
    /// Keeps the identities of different subscriptions and handlers apart.
    scope: String,
    health: Arc<Health>,
    /// For each unavailable destination, the message that failed last.
    failed: Mutex<BTreeMap<Arc<str>, Arc<AddressedMessage>>>,
    /// The destinations that have confirmed no message, and that the active version hasn't used.
    new_destinations: Mutex<BTreeSet<Arc<str>>>,
}

impl Publisher {
    pub(super) fn new(
        subscription: &Subscription,
        binding: &BindingSettings,
        health: &Arc<Health>,
    ) -> Self {
        let handler = binding.handler_name();
        Self {
            subscription: subscription.name.clone(),
            scope: format!("{}/{handler}", subscription.name),
            handler,
            observer: binding.observer.clone(),
            destinations: Arc::new(binding.grants.destinations.clone()),
            health: health.clone(),
            failed: Mutex::default(),
            new_destinations: Mutex::new(binding.grants.destinations.keys().cloned().collect()),
        }
    }

    pub(super) fn has_destinations(&self) -> bool {
        !self.destinations.is_empty()
    }

    pub(super) fn new_outbox(&self, incoming: Arc<Message>, identity: &str) -> CallOutbox {
        CallOutbox::new(incoming, &self.scope, identity, self.destinations.clone())
    }

    /// Records that the active version needs the destinations of these messages.
    pub(super) fn require_destinations(&self, pending: &PendingMessages) {
        let is_used =
            |name: &Arc<str>| pending.0.iter().any(|it| it.addressed.destination == *name);
        self.new_destinations.lock().retain(|name| !is_used(name));
    }

    /// Tries each unconfirmed message once. If there is both an outage and a refusal, returns the
    /// outage, so that the caller retries.
    pub(super) async fn publish_unconfirmed(
        &self,
        pending: &PendingMessages,
        span: Option<&dyn ProcessSpan>,
    ) -> Result<(), PublishFailure> {
        let sequences = pending.sequences().into_iter();
        let sequences: Vec<_> = sequences.map(|it| self.publish_in_order(it, span)).collect();
        let mut results = stream::iter(sequences).buffer_unordered(MAX_CONCURRENT);

        let mut overall = Ok(());
        while let Some(result) = results.next().await {
            if overall.is_ok() || matches!(result, Err(PublishFailure::Outage)) {
                overall = result;
            }
        }
        overall
    }

    /// Waits until all destinations are available. Cancel-safe.
    ///
    /// Only a publish shows that a destination works again. If the delivery that published a failed
    /// message has been released, this function resends the message. That is safe, because the
    /// handler has acknowledged, and a repeat has the same identity.
    pub(super) async fn wait_until_working(&self) {
        while !self.failed.lock().is_empty() {
            sleep(OUTAGE_RETRY_DELAY).await;

            let abandoned = self.abandoned_messages();
            for addressed in &abandoned {
                let _ = self.publish(addressed, None).await;
            }
        }
    }

    /// The failed messages that no delivery has any more, so nothing else retries them.
    fn abandoned_messages(&self) -> Vec<Arc<AddressedMessage>> {
        self.failed.lock().values().filter(|it| Arc::strong_count(it) == 1).cloned().collect()
    }

    async fn publish_in_order(
        &self,
        sequence: Vec<&Entry>,
        span: Option<&dyn ProcessSpan>,
    ) -> Result<(), PublishFailure> {
        for entry in sequence {
            self.publish(&entry.addressed, span).await?;
            entry.is_confirmed.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn publish(
        &self,
        addressed: &Arc<AddressedMessage>,
        span: Option<&dyn ProcessSpan>,
    ) -> Result<(), PublishFailure> {
        let destination = &*addressed.destination;
        let result = self.send(addressed, span).await;

        self.observer.record(match result {
            Ok(()) => Event::Published { destination },
            Err(_) => Event::PublishFailed { destination },
        });

        let Err(error) = result else {
            self.new_destinations.lock().remove(destination);
            self.end_outage(&addressed.destination);
            return Ok(());
        };
        let problem = format!("can't publish to `{destination}`: {error}");
        match error {
            PublishError::Refused(..) | PublishError::CopyRefused(..) => {
                self.end_outage(&addressed.destination);
                Err(PublishFailure::Refused(problem))
            }
            PublishError::Unavailable(..) | PublishError::Missing(..) | PublishError::Full(..) => {
                if self.new_destinations.lock().contains(destination) {
                    return Err(PublishFailure::NewDestination(problem));
                }
                self.record_outage(addressed, &problem);
                Err(PublishFailure::Outage)
            }
        }
    }

    async fn send(
        &self,
        addressed: &AddressedMessage,
        parent: Option<&dyn ProcessSpan>,
    ) -> Result<(), PublishError> {
        let AddressedMessage { destination, message } = addressed;
        let Some(sink) = self.destinations.get(destination) else {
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

    fn dependency(&self, destination: &Arc<str>) -> Dependency {
        Dependency::Destination { handler: self.handler.clone(), name: destination.clone() }
    }

    // These two keep `failed` locked, so that it always agrees with the status.

    fn record_outage(&self, addressed: &Arc<AddressedMessage>, problem: &str) {
        let mut failed = self.failed.lock();
        failed.insert(addressed.destination.clone(), addressed.clone());

        let dependency = self.dependency(&addressed.destination);
        self.health.record_outage(&self.subscription, &dependency, problem);
    }

    fn end_outage(&self, destination: &Arc<str>) {
        let mut failed = self.failed.lock();
        if failed.remove(destination).is_some() {
            let dependency = self.dependency(destination);
            self.health.end_outage(&self.subscription, &dependency);
        }
    }
}

/// Starts the span of a publish, and makes it the parent of the next stage. A message keeps a
/// context that its handler has chosen, or that an earlier delivery has stored.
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
    // The size stays the same, so the destination's check still holds.
    message.headers.set(TRACEPARENT, span.context().to_string());
    Some(span)
}
