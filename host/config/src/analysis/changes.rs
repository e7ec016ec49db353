//! Compares two configurations for a reload.

use std::collections::BTreeMap;

use crate::sections::binding::Binding;
use crate::sections::root::Config;
use crate::sections::subscription::Subscription;

/// The names of the added, removed and changed entries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Delta {
    /// Only in the new configuration.
    pub started: Vec<String>,
    /// Only in the old one.
    pub stopped: Vec<String>,
    /// In both, but different.
    pub restarted: Vec<String>,
}

impl Delta {
    /// Whether nothing was added, removed or changed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.started.is_empty() && self.stopped.is_empty() && self.restarted.is_empty()
    }
}

/// The effects of a reload.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Changes {
    /// The subscriptions. A subscription restarts if its own section changed. It also restarts
    /// after a change of a handler that it calls, of its broker's section, of the address of a
    /// destination, or of certain limits of its tenant (see `tenants`). A new component file isn't
    /// a change of the configuration.
    pub subscriptions: Delta,
    /// The handlers, by full name.
    pub handlers: Delta,
    /// The tenants that were added or removed, or whose shared limits changed. A change of these
    /// limits restarts the tenant's subscriptions only if `messages_rate` changed, or if
    /// `concurrency` was added or removed.
    pub tenants: Vec<String>,
    /// Whether a plan or a shared subscription changed, which restarts the tenants on plans.
    pub plans: bool,
    /// The changed keys that take effect only when the process restarts.
    pub at_restart: Vec<&'static str>,
}

impl Changes {
    /// Whether the reload changes nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.subscriptions.is_empty()
            && self.handlers.is_empty()
            && self.tenants.is_empty()
            && !self.plans
            && self.at_restart.is_empty()
    }
}

impl Config {
    /// Compares the running configuration with a new one.
    #[must_use]
    pub fn changes(old: &Self, new: &Self) -> Changes {
        let tenants = diff(&index_tenants(old), &index_tenants(new));
        let mut tenants = [tenants.started, tenants.stopped, tenants.restarted].concat();
        tenants.sort();
        let mut keys = old.host.compare(&new.host);
        keys.push(("embedded.mode", embedded(old) != embedded(new)));
        keys.retain(|(_, is_changed)| *is_changed);
        Changes {
            subscriptions: diff(&index_subscriptions(old), &index_subscriptions(new)),
            handlers: diff(&index_handlers(old), &index_handlers(new)),
            tenants,
            plans: plan_inputs(old) != plan_inputs(new),
            at_restart: keys.into_iter().map(|(key, _)| key).collect(),
        }
    }

    /// The handlers for which a reload loses the records of handled messages, so that they may
    /// repeat work. Each pair has the old names of a subscription and of its handler.
    ///
    /// Three things depend on those two names, so a rename loses them: the marks of `deduplicate`,
    /// the record of which handlers are done with a message, and the idempotency keys of published
    /// messages. With `deduplicate`, only the handler's name matters. Marks are also lost if
    /// `deduplicate.key` changes, or if they move into or out of the handler's database.
    #[must_use]
    pub fn forgotten_handlers<'a>(old: &'a Self, new: &Self) -> Vec<(&'a str, &'a str)> {
        let mut forgotten = Vec::new();
        for before in &old.subscriptions {
            let Some(after) = successor(before, old, new) else { continue };
            let has_new_handler = after.handlers().any(|name| !has_handler(before, name));

            for Binding { handler, publishes_to, .. } in &before.bindings {
                let marks = mark_settings(before, handler, old);
                let depends_on_names =
                    marks.is_some() || before.bindings.len() > 1 || !publishes_to.is_empty();

                let is_kept = has_handler(after, handler);
                // If one handler is gone and another has appeared, assume that it was renamed.
                let is_renamed = if is_kept {
                    before.name != after.name && marks.is_none()
                } else {
                    has_new_handler
                };
                let loses_marks = marks.is_some() && marks != mark_settings(after, handler, new);
                if (is_renamed && depends_on_names) || (is_kept && loses_marks) {
                    forgotten.push((before.name.as_str(), handler.as_str()));
                }
            }
        }
        forgotten
    }
}

