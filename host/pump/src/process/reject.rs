//! Publishes a copy of a rejected message, its dead letter. The original is removed only after the
//! copy is confirmed (C-9 to C-13). If the host dies between these two steps, the message is
//! delivered again, and may get a second copy.

use std::time::Duration;

use pumphouse_contract::copy::rejected_at;
use pumphouse_contract::host_headers::without_rejection;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::{Action, Event, Operation, PublishError, Sink, publish_copy};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{
    Message, Outgoing, Reason, RejectionCause, RejectionOrigin, TraceContext, to_dead_letter,
};
use tokio::time::{sleep, timeout};
use tracing::Instrument;

use crate::context::Context;
use crate::health::OUTAGE_RETRY_DELAY;
use crate::incoming::Incoming;
use crate::leases::LeasedDelivery;
use crate::record::Recorder;
use crate::record::attempt::AttemptRecord;
use crate::record::log::{MAX_TEXT_BYTES, short_id};
use crate::waiter::{Until, Waiter};

/// The lower and upper bound of a publish's timeout.
const MIN_PUBLISH_TIME: Duration = Duration::from_millis(500);
const MAX_PUBLISH_TIME: Duration = Duration::from_secs(10);

/// The minimum time between two rejections of one message.
const MIN_REJECTION_INTERVAL: Duration = Duration::from_secs(1);

/// A rejected message.
pub(super) struct Rejected<'a> {
    pub(super) context: &'a Context,
    pub(super) leased: &'a LeasedDelivery,
    pub(super) incoming: &'a Incoming<'a>,
    /// The recorder of the handler that has rejected the message, or the recorder for messages that
    /// match no handler.
    pub(super) recorder: &'a Recorder,
    pub(super) reason: Reason,
    pub(super) cause: &'a RejectionCause,
}

