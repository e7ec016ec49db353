//! Publishes a handler's outgoing messages, and tracks the outages of their destinations.
//!
//! While a destination is unavailable, the subscription receives nothing (P-7). The exception is a
//! *new* destination: one that has never worked, and that only a canary uses. A mistake in a canary
//! must not stop the active version.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::ports::{Event, Handler, Observer, ProcessSpan, PublishError};
use pumphouse_contract::{Message, TextError, text_error};
use tokio::time::sleep;

use crate::effects::pending::{PendingMessages, send};
use crate::health::{Dependency, Health, OUTAGE_RETRY_DELAY};
use crate::outbox::{AddressedMessage, CallOutbox, NamedSinks};
use crate::settings::{BindingSettings, Deduplicate, Subscription};

/// Why some messages aren't confirmed.
pub(super) enum PublishFailure {
    /// A destination is unavailable, missing or full.
    Outage,
    /// Like `Outage`, but for a canary's message to a destination that has never worked.
    NeverWorked(TextError),
    /// A destination refuses a message, although the message passed `Sink::check` during the call.
    Refused(TextError),
}

/// Publishes to the handler's granted destinations, if it has any, and tracks their outages.
pub(super) struct Publisher {
    handler: Arc<str>,
    /// Counts the usage of its tenant.
    meter: Arc<dyn Handler>,
    observer: Arc<dyn Observer>,
    destinations: Arc<NamedSinks>,
    /// `subscription/handler`. It goes into each `idempotency-key`, so that different subscriptions
    /// and handlers never produce the same key. With `deduplicate`, a rename doesn't change it.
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
        let first_name = binding.deduplicate.as_ref().and_then(Deduplicate::first_name);
        Self {
            scope: format!("{}/{handler}", first_name.unwrap_or(&subscription.name)),
            handler,
            meter: binding.handler.clone(),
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

    /// Records that the active version uses the destinations of these messages. They no longer
    /// count as new, so their outages stop the subscription.
    pub(super) fn require_destinations(&self, pending: &PendingMessages) {
        self.new_destinations.lock().retain(|name| !pending.has_destination(name));
    }

    /// Tries each unconfirmed message once. If there is both an outage and a refusal, returns the
    /// outage, so that the caller retries.
    pub(super) async fn publish_unconfirmed(
        &self,
        pending: &PendingMessages,
        span: Option<&dyn ProcessSpan>,
    ) -> Result<(), PublishFailure> {
        let publish = |addressed| self.publish(addressed, span);
        let failures = pending.publish_with(publish).await;

        if failures.iter().any(|failure| matches!(failure, PublishFailure::Outage)) {
            return Err(PublishFailure::Outage);
        }
        match failures.into_iter().next() {
            Some(failure) => Err(failure),
            None => Ok(()),
        }
    }

    /// Waits until all destinations are available. Cancel-safe.
    ///
    /// Only a publish shows that a destination works again. Normally, the task of the incoming
    /// message keeps retrying its failed outgoing message. If that task has ended, this function
    /// resends the message instead. That is safe, because the handler has acknowledged, and a
    /// repeat has the same `idempotency-key`.
    pub(super) async fn wait_until_working(&self) {
        while !self.failed.lock().is_empty() {
            sleep(OUTAGE_RETRY_DELAY).await;

            let abandoned = self.abandoned_messages();
            for addressed in &abandoned {
                let _ = self.publish(addressed, None).await;
            }
        }
    }

    /// The failed messages that nothing else retries. If `failed` has the only reference to a
    /// message, the delivery that published it has ended.
    fn abandoned_messages(&self) -> Vec<Arc<AddressedMessage>> {
        self.failed.lock().values().filter(|it| Arc::strong_count(it) == 1).cloned().collect()
    }

    async fn publish(
        &self,
        addressed: &Arc<AddressedMessage>,
        span: Option<&dyn ProcessSpan>,
    ) -> Result<(), PublishFailure> {
        let destination = &*addressed.destination;
        let result = send(&self.destinations, addressed, span).await;

        self.observer.record(match result {
            Ok(()) => Event::Published,
            Err(_) => Event::PublishFailed,
        });

        let Err(error) = result else {
            self.meter.count_published(addressed.message.body.len());
            self.new_destinations.lock().remove(destination);
            self.end_outage(&addressed.destination);
            return Ok(());
        };
        let problem = text_error!("can't publish to `{destination}`: {error}");
        match error {
            PublishError::Refused(..) | PublishError::CopyRefused(..) => {
                self.end_outage(&addressed.destination);
                Err(PublishFailure::Refused(problem))
            }
            PublishError::Unavailable(..) | PublishError::Missing(..) | PublishError::Full(..) => {
                if self.new_destinations.lock().contains(destination) {
                    return Err(PublishFailure::NeverWorked(problem));
                }
                self.record_outage(addressed, &problem.to_string());
                Err(PublishFailure::Outage)
            }
        }
    }

    fn dependency(&self, destination: &Arc<str>) -> Dependency {
        Dependency::Destination { handler: self.handler.clone(), name: destination.clone() }
    }

    // `record_outage` and `end_outage` keep `failed` locked while they update `health`, so that the
    // two always agree.

    fn record_outage(&self, addressed: &Arc<AddressedMessage>, problem: &str) {
        let mut failed = self.failed.lock();
        failed.insert(addressed.destination.clone(), addressed.clone());
        self.health.record_outage(&self.dependency(&addressed.destination), problem);
    }

    fn end_outage(&self, destination: &Arc<str>) {
        let mut failed = self.failed.lock();
        if failed.remove(destination).is_some() {
            self.health.end_outage(&self.dependency(destination));
        }
    }
}