/// The subscription in `new` that continues `before`: the one with the same name, or else a newly
/// added one with the same source.
fn successor<'a>(before: &Subscription, old: &Config, new: &'a Config) -> Option<&'a Subscription> {
    let is_renamed = |after: &&Subscription| {
        after.source.endpoint.resource == before.source.endpoint.resource
            && old.subscriptions.iter().all(|other| other.name != after.name)
    };
    let same_name = new.subscriptions.iter().find(|after| after.name == before.name);
    same_name.or_else(|| new.subscriptions.iter().find(is_renamed))
}

fn has_handler(subscription: &Subscription, name: &str) -> bool {
    subscription.bindings.iter().any(|binding| binding.handler == name)
}

/// The settings that a handler's marks depend on: `deduplicate.key`, and whether the marks are kept
/// in the handler's database. `None` without `deduplicate`.
fn mark_settings(
    subscription: &Subscription,
    handler: &str,
    config: &Config,
) -> Option<impl PartialEq + use<>> {
    let key = subscription.deduplicate.as_ref()?.key.clone();
    Some((key, config.handlers.get(handler)?.grants.database.is_some()))
}

fn embedded(config: &Config) -> Option<impl PartialEq> {
    config.connections.iter().find(|connection| connection.is_embedded())
}

fn diff<T: PartialEq>(old: &BTreeMap<&String, T>, new: &BTreeMap<&String, T>) -> Delta {
    let mut delta = Delta::default();
    for (&name, inputs) in new {
        match old.get(name) {
            None => delta.started.push(name.clone()),
            Some(old_inputs) if old_inputs != inputs => delta.restarted.push(name.clone()),
            Some(_) => {}
        }
    }
    delta.stopped = old.keys().copied().filter(|name| !new.contains_key(name)).cloned().collect();
    delta
}

fn index_tenants(config: &Config) -> BTreeMap<&String, impl PartialEq> {
    config
        .tenants
        .iter()
        .map(|(name, it)| (name, (it.limits, it.messages_rate, it.storage, it.monthly)))
        .collect()
}

fn index_handlers(config: &Config) -> BTreeMap<&String, impl PartialEq> {
    config.handlers.keys().map(|name| (name, handler_inputs(name, config))).collect()
}

fn index_subscriptions(config: &Config) -> BTreeMap<&String, impl PartialEq> {
    // A subscription records its dead letters under the addresses of its destinations, so it must
    // restart if an address changes. That can happen although its own section is unchanged. An
    // address includes the region, account or project only if the name alone is ambiguous, and a
    // change to another subscription can make it ambiguous.
    let mut addresses = BTreeMap::<String, Vec<String>>::new();
    for (address, destination) in config.rejection_destinations() {
        for name in destination.subscriptions.into_keys() {
            addresses.entry(name).or_default().push(address.clone());
        }
    }

    let subscriptions = config.subscriptions.iter();
    subscriptions
        .map(|it| (&it.name, (subscription_inputs(it, config), addresses.remove(&it.name))))
        .collect()
}

/// The values whose change restarts the tenants on plans.
fn plan_inputs(config: &Config) -> impl PartialEq {
    (&config.plans, Vec::from_iter(config.shared_subscriptions()))
}

/// The values whose change restarts a handler. Adding or removing the tenant's concurrency limit is
/// such a change, but changing its number isn't.
fn handler_inputs(name: &str, config: &Config) -> Option<impl PartialEq> {
    let handler = config.handlers.get(name)?;
    let tenant = config.tenants.get(&handler.tenant)?;
    Some((handler, tenant.handler_defaults, tenant.limits.instances.is_some()))
}

/// The values whose change restarts a subscription. The brokers' sections needn't be listed,
/// because `Subscription` contains the sections of the connections that it uses.
fn subscription_inputs(subscription: &Subscription, config: &Config) -> impl PartialEq {
    (
        subscription,
        subscription.handlers().map(|name| handler_inputs(name, config)).collect::<Vec<_>>(),
        config.tenants.get(&subscription.tenant).map(|tenant| tenant.messages_rate),
        subscription.shared.as_ref().map(|it| config.backlog_limits(&it.route.handler)),
    )
}