impl Rejected<'_> {
    /// Publishes the dead letter, and returns what to do with the original. The original is removed
    /// if the copy is confirmed, or if the subscription discards. Otherwise, it is released for a
    /// later delivery.
    pub(super) async fn publish(
        &self,
        record: &mut AttemptRecord<'_>,
        waiter: &mut Waiter<'_>,
    ) -> Action {
        self.throttle_rejection_cycle(waiter).await;
        self.recorder.start_span(record);

        let span = record.log_span();
        let published = self.publish_when_room(record, waiter).instrument(span).await;
        let Err(error) = published else { return Action::Remove };

        // The next rejections would fail too, and each would cause more calls (C-14).
        if matches!(error, PublishError::Unavailable(..) | PublishError::Missing(..)) {
            self.context.removals().record_failed_removal(self.context.now());
        }
        let (cause, delay) = (format!("it was rejected, but {error}"), self.retry_delay(&error));
        self.context.recorder.stuck(self.incoming.message, &cause, delay);
        Action::Release(delay)
    }

    /// Keeps the original while the destination is full, which stops the subscription (C-13).
    async fn publish_when_room(
        &self,
        record: &AttemptRecord<'_>,
        waiter: &mut Waiter<'_>,
    ) -> Result<(), PublishError> {
        let mut waiting = None;
        loop {
            let error = match self.publish_or_discard(record).await {
                Err(error @ PublishError::Full(..)) => error,
                published => return published.inspect_err(|error| self.log_failed(error)),
            };
            waiting.get_or_insert_with(|| self.context.health.wait_for_room(&error.to_string()));
            if waiter.idle(Until::PauseOrDrain, sleep(OUTAGE_RETRY_DELAY)).await.is_err() {
                return Err(error);
            }
        }
    }

    /// Waits if the message's headers show an earlier rejection, less than a second ago. The
    /// destination for dead letters may lead back to the source in a way that the configuration
    /// doesn't show. The message would then cycle at full speed (F-5).
    async fn throttle_rejection_cycle(&self, waiter: &Waiter<'_>) {
        let Some(rejected_at) = rejected_at(&self.incoming.message.headers) else { return };
        // Another host's clock may be ahead, so the difference counts in both directions.
        let now = self.context.subscription.clock.wall();
        let elapsed = now.since(rejected_at).max(rejected_at.since(now));

        // A subscription that reads dead letters isn't slowed down, because it is normal that they
        // were rejected a moment ago.
        let delay = MIN_REJECTION_INTERVAL.saturating_sub(elapsed);
        if delay.is_zero() || self.incoming.is_dead_letter {
            return;
        }

        self.context.recorder.rejected_again(self.incoming.message);
        // An abort or a lost lease only shortens the delay. The message is still rejected.
        let _ = waiter.work(sleep(delay)).await;
    }

    /// The delay before the original is delivered again, if its copy couldn't be published.
    fn retry_delay(&self, error: &PublishError) -> Duration {
        match error {
            // The destination will refuse this copy again, so an early redelivery would only repeat
            // the handler's call.
            PublishError::Refused(..) | PublishError::CopyRefused(..) => {
                self.incoming.full_backoff()
            }
            _ => self.incoming.short_backoff(self.incoming.count),
        }
    }

    async fn publish_or_discard(&self, record: &AttemptRecord<'_>) -> Result<(), PublishError> {
        let (subscription, reason) = (&self.context.subscription, self.reason);
        let Some((to, sink)) = subscription.sinks.for_reason(reason) else {
            subscription.source.mark_rejected(&self.leased.delivery().receipt);
            self.log_discarded();
            self.recorder.observer.record(Event::Discarded { reason });
            return Ok(());
        };

        // The copy keeps the original's trace context.
        let link = TraceContext::of(&self.incoming.message.headers);
        let span = record.span.start_child(Operation::Send { sink: &**sink, link });

        let started = self.context.now();
        let copy = self.copy(record);
        let published = timeout(self.publish_timeout(), publish_copy(sink.as_ref(), copy));
        let published = published.await.unwrap_or_else(|_| {
            Err(PublishError::Unavailable(sink.name().to_owned(), "no confirmation in time".into()))
        });
        if let Some(span) = span {
            span.end((&published).into());
        }

        match published {
            Ok(copy) => {
                self.log_published(&copy, sink.as_ref());
                let took = self.context.now().since(started);
                self.recorder.observer.record(Event::CopyPublished { to, reason, took });
                Ok(())
            }
            Err(error) => {
                self.recorder.observer.record(Event::CopyFailed { to, reason });
                Err(error)
            }
        }
    }

    /// The timeout for publishing the copy. It leaves enough of the lease to remove the original
    /// afterwards (C-9).
    fn publish_timeout(&self) -> Duration {
        let left = self.leased.time_left();
        let settle_timeout = self.context.subscription.settings.lease.settle_timeout;
        left.saturating_sub(settle_timeout).clamp(MIN_PUBLISH_TIME, MAX_PUBLISH_TIME)
    }

    fn copy(&self, record: &AttemptRecord<'_>) -> Outgoing {
        let subscription = &self.context.subscription;
        let mut rejected_by = format!("{}/{}", subscription.name, self.recorder.name);
        if let Some(version) = self.recorder.version(record) {
            rejected_by.extend(["@", short_digest(version.digest())]);
        }

        let origin = RejectionOrigin {
            source: subscription.origin(),
            position: self.leased.delivery().position.as_deref(),
            rejected_by: &rejected_by,
            now: subscription.clock.wall(),
        };
        let mut message = Message::clone(self.incoming.message);
        if self.incoming.is_dead_letter {
            message.headers = without_rejection(&message.headers); // the new metadata replaces it
        }
        let mut copy =
            to_dead_letter(&message, self.incoming.count, self.reason, self.cause, origin);
        if let Some((metadata, call)) = copy.rejection.as_mut().zip(record.call.as_ref()) {
            metadata.diagnosis.clone_from(&call.report.diagnosis);
        }
        copy
    }

    fn description(&self) -> String {
        shorten(&self.cause.to_string(), MAX_TEXT_BYTES)
    }

    fn log_published(&self, copy: &Outgoing, sink: &dyn Sink) {
        if copy.is_bare_copy() {
            tracing::warn!(
                subscription = self.context.name(),
                handler = &*self.recorder.name,
                message_id = short_id(self.incoming.message),
                reason = self.reason.label(),
                destination = sink.name(),
                rejection = self.description(),
                "dead letter has no metadata, because the message fills its destination's size limit"
            );
        }
        tracing::info!(
            subscription = self.context.name(),
            handler = &*self.recorder.name,
            message_id = short_id(self.incoming.message),
            reason = self.reason.label(),
            destination = sink.name(),
            delivery = self.incoming.count.deliveries(),
            rejection = self.description(),
            "message rejected"
        );
    }

    fn log_discarded(&self) {
        let event = if self.context.subscription.source.routes_rejections() {
            "message rejected at its broker, which may discard it"
        } else {
            "rejected message discarded"
        };
        tracing::warn!(
            subscription = self.context.name(),
            handler = &*self.recorder.name,
            message_id = short_id(self.incoming.message),
            reason = self.reason.label(),
            rejection = self.description(),
            "{event}"
        );
    }

    fn log_failed(&self, error: &PublishError) {
        tracing::error!(
            subscription = self.context.name(),
            handler = &*self.recorder.name,
            message_id = short_id(self.incoming.message),
            reason = self.reason.label(),
            error = %error,
            "dead letter not published; the message stays at its source"
        );
    }
}
