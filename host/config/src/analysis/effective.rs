//! Describes how a subscription will behave, given its own settings, its handlers' settings and its
//! broker's abilities (S-1). `pumphouse check` prints the description.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use pumphouse_broker_common::{NativePolicy, SinkConfig, SourceInfo};
use pumphouse_contract::ports::{Counter, Ordering};
use pumphouse_contract::routing::Unmatched;
use pumphouse_contract::{Jitter, LeaseBudget};
use pumphouse_reader::units::format_duration;

use crate::sections::binding::Binding;
use crate::sections::condition::describe_condition;
use crate::sections::root::Config;
use crate::sections::subscription::Shared;
use crate::sections::subscription::Subscription;
use crate::sections::tenant::HandlerConfig;

/// A subscription with its handlers and its broker. Its [`Display`](fmt::Display) is one sentence.
#[derive(Debug, Clone, Copy)]
pub struct EffectiveSubscription<'a> {
    /// The subscription.
    pub subscription: &'a Subscription,
    all_handlers: &'a BTreeMap<String, HandlerConfig>,
    /// Where the host's own queues are.
    store: &'static str,
    /// What the broker has reported about the source, if it was asked.
    reported: Option<&'a SourceInfo>,
}

impl Config {
    /// The subscriptions in the order of their names. Omits those with an unknown handler.
    #[must_use]
    pub fn effective_subscriptions(&self) -> Vec<EffectiveSubscription<'_>> {
        self.subscriptions.iter().filter_map(|it| self.effective_subscription(it)).collect()
    }

    pub(super) fn effective_subscription<'a>(
        &'a self,
        subscription: &'a Subscription,
    ) -> Option<EffectiveSubscription<'a>> {
        let all_handlers = &self.handlers;
        let store = match self.host.store {
            Some(_) => "the shared store",
            None if self.is_volatile() => "a temporary store",
            None => "the store in the state folder",
        };
        let effective = EffectiveSubscription { subscription, all_handlers, store, reported: None };
        subscription.has_known_handlers(all_handlers).then_some(effective)
    }
}

impl<'a> EffectiveSubscription<'a> {
    /// The entries of the subscription's `handlers`, each with the configuration of its handler.
    pub(super) fn bindings(self) -> impl Iterator<Item = (&'a Binding, &'a HandlerConfig)> {
        let bindings = self.subscription.bindings.iter();
        bindings.filter_map(|binding| Some((binding, self.all_handlers.get(&binding.handler)?)))
    }

