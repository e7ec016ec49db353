//! Recognizes different spellings of the same queue, topic or subscription.
//!
//! Connections with the same broker and the same identity are one *place*. Within a place, two
//! spellings are the same resource unless their scopes differ. In different places, they are the
//! same only if their scopes are completely known and equal: a queue `orders` in two accounts
//! usually has no account in its name.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use pumphouse_broker_common::{ConnectionConfig, Endpoint, Resource, SourceConfig};
use pumphouse_contract::Address;

use crate::sections::root::Config;

/// Such as a region and an account. A missing part may have any value.
type Scope = [Option<String>];

/// One use of a name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Spelling<'a> {
    /// The index of the first connection to its place.
    place: usize,
    scope: &'a Scope,
}

/// Gives all spellings of a source or destination the same address.
pub(super) struct Addresses<'a> {
    connections: &'a [Arc<ConnectionConfig>],
    /// By prefix and name.
    spellings: HashMap<(&'a str, &'a str), BTreeSet<Spelling<'a>>>,
    /// The sources and readers that are subscribed to a known topic.
    subscribed: Vec<&'a SourceConfig>,
}

impl<'a> Addresses<'a> {
    pub(super) fn new(config: &'a Config) -> Self {
        let mut addresses = Self {
            connections: &config.connections,
            spellings: HashMap::new(),
            subscribed: Vec::new(),
        };
        for subscription in &config.subscriptions {
            addresses.add_source(&subscription.source);
            for (_, sink) in subscription.destinations() {
                addresses.add(&sink.endpoint);
                addresses.add_source(&sink.reader);
            }
            for destination in subscription.publishes_to() {
                addresses.add(destination);
            }
        }
        addresses
    }

    /// A subscription of a topic gets the topic's address if that is known, because messages are
    /// published there.
    pub(super) fn resolve_source(&self, source: &SourceConfig) -> Address {
        let topic = source.publisher.as_ref().or_else(|| self.find_topic(&source.endpoint));
        self.resolve(topic.unwrap_or(&source.endpoint))
    }

    /// The address of the endpoint itself. It is the same on all connections that reach it.
    pub(super) fn resolve(&self, endpoint: &Endpoint) -> Address {
        let resource = &endpoint.resource;
        let mut place = self.place(&endpoint.connection);
        let scope = complete(&resource.scope, self.scopes_in(place, resource));
        if scope.iter().all(Option::is_some) {
            let is_same = |other: &Spelling<'_>| {
                let connection = self.connections.get(other.place);
                other.scope == scope
                    && connection.is_some_and(|it| it.has_same_broker(&endpoint.connection))
            };
            let first = self.spellings_of(resource).find(is_same);
            place = first.map_or(place, |first| first.place.min(place));
        }

