//! Recognizes different spellings of the same queue, topic or broker's subscription, such as a
//! queue's name, URL and ARN, and gives them one address. The checks for loops and for shared
//! queues compare these addresses.
//!
//! A spelling has a name and a `Scope`, parts of which may be unknown. Two connections are in the
//! same *place* if a plain name means the same queue on both. They must reach the same broker, and
//! have the same `identity`, such as an AWS region and profile.
//!
//! Within a place, two spellings with the same name are the same resource unless their scopes
//! differ. In different places, they are the same only if their scopes are completely known and
//! equal. The reason is that two accounts may each have a queue `orders`, and the file usually
//! names both without the account.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use pumphouse_broker_common::{ConnectionConfig, Endpoint, Resource, SourceConfig};
use pumphouse_contract::Address;

use crate::sections::root::Config;
use crate::sections::subscription::Subscription;

/// The parts that qualify a name, such as a region and an account. An unknown part is `None`, and
/// matches any value.
type Scope = [Option<String>];

/// One use of a name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Spelling<'a> {
    /// The place of the connection that uses the name. See `Addresses::place`.
    place: usize,
    scope: &'a Scope,
}

impl Config {
    /// Identifies a subscription's source and its consumer group. The store keeps this text.
    #[must_use]
    pub fn source_identity(&self, Subscription { source, .. }: &Subscription) -> String {
        let address = Addresses::new(self).resolve_on_own_connection(&source.endpoint);
        match &source.group {
            Some(group) => format!("{address} in the group {group}"),
            None => address.to_string(),
        }
    }
}

/// Gives all spellings of a source or destination the same address.
pub(super) struct Addresses<'a> {
    connections: &'a [Arc<ConnectionConfig>],
    /// The spellings in the file, by the resource's prefix and name.
    spellings: HashMap<(&'a str, &'a str), BTreeSet<Spelling<'a>>>,
    /// The sources, and the readers of dead letters, that are subscribed to a known topic.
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

    /// The address to which messages for this source are published. If the source is a broker's
    /// subscription and its topic is known, that is the topic's address.
    pub(super) fn resolve_source(&self, source: &SourceConfig) -> Address {
        let topic = source.publisher.as_ref().or_else(|| self.find_topic(&source.endpoint));
        self.resolve(topic.unwrap_or(&source.endpoint))
    }

    /// The address of the endpoint itself, never that of its topic. All connections that reach the
    /// endpoint give the same address.
    pub(super) fn resolve(&self, endpoint: &Endpoint) -> Address {
        let resource = &endpoint.resource;
        let mut place = self.place(&endpoint.connection);
        let scope = complete(&resource.scope, self.scopes_in(place, resource));
        // If the whole scope is known, connections in other places may name the same resource. They
        // must all get the same address, so use the first of those places.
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

    /// Like `resolve`, but the address always names the endpoint's own connection. The host's index
    /// of dead letters stores this address, so it must not change when another connection is added
    /// or removed.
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

    /// Identifies the connection's place by the index of the first connection in that place. A
    /// broker's default connection comes before its named ones.
    fn place(&self, connection: &ConnectionConfig) -> usize {
        let is_same_place = |other: &Arc<ConnectionConfig>| {
            other.has_same_broker(connection)
                && other.section.identity == connection.section.identity
        };
        self.connections.iter().position(is_same_place).unwrap_or(usize::MAX)
    }

    /// Finds the topic of a broker's subscription, such as a Pub/Sub subscription. That works only
    /// if the file names the same subscription elsewhere, together with its topic.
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

/// The topic that the source is subscribed to, as with a Pub/Sub subscription. `None` if the topic
/// is unknown, or if messages are published to the source itself.
pub(super) fn topic_of(source: &SourceConfig) -> Option<&Endpoint> {
    source.publisher.as_ref().filter(|topic| topic.resource != source.endpoint.resource)
}

/// Fills in the missing parts of a scope from the other spellings, if they agree.
///
/// If they don't agree, the scope stays incomplete, and its spelling counts as a separate resource.
/// For example, the file may have a plain `orders`, and also the ARNs of `orders` in two accounts.
/// The checks may then overlook a loop of messages. A running host slows such a loop down, and
/// warns.
fn complete(scope: &Scope, mut others: Vec<&Scope>) -> Vec<Option<String>> {
    others.retain(|other| is_compatible(scope, other));
    if !are_compatible(&others) {
        return scope.to_vec();
    }

    let find = |index| others.iter().chain([&scope]).find_map(|other| other.get(index).cloned()?);
    (0..scope.len()).map(find).collect()
}

/// The name for an address. `scopes` are the scopes of all spellings of `name`. If no two of them
/// contradict each other, `name` is used alone. Otherwise, the known parts of `scope` are put in
/// front, as in `eu:1:orders`.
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
