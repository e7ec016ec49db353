//! What a subscription's settings mean together with its handler's and its broker's (S-1). `pumphouse check` prints it.

use std::fmt;
use std::time::Duration;

use pumphouse_contract::ports::{Counter, Ordering};
use pumphouse_contract::{Budget, Jitter, LeaseBudget};

use crate::load::{Build, TransportFacts};
use crate::place::Place;
use crate::tenancy::HandlerConfig;
use crate::timing;
use crate::types::{Config, Subscription};
use crate::units::Readable;

/// A subscription with its handler and its broker. Its [`Display`](fmt::Display) is one sentence.
#[derive(Debug, Clone, Copy)]
pub struct Effective<'a> {
    /// The subscription.
    pub subscription: &'a Subscription,
    config: &'a Config,
    handler: &'a HandlerConfig,
    transport: &'a TransportFacts,
}

impl Config {
    /// The subscriptions in the order of their names.
    #[must_use]
    pub fn effective<'a>(&'a self, build: &'a Build) -> Vec<Effective<'a>> {
        self.subscriptions.iter().filter_map(|one| Effective::new(one, self, build)).collect()
    }
}

impl<'a> Effective<'a> {
    /// None if the handler or the transport doesn't exist.
    pub(crate) fn new(
        subscription: &'a Subscription,
        config: &'a Config,
        build: &'a Build,
    ) -> Option<Self> {
        let handler = config.handlers.get(&subscription.handler)?;
        let transport = build.transport(subscription.source.transport())?;
        Some(Self { subscription, config, handler, transport })
    }

    /// The lease of its messages.
    #[must_use]
    pub fn lease(&self) -> LeaseBudget {
        timing::lease_budget(self.handler.limits.deadline)
    }

    /// Number of deliveries after which the host or the broker stops, whichever is lower (C-15).
    #[must_use]
    pub fn delivery_limit(&self) -> Option<u32> {
        let budget = match self.subscription.policy.budget {
            Budget::Unlimited => None,
            // Without a count, only the first deferral can be recognized.
            Budget::Deliveries(2..) if self.subscription.count_stands_still().is_some() => None,
            Budget::Deliveries(most) => Some(most),
            Budget::Suspicious(_) => Some(1),
        };
        [budget, self.native_limit()].into_iter().flatten().min()
    }

    fn native_limit(&self) -> Option<u32> {
        self.subscription.native.as_ref().map(|native| native.limit)
    }

    /// All settings by name, as `pumphouse check --verbose` shows them.
    #[must_use]
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        let one = self.subscription;
        let none = || "none".to_owned();
        let or_none = |limit: Option<u32>| limit.map_or_else(none, |limit| limit.to_string());
        let to = |place: Option<&Place>| {
            place.map_or_else(|| "none: messages are discarded".to_owned(), Place::to_string)
        };
        vec![
            ("source", one.source.to_string()),
            ("handler", one.handler.clone()),
            ("concurrency", one.concurrency.to_string()),
            ("lease", Readable(self.lease().length()).to_string()),
            ("guarantee", self.guarantee()),
            (
                "ordering",
                match one.source.ordering() {
                    Ordering::None => none(),
                    Ordering::Key => "by key".to_owned(),
                },
            ),
            ("delivery_count", self.delivery_count().to_owned()),
            ("max_deliveries", or_none(self.delivery_limit())),
            ("backoff", self.backoff()),
            ("window", one.policy.window.map_or_else(none, |window| Readable(window).to_string())),
            ("dead_letter", to(one.dead_letter.as_ref())),
            ("invalid_message", to(one.invalid_message.as_ref().or(one.dead_letter.as_ref()))),
            ("provision", self.config.provision_of(&one.source).to_string()),
        ]
    }

    fn guarantee(&self) -> String {
        match &self.subscription.deduplicate {
            Some(deduplicate) => format!(
                "at least once, without duplicates of the same {} for {}",
                deduplicate.key,
                Readable(deduplicate.ttl)
            ),
            None => "at least once".to_owned(),
        }
    }

    fn delivery_count(&self) -> &'static str {
        match (self.subscription.count_stands_still(), self.transport.counter) {
            (Some(_), _) => "none",
            (None, Counter::Exact) => "exact",
            (None, Counter::Approximate) => "approximate: a message may get fewer deliveries",
        }
    }

    fn backoff(&self) -> String {
        let backoff = self.subscription.policy.backoff;
        if backoff.base.is_zero() {
            return "none".to_owned();
        }
        let jitter = match backoff.jitter {
            Jitter::Full => "full jitter",
            Jitter::None => "no jitter",
        };
        format!("{} to {}, {jitter}", Readable(backoff.base), Readable(backoff.max))
    }

    /// The sum of the delays before the last delivery, without jitter.
    fn retry_time(&self, deliveries: u32) -> Duration {
        let backoff = self.subscription.policy.backoff;
        let delay = |retry: u32| backoff.base.saturating_mul(1 << retry.min(31)).min(backoff.max);
        // After 32 retries the delay doesn't grow any more.
        let growing: Duration = (0..(deliveries.saturating_sub(1)).min(32)).map(delay).sum();
        growing + backoff.max.saturating_mul(deliveries.saturating_sub(33))
    }

    fn deliveries(&self) -> String {
        let window = self.subscription.policy.window.map(|window| Readable(window).to_string());
        match (self.delivery_limit(), window) {
            (Some(1), _) => "1 delivery".to_owned(),
            (Some(most), Some(window)) => format!("up to {most} deliveries within {window}"),
            (Some(most), None) => {
                format!("up to {most} deliveries within about {}", rounded(self.retry_time(most)))
            }
            (None, Some(window)) => format!("retried for up to {window}"),
            (None, None) => "retried until it succeeds".to_owned(),
        }
    }
}

/// To whole seconds, minutes, hours or days.
fn rounded(time: Duration) -> Readable {
    let seconds = time.as_secs_f64();
    let unit = [86_400.0, 3_600.0, 60.0].into_iter().find(|unit| seconds >= 2.0 * unit);
    let unit = unit.unwrap_or(1.0);
    Readable(Duration::from_secs_f64((seconds / unit).round().max(1.0) * unit))
}

impl fmt::Display for Effective<'_> {
    /// `orders: SQS orders → acme/orders, up to 3 deliveries within about 3s, then SQS orders-dead-letter`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let one = self.subscription;
        write!(f, "{}: {} → {}, {}", one.name, one.source, one.handler, self.deliveries())?;
        let then =
            if self.delivery_limit().is_some() { ", then" } else { "; rejected messages go to" };
        match &one.dead_letter {
            Some(place) => write!(f, "{then} {place}"),
            None if self.delivery_limit().is_some() => f.write_str(", then discarded"),
            None => f.write_str("; rejected messages are discarded"),
        }
    }
}