        let name = canonical_name(&resource.name, &scope, &self.scopes_in(place, resource));
        let connection = self.connections.get(place).unwrap_or(&endpoint.connection);
        to_address(connection, resource.prefix, &name)
    }

    /// The address of the endpoint on its own connection. The index of dead letters stores it, so
    /// it stays the same if another connection is added or removed.
    pub(super) fn resolve_on_own_connection(&self, endpoint: &Endpoint) -> Address {
        let Endpoint { connection, resource, .. } = endpoint;
        let scopes = self.scopes_in(self.place(connection), resource);
        let scope = complete(&resource.scope, scopes.clone());
        to_address(connection, resource.prefix, &canonical_name(&resource.name, &scope, &scopes))
    }

    fn spellings_of<'b>(&'b self, resource: &'b Resource) -> impl Iterator<Item = Spelling<'b>> {
        let spellings = self.spellings.get(&(resource.prefix, resource.name.as_str()));
        spellings.into_iter().flatten().copied()
    }

    fn scopes_in<'b>(&'b self, place: usize, resource: &'b Resource) -> Vec<&'b Scope> {
        let spellings = self.spellings_of(resource).filter(|spelling| spelling.place == place);
        spellings.map(|spelling| spelling.scope).collect()
    }

    fn add_source(&mut self, source: &'a SourceConfig) {
        self.add(&source.endpoint);
        if let Some(topic) = &source.fed_by {
            self.add(topic);
        }
        if let Some(topic) = topic_of(source) {
            self.add(topic);
            self.subscribed.push(source);
        }
    }

    fn add(&mut self, endpoint: &'a Endpoint) {
        let Resource { prefix, name, scope } = &endpoint.resource;
        let spelling = Spelling { place: self.place(&endpoint.connection), scope };
        self.spellings.entry((prefix, name)).or_default().insert(spelling);
    }

    /// A default connection comes before the named ones of its broker.
    fn place(&self, connection: &ConnectionConfig) -> usize {
        let is_same_place = |other: &Arc<ConnectionConfig>| {
            other.has_same_broker(connection)
                && other.section.identity == connection.section.identity
        };
        self.connections.iter().position(is_same_place).unwrap_or(usize::MAX)
    }

    /// The topic that another part of the file gives for this subscription.
    fn find_topic(&self, subscription: &Endpoint) -> Option<&'a Endpoint> {
        let is_same = |other: &Endpoint| {
            other.resource.name == subscription.resource.name
                && self.resolve(other) == self.resolve(subscription)
        };
        self.subscribed.iter().find(|other| is_same(&other.endpoint))?.publisher.as_ref()
    }
}

fn to_address(connection: &ConnectionConfig, prefix: &str, name: &str) -> Address {
    let name = connection.qualify(&format!("{prefix}{name}"));
    Address { broker: connection.broker.key, name }
}

/// The topic of a source that is a separate resource, and not the queue or topic itself.
pub(super) fn topic_of(source: &SourceConfig) -> Option<&Endpoint> {
    source.publisher.as_ref().filter(|topic| topic.resource != source.endpoint.resource)
}

/// Fills in the missing parts of a scope from the other spellings, if they agree.
///
/// An ambiguous spelling counts as a separate resource. If that hides a loop, the pump slows it
/// down and warns.
fn complete(scope: &Scope, mut others: Vec<&Scope>) -> Vec<Option<String>> {
    others.retain(|other| is_compatible(scope, other));
    if !are_compatible(&others) {
        return scope.to_vec();
    }

    let find = |index| others.iter().chain([&scope]).find_map(|other| other.get(index).cloned()?);
    (0..scope.len()).map(find).collect()
}

/// Returns only the name if all its `scopes` can be the same. Otherwise adds the known parts of its
/// own scope.
fn canonical_name(name: &str, scope: &Scope, scopes: &[&Scope]) -> String {
    if are_compatible(scopes) {
        return name.to_owned();
    }

    let part = |index: usize| scope.get(index).and_then(Option::as_deref).unwrap_or_default();
    format!("{}:{}:{name}", part(0), part(1))
}

fn are_compatible(scopes: &[&Scope]) -> bool {
    scopes.iter().all(|a| scopes.iter().all(|b| is_compatible(a, b)))
}

fn is_compatible(a: &Scope, b: &Scope) -> bool {
    a.iter().zip(b).all(|(a, b)| a.is_none() || b.is_none() || a == b)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_queue_have_one_address() {
        let scope = |parts: [Option<&str>; 2]| parts.map(|part| part.map(str::to_owned));
        let (plain, url) = (scope([None, None]), scope([None, Some("1")]));
        let (arn, other_account) = (scope([Some("eu"), Some("1")]), scope([Some("eu"), Some("2")]));
        let name = |scope: &Scope, all: &[&Scope]| {
            canonical_name("q", &complete(scope, all.to_vec()), all)
        };

        for scope in [&plain, &arn, &url] {
            assert_eq!(name(scope, &[&plain, &arn, &url]), "q");
        }

        let all: [&Scope; 4] = [&plain, &arn, &other_account, &url];
        assert_eq!(name(&arn, &all), "eu:1:q");
        assert_eq!(name(&url, &all), "eu:1:q");
        assert_eq!(name(&other_account, &all), "eu:2:q");
        assert_eq!(name(&plain, &all), "::q");
    }
}
