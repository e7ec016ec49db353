//! Publishes the copies of rejected messages. The original is removed only after its copy is
//! confirmed (C-9 to C-13).

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::copy::shorten;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::{
    Event, Observer, Operation, PublishError, Sink, Version, publish_copy,
};
use pumphouse_contract::{
    Outgoing, Reason, RejectionCause, RejectionOrigin, TraceContext, to_dead_letter,
};
use tokio::time::timeout;
use tracing::Instrument;

use crate::binding::Input;
use crate::context::Context;
use crate::log::{MAX_TEXT_BYTES, short_id};
use crate::received::Received;

/// The limits of a publish's timeout.
const MIN_PUBLISH_TIME: Duration = Duration::from_millis(500);
const MAX_PUBLISH_TIME: Duration = Duration::from_secs(10);

/// Who has rejected a message.
pub(crate) struct Rejector<'a> {
    /// The handler's full name, or `TENANT/*` if no handler got the message.
    pub(crate) handler: &'a str,
    pub(crate) version: Option<Arc<dyn Version>>,
    pub(crate) observer: &'a dyn Observer,
}

/// A rejected message.
pub(crate) struct Rejected<'a> {
    pub(crate) context: &'a Context,
    pub(crate) message: &'a Received<'a>,
    pub(crate) by: Rejector<'a>,
    pub(crate) reason: Reason,
    pub(crate) cause: &'a RejectionCause,
}

impl Rejected<'_> {
    /// Succeeds if the original can be removed: the copy is confirmed, or no destination is
    /// configured.
    pub(crate) async fn publish(&self) -> Result<(), PublishError> {
        self.publish_or_discard().instrument(self.message.span()).await
    }

    /// When the original returns, if its copy couldn't be published.
    pub(crate) fn retry_delay(&self, error: &PublishError) -> Duration {
        match error {
            // Trying again soon would only repeat the call and the refusal.
            PublishError::Refused(..) | PublishError::CopyRefused(..) => {
                self.message.full_backoff()
            }
            _ => self.message.short_backoff(self.message.count()),
        }
    }

    async fn publish_or_discard(&self) -> Result<(), PublishError> {
        let (subscription, reason) = (&self.context.subscription, self.reason);
        let Some((to, sink)) = subscription.sinks.for_reason(reason) else {
            self.log_discarded();
            self.by.observer.record(Event::Discarded { reason });
            return Ok(());
        };

        // The copy keeps the original's trace context.
        let link = TraceContext::of(&self.message.message().headers);
        let span =
            self.message.delivery_span().start_child(Operation::Send { sink: &**sink, link });

        let started = self.context.now();
        let published = timeout(self.publish_timeout(), publish_copy(sink.as_ref(), self.copy()));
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
                self.by.observer.record(Event::CopyPublished { to, reason, took });
                Ok(())
            }
            Err(error) => {
                self.log_failed(&error);
                self.by.observer.record(Event::CopyFailed { to, reason });
                Err(error)
            }
        }
    }

    /// Leaves enough of the lease to settle the original (C-9).
    fn publish_timeout(&self) -> Duration {
        let left = self.message.delivery().lease.left(self.context.now());
        let settle_timeout = self.context.subscription.settings.lease.settle_timeout;
        left.saturating_sub(settle_timeout).clamp(MIN_PUBLISH_TIME, MAX_PUBLISH_TIME)
    }

    fn copy(&self) -> Outgoing {
        let subscription = &self.context.subscription;
        let mut rejected_by = format!("{}/{}", subscription.name, self.by.handler);
        if let Some(version) = &self.by.version {
            rejected_by.extend(["@", short_digest(version.digest())]);
        }

        let origin = RejectionOrigin {
            source: subscription.origin(),
            position: self.message.delivery().position.as_deref(),
            rejected_by: &rejected_by,
            now: subscription.clock.wall(),
        };
        to_dead_letter(
            self.message.message(),
            self.message.count(),
            self.reason,
            self.cause,
            origin,
        )
    }

    fn description(&self) -> String {
        shorten(&self.cause.to_string(), MAX_TEXT_BYTES)
    }

    fn log_published(&self, copy: &Outgoing, sink: &dyn Sink) {
        if copy.is_bare_copy() {
            tracing::warn!(
                subscription = self.context.name(),
                handler = self.by.handler,
                message_id = short_id(self.message.message()),
                reason = self.reason.label(),
                destination = sink.name(),
                rejection = self.description(),
                "dead letter has no metadata, because the message fills its destination's size limit"
            );
        }
        tracing::info!(
            subscription = self.context.name(),
            handler = self.by.handler,
            message_id = short_id(self.message.message()),
            reason = self.reason.label(),
            destination = sink.name(),
            delivery = self.message.count().deliveries(),
            rejection = self.description(),
            "message rejected"
        );
    }

    fn log_discarded(&self) {
        tracing::warn!(
            subscription = self.context.name(),
            handler = self.by.handler,
            message_id = short_id(self.message.message()),
            reason = self.reason.label(),
            rejection = self.description(),
            "rejected message discarded; no destination is configured"
        );
    }

    fn log_failed(&self, error: &PublishError) {
        tracing::error!(
            subscription = self.context.name(),
            handler = self.by.handler,
            message_id = short_id(self.message.message()),
            reason = self.reason.label(),
            error = %error,
            "dead letter not published; the message stays at its source"
        );
    }
}
