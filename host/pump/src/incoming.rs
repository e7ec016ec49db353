//! A message on its way to the handlers, with the facts that decisions need: its count and its age.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::copy::count_in_copy;
use pumphouse_contract::lambda::LambdaMetadata;
use pumphouse_contract::{
    BrokerCount, Count, Delivery, DeliveryInfo, JitterSample, Message, Mono, Reason, TraceContext,
    estimate_age, full_backoff, retention, short_backoff,
};
use tracing::Span;

use crate::leases::LeasedDelivery;
use crate::record::log;
use crate::retry_window::RetryWindow;
use crate::settings::Subscription;

/// A message that the pump has received, or a redriven one.
pub(crate) struct Incoming<'a> {
    pub(crate) message: &'a Arc<Message>,
    /// The number of earlier deliveries that the handler sees: the broker's count, or the one that
    /// is stored in a dead letter (C-7).
    pub(crate) count: Count,
    /// Whether it is a dead letter, and the subscription is configured to read those.
    pub(crate) is_dead_letter: bool,
    subscription: &'a Subscription,
    origin: Origin<'a>,
    window: Option<Box<RetryWindow>>,
}

enum Origin<'a> {
    Source(&'a LeasedDelivery),
    Redrive { started: Mono },
}

impl<'a> Incoming<'a> {
    pub(crate) fn received(subscription: &'a Subscription, leased: &'a LeasedDelivery) -> Self {
        let Delivery { message, broker_count, .. } = leased.delivery();
        let is_dead_letter = subscription.reads_as_dead_letter(message);
        let count =
            if is_dead_letter { count_in_copy(&message.headers) } else { broker_count.count() };

        let origin = Origin::Source(leased);
        Self { message, count, is_dead_letter, subscription, origin, window: None }
    }

    /// A redriven message starts again, with a count and an age of zero.
    pub(crate) fn redriven(subscription: &'a Subscription, message: &'a Arc<Message>) -> Self {
        let is_dead_letter = subscription.reads_as_dead_letter(message);
        let origin = Origin::Redrive { started: subscription.clock.mono() };
        Self { message, count: Count(0), is_dead_letter, subscription, origin, window: None }
    }

    fn delivery(&self) -> Option<&Delivery> {
        match self.origin {
            Origin::Source(leased) => Some(leased.delivery()),
            Origin::Redrive { .. } => None,
        }
    }

    pub(crate) fn is_redriven(&self) -> bool {
        self.delivery().is_none()
    }

    /// Why the message couldn't be decoded from its broker's format, if it couldn't.
    pub(crate) fn decode_error(&self) -> Option<&str> {
        self.delivery()?.undecodable.as_deref()
    }

    pub(crate) fn lambda_metadata(&self) -> Option<Arc<LambdaMetadata>> {
        self.delivery()?.lambda_metadata.clone()
    }

    /// The number of earlier deliveries from this source. Zero if the broker doesn't count.
    pub(crate) fn broker_count(&self) -> Count {
        self.delivery().map_or(Count(0), |delivery| delivery.broker_count.count())
    }

    /// Whether the broker counts this message's deliveries. The source's `count_advances` may come
    /// from the configuration and be wrong, so this also checks that the delivery has a count.
    pub(crate) fn is_counted(&self) -> bool {
        self.subscription.source.capabilities().count_advances
            && self.delivery().is_none_or(|it| it.broker_count != BrokerCount::Unreported)
    }

    /// True if this is the message's first delivery, and also if the broker doesn't count
    /// deliveries. False for a redrive.
    pub(crate) fn may_be_first_delivery(&self) -> bool {
        !self.is_redriven() && self.broker_count() == Count(0)
    }

    /// Whether this is certainly the first delivery. The store then has nothing about the message,
    /// and needn't be asked.
    pub(crate) fn is_first_delivery(&self) -> bool {
        self.may_be_first_delivery() && self.is_counted()
    }

