//! Checks the topics and consumer groups that several subscriptions use on RocketMQ.

use std::collections::{BTreeMap, HashMap, HashSet};

use pumphouse_broker_common::{ConnectionConfig, Endpoint, Settings, SubscriptionView};
use pumphouse_reader::{Code, Problem, Report};

use crate::config::namespace;
use crate::settings::{RETRY_PREFIX, full_name, split_tags};
use crate::{Kind, SinkSpec, SourceSpec};

/// A topic and the group that reads it: a source, or the reader of a destination.
struct Consumer<'a> {
    /// The path of its table in the file.
    key: String,
    connection: &'a ConnectionConfig,
    topic: &'a str,
    group: &'a str,
    kind: Kind,
    tags: &'a str,
    is_source: bool,
}

impl<'a> Consumer<'a> {
    /// `None` if the endpoint isn't on RocketMQ.
    fn new(path: &str, key: &str, endpoint: &'a Endpoint) -> Option<Self> {
        let spec: &SourceSpec = endpoint.settings.get()?;
        Some(Self {
            key: format!("{path}.{key}.rocketmq"),
            connection: &endpoint.connection,
            topic: &spec.topic,
            group: &spec.group,
            kind: spec.kind,
            tags: spec.tags.as_deref().unwrap_or("*"),
            is_source: key == "source",
        })
    }

    fn full_topic(&self) -> String {
        full_name(namespace(self.connection), self.topic)
    }

    fn full_group(&self) -> String {
        full_name(namespace(self.connection), self.group)
    }

    /// The topic in which the broker keeps its retries. `None` for a FIFO source, whose retries
    /// stay in their queue.
    fn retry_topic(&self) -> Option<String> {
        let topic = self.full_topic();
        if topic.starts_with(RETRY_PREFIX) {
            Some(topic)
        } else if self.is_source && self.kind == Kind::Fifo {
            None
        } else {
            Some(format!("{RETRY_PREFIX}{}_{topic}", self.full_group()))
        }
    }
}

