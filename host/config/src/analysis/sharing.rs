//! Finds subscriptions that would get each other's messages, on any broker, and handlers that would
//! get each other's data.

use std::collections::{BTreeMap, HashMap};

use pumphouse_contract::Address;
use pumphouse_reader::{Code, Problem, Report};

use super::address::{Addresses, topic_of};
use crate::sections::root::Config;
use crate::sections::subscription::Subscription;

pub(crate) fn check(config: &Config, report: &Report<'_>) {
    let addresses = Addresses::new(config);
    // Skip a subscription whose handler isn't defined. That error is already reported, and the
    // subscription's tenant is then unknown.
    let subscriptions: Vec<_> =
        config.subscriptions.iter().filter(|it| it.has_known_handlers(&config.handlers)).collect();

    check_sources(&subscriptions, &addresses, report);
    check_destinations(&subscriptions, &addresses, report);
    check_connections(&subscriptions, &addresses, report);
    check_topics(&subscriptions, &addresses, report);
    check_publish_grants(&subscriptions, &addresses, report);
    check_databases(config, report);
    check_cloud_identities(config, report);
    check_tcp_grants(config, report);
}

/// Warns if handlers of two tenants have the same AWS role or Google service account, because they
/// then have the same permissions in that cloud.
fn check_cloud_identities(config: &Config, report: &Report<'_>) {
    let mut seen = HashMap::new();
    for handler in config.handlers.values() {
        for (key, noun, identity) in [
            ("grants.aws_role", "role", &handler.grants.aws_role),
            ("grants.google_service_account", "account", &handler.grants.google_service_account),
        ] {
            let Some(identity) = identity else { continue };
            let first = *seen.entry(identity).or_insert(handler);
            if first.tenant != handler.tenant {
                let message = format!(
                    "tenant `{}` has {identity} too, so they can reach each other's data; give each its own {noun}",
                    first.tenant
                );
                report.warn(&handler.key_path(key), Problem::new(Code::Grant, message));
            }
        }
    }
}

/// Warns if `grants.tcp` lets a handler connect to a broker that the host uses. Only the broker's
/// own access control then protects the messages of other tenants.
pub(super) fn check_tcp_grants(config: &Config, report: &Report<'_>) {
    for handler in config.handlers.values() {
        for rule in &handler.grants.tcp {
            let mut connections = config.connections.iter();
            let found = connections.find(|connection| connection.has_server_allowed_by(rule));
            if let Some(connection) = found {
                let message = format!(
                    "connections to {} can reach the host's {}, where the handler may read or remove other subscriptions' messages; use `grants.publish`, or make sure that the broker requires a login",
                    rule.server(),
                    connection.broker.name
                );
                report.warn(&handler.key_path("grants.tcp"), Problem::new(Code::Grant, message));
            }
        }
    }
}

/// Refuses two subscriptions that read the same source, because the broker gives each message to
/// only one of them.
fn check_sources(subscriptions: &[&Subscription], addresses: &Addresses<'_>, report: &Report<'_>) {
    let mut seen = HashMap::new();
    for &subscription in subscriptions {
        let source = &subscription.source;
        let address = addresses.resolve(&source.endpoint);
        let first = *seen.entry((address, &source.group)).or_insert(subscription);
        if first.name != subscription.name
            && let Some(harm) = explain_shared_source(first, subscription)
        {
            let message =
                format!("subscription `{}` reads {} too, so {harm}", first.name, source.endpoint);
            report.error(&subscription.key_path("source"), Problem::new(Code::Shared, message));
        }
    }
}

/// Says what goes wrong if these subscriptions share a source, and what to do. `None` if it doesn't
/// matter which of them gets a message.
fn explain_shared_source(first: &Subscription, second: &Subscription) -> Option<String> {
    if first.bindings == second.bindings {
        // Each subscription has separate marks, and a separate record of the handlers that are done
        // with a message.
        let has_marks = first.deduplicate.is_some() || second.deduplicate.is_some();
        return (has_marks || first.bindings.len() > 1).then(|| {
            "one of them would repeat work that the other has done; remove one, and raise the other's `concurrency` if needed".to_owned()
        });
    }

    let separate = format!("give each its own {}", second.source.endpoint.broker().reader_noun);
    let mut advice = separate.clone();
    if first.tenant == second.tenant {
        let mut names = Vec::from_iter(first.handlers());
        names.extend(second.handlers().filter(|name| first.handlers().all(|it| it != *name)));
        advice = format!("keep one subscription, with `handlers = {names:?}`, or {separate}");
    }
    let (first, second) = (name_handlers(first), name_handlers(second));
    Some(format!("each message reaches either {first} or {second}; {advice}"))
}

fn name_handlers(subscription: &Subscription) -> String {
    let several = || format!("the handlers of `{}`", subscription.name);
    subscription.single_handler().map_or_else(several, str::to_owned)
}

