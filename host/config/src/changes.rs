//! Compares two configurations for a reload.

use std::collections::{BTreeMap, BTreeSet};

use crate::place::Place;
use crate::tenancy::{HandlerConfig, Limits};
use crate::types::{Config, Pubsub, Rocketmq, Sqs, Subscription};

/// The default of `limits.memory`. The pool's slots are never smaller.
const LEAST_MEMORY_BYTES: u64 = 64 << 20;

/// The names of what was added, removed and changed.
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
    /// The subscriptions. One is also restarted if its handler, its tenant's limits or its broker's section changed.
    /// A new component file isn't a change of the configuration.
    pub subscriptions: Delta,
    /// The handlers, by full name.
    pub handlers: Delta,
    /// The tenants that were added or removed, or whose share or concurrency changed. This restarts subscriptions only
    /// if `messages_rate` changed, or if `concurrency` was added or removed.
    pub tenants: Vec<String>,
    /// The changed keys that take effect only when the process restarts. `limits.memory` is one of them if a handler
    /// now needs more memory than the pool's slots have.
    pub at_restart: Vec<&'static str>,
}

impl Changes {
    /// Whether the reload changes nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.subscriptions.is_empty()
            && self.handlers.is_empty()
            && self.tenants.is_empty()
            && self.at_restart.is_empty()
    }
}

impl Config {
    /// The size of the pool's slots in bytes: the highest memory limit of any handler, but at least the default limit.
    #[must_use]
    pub fn largest_memory_bytes(&self) -> u64 {
        let each = self.handlers.values().map(|one| one.limits.memory_bytes);
        each.fold(LEAST_MEMORY_BYTES, u64::max)
    }

    /// The tenant's limits for each call. Hides the value of `concurrency`, because a new value needs no restart.
    fn limits_of(&self, tenant: &str) -> Option<Limits> {
        let concurrency = self.concurrency_of(tenant).map(|_| 1);
        Some(Limits { concurrency, ..self.tenants.get(tenant)?.limits })
    }

    /// `limits.concurrency` of a tenant, if it's set.
    #[must_use]
    pub fn concurrency_of(&self, tenant: &str) -> Option<u32> {
        self.tenants.get(tenant)?.limits.concurrency
    }

    /// How many messages per second all subscriptions of a tenant receive together. None if there is no limit.
    #[must_use]
    pub fn rate_of(&self, tenant: &str) -> Option<u32> {
        self.tenants.get(tenant)?.share.messages_per_second
    }

    /// Compares the running configuration with a new one.
    #[must_use]
    pub fn changes(old: &Self, new: &Self) -> Changes {
        let handlers = delta(&parts_of_handlers(old), &parts_of_handlers(new));
        let subscriptions = delta(&parts_of_subscriptions(old), &parts_of_subscriptions(new));
        let tenants = shares(old, new);
        Changes { subscriptions, handlers, tenants, at_restart: at_restart(old, new) }
    }
}

fn delta<T: PartialEq>(old: &BTreeMap<&str, T>, new: &BTreeMap<&str, T>) -> Delta {
    let named = |names: Vec<&&str>| names.into_iter().map(|name| (*name).to_owned()).collect();
    let changed = |name: &&&str| old.get(*name).is_some_and(|was| Some(was) != new.get(*name));
    Delta {
        started: named(new.keys().filter(|name| !old.contains_key(*name)).collect()),
        stopped: named(old.keys().filter(|name| !new.contains_key(*name)).collect()),
        restarted: named(new.keys().filter(changed).collect()),
    }
}

/// The tenants whose share or concurrency changed.
fn shares(old: &Config, new: &Config) -> Vec<String> {
    let share = |config: &Config, name: &str| {
        config.tenants.get(name).map(|one| (one.share, one.limits.concurrency))
    };
    let names: BTreeSet<&String> = old.tenants.keys().chain(new.tenants.keys()).collect();
    let changed = names.into_iter().filter(|name| share(old, name) != share(new, name));
    changed.cloned().collect()
}

/// The handlers, with their tenants' limits for each call.
fn parts_of_handlers(config: &Config) -> BTreeMap<&str, impl PartialEq + '_> {
    let parts = config.handlers.iter();
    parts.map(|(name, one)| (name.as_str(), (one, config.limits_of(&one.tenant)))).collect()
}

/// The subscriptions, with everything that they depend on.
fn parts_of_subscriptions(config: &Config) -> BTreeMap<&str, Parts<'_>> {
    let parts = config.subscriptions.iter();
    parts.map(|one| (one.name.as_str(), Parts::of(one, config))).collect()
}

#[derive(PartialEq)]
struct Parts<'a> {
    subscription: &'a Subscription,
    handler: Option<&'a HandlerConfig>,
    tenant: Option<Limits>,
    rate: Option<u32>,
    sqs: Option<&'a Sqs>,
    pubsub: Option<&'a Pubsub>,
    rocketmq: Option<&'a Rocketmq>,
}

impl<'a> Parts<'a> {
    fn of(subscription: &'a Subscription, config: &'a Config) -> Self {
        let on = |key| places(subscription).any(|place| place.transport() == key);
        Self {
            subscription,
            handler: config.handlers.get(&subscription.handler),
            tenant: config.limits_of(&subscription.tenant),
            rate: config.rate_of(&subscription.tenant),
            sqs: config.sqs.as_ref().filter(|_| on("sqs")),
            pubsub: config.pubsub.as_ref().filter(|_| on("pubsub")),
            rocketmq: config.rocketmq.as_ref().filter(|_| on("rocketmq")),
        }
    }
}

/// The subscription's source and destinations.
pub(crate) fn places(one: &Subscription) -> impl Iterator<Item = &Place> {
    [Some(&one.source), one.dead_letter.as_ref(), one.invalid_message.as_ref()]
        .into_iter()
        .flatten()
}

fn at_restart(old: &Config, new: &Config) -> Vec<&'static str> {
    let pairs = [
        ("host.state", old.host.state != new.host.state),
        ("host.admin.listen", old.host.admin_listen != new.host.admin_listen),
        ("host.shutdown_timeout", old.host.shutdown_timeout != new.host.shutdown_timeout),
        ("host.log", old.host.log != new.host.log),
        ("host.max_instances", old.host.max_instances != new.host.max_instances),
        ("host.http.ca_file", old.host.http_ca_file != new.host.http_ca_file),
        ("embedded.store", old.embedded.store != new.embedded.store),
        ("limits.memory", new.largest_memory_bytes() > old.largest_memory_bytes()),
    ];
    pairs.into_iter().filter(|(_, changed)| *changed).map(|(key, _)| key).collect()
}