pub(crate) fn check(subscriptions: &[SubscriptionView<'_>], report: &Report<'_>) {
    for consumers in consumers_by_cluster(subscriptions) {
        check_kinds(&consumers, report);
        check_tags(&consumers, report);
        check_retry_topics(&consumers, report);
    }
    check_kinds_of_grants(subscriptions, report);
}

/// Earlier consumers of a group may have left messages in its `%RETRY%` and `%DLQ%` topics. This
/// tells each source which of those two topics the configuration doesn't use. The source later
/// warns if they have messages.
pub(crate) fn find_unread_topics(subscriptions: &mut [SubscriptionView<'_>]) {
    let mut used: HashMap<String, HashSet<Vec<String>>> = HashMap::new();
    for consumer in consumers_by_cluster(subscriptions).iter().flatten() {
        let name_servers = consumer.connection.section.servers.clone();
        used.entry(consumer.full_topic()).or_default().insert(name_servers);
    }
    let is_used = |topic: &Endpoint| {
        let mut name_servers = used.get(&topic.resource.name).into_iter().flatten().flatten();
        name_servers.any(|server| topic.connection.section.servers.contains(server))
    };

    for SubscriptionView { source, .. } in subscriptions {
        let Some(spec) = source.endpoint.settings.get::<SourceSpec>() else { continue };
        let unread = source.failed_messages.iter().filter(|topic| !is_used(topic));
        let unread_topics = unread.map(|topic| topic.name.clone()).collect();
        source.endpoint.settings = Settings::new(SourceSpec { unread_topics, ..spec.clone() });
    }
}

/// Groups the consumers by cluster. Connections that have a name server in common lead to the same
/// cluster.
fn consumers_by_cluster<'a>(subscriptions: &'a [SubscriptionView<'_>]) -> Vec<Vec<Consumer<'a>>> {
    let mut clusters: Vec<Vec<Consumer<'_>>> = Vec::new();
    for SubscriptionView { path, source, sinks, .. } in subscriptions {
        let source = Consumer::new(path, "source", &source.endpoint);
        let readers =
            sinks.iter().map(|(key, sink)| Consumer::new(path, key, &sink.reader.endpoint));

        for consumer in source.into_iter().chain(readers.flatten()) {
            let is_neighbour =
                |other: &Consumer<'_>| other.connection.has_same_broker(consumer.connection);
            match clusters.iter_mut().find(|cluster| cluster.iter().any(is_neighbour)) {
                Some(cluster) => cluster.push(consumer),
                None => clusters.push(vec![consumer]),
            }
        }
    }
    clusters
}

/// A topic must have the same kind everywhere.
fn check_kinds(consumers: &[Consumer<'_>], report: &Report<'_>) {
    let mut seen = HashMap::new();
    for consumer @ Consumer { key, topic, .. } in consumers {
        let first = *seen.entry(consumer.full_topic()).or_insert(consumer);
        if first.kind != consumer.kind {
            let message = format!(
                "topic {topic} has a different `kind` at `{}`; use the same in both",
                first.key
            );
            report.error(&format!("{key}.kind"), Problem::new(Code::Contradiction, message));
        }
    }
}

/// A handler must publish to a topic with the kind that its readers and other handlers expect.
fn check_kinds_of_grants(subscriptions: &[SubscriptionView<'_>], report: &Report<'_>) {
    let kind_of = |topic: &Endpoint| topic.settings.get::<SinkSpec>().map(|spec| spec.kind);
    let grants: BTreeMap<_, _> =
        subscriptions.iter().flat_map(|it| it.publishes_to.iter().cloned()).collect();
    let read = subscriptions
        .iter()
        .filter_map(|it| Some((format!("{}.source", it.path), it.source.publisher.as_ref()?)));
    let mut seen: Vec<_> = read.collect();

    for (key, topic) in grants.into_iter().filter(|(_, topic)| kind_of(topic).is_some()) {
        let first = seen.iter().find(|(_, other)| {
            other.resource == topic.resource && other.connection.has_same_broker(&topic.connection)
        });
        match first {
            Some((first_key, first)) if kind_of(first) != kind_of(topic) => {
                let message = format!(
                    "topic {} has a different `kind` at `{first_key}.rocketmq`; use the same in both",
                    topic.name
                );
                let problem = Problem::new(Code::Contradiction, message);
                report.error(&format!("{key}.rocketmq.kind"), problem);
            }
            Some(_) => {}
            None => seen.push((key, topic)),
        }
    }
}

/// Refuses consumers that share a topic and a group, but not their tags. A group has one position
/// in a topic, and each member moves it past the messages whose tags it doesn't read. So the other
/// members would never get those messages.
fn check_tags(consumers: &[Consumer<'_>], report: &Report<'_>) {
    let mut seen = HashMap::new();
    for consumer @ Consumer { key, topic, group, .. } in consumers {
        let first = *seen.entry((consumer.full_topic(), consumer.full_group())).or_insert(consumer);
        if split_tags(first.tags) != split_tags(consumer.tags) {
            let message = format!(
                "group {group} reads topic {topic} with other tags at `{}`, so each would skip the other's messages; give each subscription its own group",
                first.key
            );
            report.error(key, Problem::new(Code::Shared, message));
        }
    }
}

/// Refuses consumers that would share a retry topic. The broker names that topic by joining the
/// group and the topic with `_`, so group `a_b` on topic `c` gets the same name as group `a` on
/// topic `b_c`.
fn check_retry_topics(consumers: &[Consumer<'_>], report: &Report<'_>) {
    let mut seen = HashMap::new();
    for consumer @ Consumer { key, topic, group, .. } in consumers {
        let Some(retry_topic) = consumer.retry_topic() else { continue };
        let first = *seen.entry(retry_topic.clone()).or_insert(consumer);
        if first.full_topic() != consumer.full_topic() || first.group != *group {
            let message = format!(
                "group {group} on topic {topic} and group {} on topic {} (`{}`) would get each other's retries, because the broker keeps both in {retry_topic}; use another group",
                first.group, first.topic, first.key
            );
            report.error(key, Problem::new(Code::Shared, message));
        }
    }
}