/// Refuses a source that contains the dead letters of another tenant, unless the subscription sets
/// `reads_dead_letters`.
fn check_destinations(
    subscriptions: &[&Subscription],
    addresses: &Addresses<'_>,
    report: &Report<'_>,
) {
    let mut writers: HashMap<Address, Vec<&Subscription>> = HashMap::new();
    for &subscription in subscriptions {
        for address in destinations(subscription, addresses) {
            writers.entry(address).or_default().push(subscription);
        }
    }

    for reader in subscriptions.iter().filter(|it| !it.reads_dead_letters) {
        let mut writers =
            writers.get(&addresses.resolve_source(&reader.source)).into_iter().flatten();
        if let Some(writer) = writers.find(|writer| writer.tenant != reader.tenant) {
            let message = format!(
                "tenant {} would read the dead letters of tenant {} (subscription `{}`); use another source, or set `reads_dead_letters = true` to allow it",
                reader.tenant, writer.tenant, writer.name
            );
            report.error(&reader.key_path("source"), Problem::new(Code::Shared, message));
        }
    }
}

/// Refuses a `grants.publish` whose destination has a subscription's dead letters. The published
/// messages would look like dead letters, and a redrive would give them to that subscription's
/// handlers.
fn check_publish_grants(
    subscriptions: &[&Subscription],
    addresses: &Addresses<'_>,
    report: &Report<'_>,
) {
    let mut owners = HashMap::new();
    for subscription in subscriptions {
        for address in destinations(subscription, addresses) {
            owners.entry(address).or_insert(&subscription.name);
        }
    }

    // Several subscriptions may have the same handler. The map lists each grant only once.
    let grants: BTreeMap<_, _> = subscriptions.iter().flat_map(|it| it.publish_grants()).collect();
    for (key, destination) in grants {
        if let Some(owner) = owners.get(&addresses.resolve(destination)) {
            let message = format!(
                "{destination} has the dead letters of subscription `{owner}`, so handlers can't publish to it; use another destination"
            );
            report.error(&key, Problem::new(Code::Shared, message));
        }
    }
}

/// Warns if two handlers have the same database URL, and therefore the same PostgreSQL role. They
/// could change each other's marks, so the host lets only one handler use a role.
fn check_databases(config: &Config, report: &Report<'_>) {
    let urls =
        || config.handlers.values().filter_map(|it| Some((it, &it.grants.database.as_ref()?.url)));
    for (handler, url) in urls() {
        if let Some((first, _)) = urls().find(|(_, other)| *other == url)
            && first.name != handler.name
        {
            let message = format!(
                "handler {} has the same URL, and the host refuses a role that two handlers share; give each its own role",
                first.name
            );
            let key = handler.key_path("grants.database.url");
            report.warn(&key, Problem::new(Code::Shared, message));
        }
    }
}

/// Every place where the host or the broker puts a subscription's failed messages.
fn destinations(subscription: &Subscription, addresses: &Addresses<'_>) -> Vec<Address> {
    let named = subscription.destinations().map(|(_, sink)| &sink.endpoint);
    named.chain(&subscription.source.failed_messages).map(|it| addresses.resolve(it)).collect()
}

/// Refuses a destination for dead letters that the file reaches through two connections. The host
/// keeps an index of the dead letters in each destination, under an address that includes the
/// connection's name. With two connections, it would read and list the same destination twice.
fn check_connections(
    subscriptions: &[&Subscription],
    addresses: &Addresses<'_>,
    report: &Report<'_>,
) {
    let mut seen = HashMap::new();
    for subscription in subscriptions {
        for (key, sink) in subscription.destinations() {
            let (key, endpoint) = (subscription.key_path(key), &sink.endpoint);
            let entry = seen.entry(addresses.resolve(endpoint));
            let (first_key, first) = entry.or_insert((key.clone(), endpoint));

            if first.connection.name != endpoint.connection.name {
                let message = format!(
                    "{endpoint} is the same destination as {first} in `{first_key}`; use the same `connection` for both"
                );
                report.error(&key, Problem::new(Code::Shared, message));
            }
        }
    }
}

/// Warns if the file uses one Pub/Sub subscription for two topics, which Pub/Sub doesn't allow.
/// This is easy to miss. The host reads a dead-letter topic through a Pub/Sub subscription too, and
/// that one has a default name, which doesn't appear in the file.
fn check_topics(subscriptions: &[&Subscription], addresses: &Addresses<'_>, report: &Report<'_>) {
    let mut seen = HashMap::new();
    for subscription in subscriptions {
        let readers = subscription.destinations().map(|(key, sink)| (key, &sink.reader));

        for (key, source) in [("source", &subscription.source)].into_iter().chain(readers) {
            let Some(topic) = topic_of(source) else { continue };
            let (key, address) = (subscription.key_path(key), addresses.resolve(topic));
            let entry = seen.entry(addresses.resolve(&source.endpoint));
            let (first_key, first_address) = entry.or_insert((key.clone(), address.clone()));

            if *first_address != address {
                let message = format!(
                    "{} {} can't read topic {}, because `{first_key}` needs it for another topic; name another `subscription` in one of them",
                    topic.broker().reader_noun,
                    source.endpoint.name,
                    topic.name
                );
                report.warn(&key, Problem::new(Code::Shared, message));
            }
        }
    }
}