    pub(super) fn handlers(self) -> impl Iterator<Item = &'a HandlerConfig> {
        self.bindings().map(|(_, handler)| handler)
    }

    pub(super) fn lease(self) -> LeaseBudget {
        self.subscription.lease(self.all_handlers)
    }

    /// Whether the broker's own policy moves a message to a dead-letter queue before the host would
    /// reject the message.
    fn is_native_limit_first(&self) -> bool {
        let Some(native_limit) = self.subscription.native_limit() else { return false };
        self.subscription.budget().is_none_or(|budget| native_limit < budget)
    }

    /// The same sentence as [`Display`](fmt::Display), corrected by what the broker has reported.
    #[must_use]
    pub fn describe_with(&self, info: &SourceInfo) -> String {
        let mut subscription = self.subscription.clone();
        let source = &mut subscription.source;
        if let Some(counts) = info.counts_deliveries {
            source.capabilities.count_advances = counts;
        }
        if let Some(limit) = info.native_limit {
            source.native.get_or_insert(NativePolicy { limit, dead_letter: None }).limit = limit;
        }
        EffectiveSubscription { subscription: &subscription, reported: Some(info), ..*self }
            .to_string()
    }

    /// Where the broker itself sends a message that has reached its limit.
    fn describe_native_destination(&self) -> String {
        let reported = self.reported.and_then(|info| info.native_queue.as_ref());
        let configured = self.subscription.source.native_dead_letter().map(|sink| &sink.endpoint);
        let name =
            reported.or(configured).map(ToString::to_string).or_else(|| self.rejection_route());
        name.unwrap_or_else(|| "the queue of its redrive policy".to_owned())
    }

    /// Some brokers move a rejected message to another queue themselves, if the subscription has no
    /// `dead_letter`. This is that queue, if the broker has reported one.
    fn rejection_route(&self) -> Option<String> {
        self.reported?.routes_rejections_to.clone()
    }

    /// Where a rejected message goes, if `sink` is its destination. `None` if it is discarded.
    fn describe_destination(&self, sink: Option<&SinkConfig>) -> Option<String> {
        match sink {
            Some(sink) if !sink.endpoint.connection.is_store() => Some(sink.endpoint.to_string()),
            Some(_) => {
                self.rejection_route().or(Some(format!("{}{}", self.store, self.route_exception())))
            }
            None => self.rejection_route(),
        }
    }

    /// The clause "unless the queue has …", for brokers that can be set up to take rejected
    /// messages. Empty if the broker has reported its settings.
    fn route_exception(&self) -> String {
        match (self.reported, self.subscription.source.endpoint.broker().rejection_route) {
            (None, Some(route)) => format!(", unless the queue has {route}"),
            _ => String::new(),
        }
    }

    /// All settings by name, as `pumphouse check --verbose` shows them.
    #[must_use]
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        if let Some(shared) = &self.subscription.shared {
            // Most keys apply to each tenant, but these describe the shared source.
            let Subscription { source, dead_letter, invalid_message, .. } =
                self.subscription.clone();
            let merged =
                Subscription { source, dead_letter, invalid_message, ..shared.per_tenant.clone() };
            let mut rows = EffectiveSubscription { subscription: &merged, ..*self }.rows();
            rows.retain(|(name, _)| !matches!(*name, "lease" | "delivery_count"));
            rows.insert(1, ("tenant", format!("header:{}", shared.route.header)));
            return rows;
        }

        let Subscription { source, dead_letter, invalid_message, .. } = self.subscription;
        let none = || "none".to_owned();
        let describe = |sink| {
            let discarded = || format!("none: messages are discarded{}", self.route_exception());
            self.describe_destination(sink).unwrap_or_else(discarded)
        };
        let ordering =
            if source.capabilities.ordering == Ordering::Key { "by key" } else { "none" };

        let concurrency = match self.subscription.concurrency {
            first if self.subscription.finds_concurrency => format!("automatic, from {first}"),
            fixed => fixed.to_string(),
        };

        let mut rows = vec![("source", source.endpoint.to_string())];
        rows.extend(self.handler_rows());
        rows.extend(self.subscription.batch.map(|batch| {
            let wait = format_duration(batch.wait);
            ("batch", format!("up to {} messages within {wait}", batch.size))
        }));
        rows.extend([
            ("concurrency", concurrency),
            (
                "messages_rate",
                self.subscription.messages_rate.map_or_else(none, |it| it.to_string()),
            ),
            ("lease", format_duration(self.lease().length_at(&source.capabilities))),
            ("guarantee", self.describe_guarantee()),
            ("ordering", ordering.to_owned()),
            ("delivery_count", self.describe_delivery_count().to_owned()),
            (
                "max_deliveries",
                self.subscription.delivery_limit().map_or_else(none, |max| max.to_string()),
            ),
            ("backoff", self.describe_backoff()),
            ("window", self.describe_window().unwrap_or_else(none)),
            ("dead_letter", describe(dead_letter.as_ref())),
            ("invalid_message", describe(invalid_message.as_ref().or(dead_letter.as_ref()))),
            ("provision", source.endpoint.provision.to_string()),
        ]);
        rows
    }

    fn handler_rows(&self) -> Vec<(&'static str, String)> {
        let subscription = self.subscription;
        let mut rows = vec![("handler", subscription.handler_name())];
        if subscription.single_handler().is_none() {
            let bindings: Vec<_> = subscription.bindings.iter().map(describe_binding).collect();
            rows.push(("handlers", bindings.join("; ")));
        }
        rows.extend(self.describe_unmatched().map(|result| ("unmatched", result.to_owned())));
        rows
    }

    /// The fate of a message that matches no handler's condition. `None` if every message has a
    /// handler.
    fn describe_unmatched(&self) -> Option<&'static str> {
        self.subscription.may_leave_unmatched().then_some(match self.subscription.unmatched {
            Unmatched::Reject => "rejected",
            Unmatched::Ack => "acknowledged",
        })
    }

    fn describe_guarantee(&self) -> String {
        let with_database = self.handlers().filter(|it| it.grants.database.is_some());
        let marks = match (with_database.count(), self.subscription.bindings.len()) {
            (0, _) => "",
            (_, 1) => "; the marks are in the handler's database",
            _ => "; a handler with a database has its marks there",
        };
        match &self.subscription.deduplicate {
            Some(deduplicate) => format!(
                "at least once, without duplicates of the same {} for {}{marks}",
                deduplicate.key,
                format_duration(deduplicate.ttl)
            ),
            None => "at least once".to_owned(),
        }
    }

    fn describe_delivery_count(&self) -> &'static str {
        match (self.subscription.counts_deliveries(), self.subscription.source.capabilities.counter)
        {
            (false, _) => "none",
            (true, Counter::Exact) => "exact",
            (true, Counter::Approximate) => "approximate: a message may get fewer deliveries",
        }
    }

    fn describe_backoff(&self) -> String {
        let backoff = self.subscription.policy.backoff;
        if backoff.base.is_zero() {
            return "none".to_owned();
        }
        let jitter = match backoff.jitter {
            Jitter::Equal => "equal jitter",
            Jitter::Full => "full jitter",
            Jitter::None => "no jitter",
        };
        format!("{} to {}, {jitter}", format_duration(backoff.base), format_duration(backoff.max))
    }

    fn describe_window(&self) -> Option<String> {
        let window = format_duration(self.subscription.policy.window?);
        if self.subscription.window_starts_at_publication() {
            return Some(format!("{window} after publication (time in a backlog counts)"));
        }
        Some(window)
    }

    fn describe_deliveries(&self) -> String {
        let window = self.describe_window();
        match (self.subscription.delivery_limit(), window) {
            (Some(1), _) => "1 delivery".to_owned(),
            (Some(max), Some(window)) => format!("up to {max} deliveries within {window}"),
            (Some(max), None) => {
                format!(
                    "up to {max} deliveries within about {}",
                    format_rounded(self.subscription.policy.backoff.total(max.saturating_sub(1)))
                )
            }
            (None, Some(window)) => format!("retried for up to {window}"),
            (None, None) => "retried until it succeeds".to_owned(),
        }
    }
}