    /// The facts that the retry policy needs, as of now.
    pub(crate) fn info(&self) -> DeliveryInfo {
        let Subscription { source, clock, .. } = self.subscription;
        let count_advances = self.is_counted() && !self.is_dead_letter;

        let (age, max_delay) = match self.origin {
            Origin::Source(leased) => {
                (self.age(leased.delivery(), count_advances), leased.max_delay())
            }
            Origin::Redrive { started } => {
                (clock.mono().since(started), source.capabilities().max_delay)
            }
        };
        DeliveryInfo {
            count: self.count,
            count_advances,
            is_dead_letter: self.is_dead_letter,
            age: Some(age),
            max_delay,
            expires_in: self.expires_in(age),
        }
    }

    /// The time until the source's retention may delete the message (S-8). If the message has no
    /// time, its `age` since the first delivery is the best estimate.
    fn expires_in(&self, age: Duration) -> Option<Duration> {
        let Subscription { retention, sinks, clock, .. } = self.subscription;
        let retention = (*retention.lock())?;
        let can_be_kept = !self.is_redriven() && sinks.for_reason(Reason::DeliveryError).is_some();

        let age = self.message.published_at.map_or(age, |time| clock.wall().since(time));
        can_be_kept.then(|| retention::expires_in(retention, age))
    }

    /// The subscription's usual delay before the next delivery.
    pub(crate) fn full_backoff(&self) -> Duration {
        full_backoff(&self.info(), &self.subscription.settings.policy, random_jitter())
    }

    /// The delay of a message that is released because of a problem outside its handler: the usual
    /// backoff for this count, but ten seconds at most.
    pub(crate) fn short_backoff(&self, count: Count) -> Duration {
        let policy = &self.subscription.settings.policy;
        short_backoff(&DeliveryInfo { count, ..self.info() }, policy, random_jitter())
    }

    /// The fields of log lines about the message. `trace` is the context of the span in which the
    /// message is handled, if that span has started.
    pub(crate) fn log_span(&self, trace: Option<TraceContext>) -> Span {
        log::span(&self.subscription.name, self.message, self.broker_count(), trace)
    }

    /// The time since the first delivery if the broker reports it, or else since this delivery.
    pub(crate) fn min_age(&self) -> Duration {
        let Some(delivery) = self.delivery() else { return Duration::ZERO };
        match delivery.first_received_at {
            Some(first) => self.subscription.clock.wall().since(first),
            None => self.subscription.clock.mono().since(delivery.lease.received),
        }
    }

    /// The time since the message's first delivery, as far as the broker reveals it (S-3).
    fn age(&self, delivery: &Delivery, count_advances: bool) -> Duration {
        let Subscription { clock, settings, .. } = self.subscription;
        if let Some(first_received_at) = delivery.first_received_at {
            return clock.wall().since(first_received_at);
        }

        let since_receive = clock.mono().since(delivery.lease.received);
        let since_publication = self.message.published_at.map(|time| clock.wall().since(time));
        if self.has_window_in_store() {
            self.window.as_ref().map_or(since_receive, |window| window.elapsed(clock.mono()))
        } else if count_advances {
            estimate_age(self.count, &settings.policy.backoff, since_receive, since_publication)
        } else {
            since_publication.unwrap_or(since_receive)
        }
    }

    /// Whether the store keeps the start of `retry.window`, because the broker doesn't.
    ///
    /// The host asks the store only on a redelivery, so that most messages need no request. If the
    /// broker doesn't count deliveries, the host can't recognize a redelivery. The window then
    /// starts when the message was published, and the store isn't used (S-3).
    fn has_window_in_store(&self) -> bool {
        self.subscription.settings.policy.window.is_some()
            && self.delivery().is_some_and(|delivery| delivery.first_received_at.is_none())
            && self.subscription.source.capabilities().count_advances
            && !self.is_dead_letter
    }

    /// Asks the store how much of `retry.window` has passed, if the store keeps that.
    pub(crate) async fn load_retry_window(&mut self) {
        if self.has_window_in_store() && !self.is_first_delivery() {
            let window =
                Box::pin(RetryWindow::load_or_start(self.subscription, self.message)).await;
            self.window = window.map(Box::new);
        }
    }

    pub(crate) fn forget_retry_window(&self) {
        if let Some(window) = &self.window {
            window.forget(self.subscription);
        }
    }
}

pub(crate) fn random_jitter() -> JitterSample {
    JitterSample::new(rand::random())
}