fn describe_binding(Binding { handler, condition, .. }: &Binding) -> String {
    if condition.is_empty() {
        return handler.clone();
    }
    format!("{handler} when {}", describe_condition(condition))
}

/// Rounds to whole seconds, minutes, hours or days.
fn format_rounded(time: Duration) -> String {
    let seconds = time.as_secs_f64();
    let unit = [86_400.0, 3_600.0, 60.0].into_iter().find(|unit| seconds >= 2.0 * unit);
    let unit = unit.unwrap_or(1.0);
    format_duration(Duration::from_secs_f64((seconds / unit).round().max(1.0) * unit))
}

impl fmt::Display for EffectiveSubscription<'_> {
    /// `orders: SQS orders → acme/orders, up to 3 deliveries within about 3s, then SQS
    /// orders-dead-letter`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Subscription { name, source, dead_letter, .. } = self.subscription;
        let handlers: Vec<_> = self.subscription.handlers().map(String::as_str).collect();
        let paused = if self.subscription.paused { " (paused)" } else { "" };
        if let Some(Shared { route, per_tenant }) = self.subscription.shared.as_deref() {
            let per_tenant =
                EffectiveSubscription { subscription: per_tenant, reported: None, ..*self };
            return write!(
                f,
                "{name}{paused}: {} → {} of the tenant in the header {}, {}, then {}",
                source.endpoint,
                route.handler,
                route.header,
                per_tenant.describe_deliveries(),
                self.store
            );
        }
        write!(
            f,
            "{name}{paused}: {} → {}, {}",
            source.endpoint,
            handlers.join(" + "),
            self.describe_deliveries()
        )?;

        let is_native_first = self.is_native_limit_first();
        if is_native_first {
            write!(f, ", then {}", self.describe_native_destination())?;
        }

        let ends_in_rejection = self.subscription.delivery_limit().is_some() && !is_native_first;
        let exception = self.route_exception();
        match (self.describe_destination(dead_letter.as_ref()), ends_in_rejection) {
            (Some(destination), true) => write!(f, ", then {destination}")?,
            (Some(destination), false) => write!(f, "; rejected messages go to {destination}")?,
            (None, true) => write!(f, ", then discarded{exception}")?,
            (None, false) => write!(f, "; rejected messages are discarded{exception}")?,
        }

        if let Some(result) = self.describe_unmatched() {
            write!(f, "; unmatched messages are {result}")?;
        }

        for (index, destination) in self.subscription.publishes_to().enumerate() {
            let before = if index == 0 { "; publishes to" } else { "," };
            write!(f, "{before} {destination}")?;
        }
        if self.handlers().any(|handler| handler.grants.database.is_some()) {
            f.write_str("; uses a database")?;
        }
        Ok(())
    }
}
