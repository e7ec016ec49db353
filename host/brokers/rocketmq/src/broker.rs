//! Reads `[rocketmq]` and the keys of sources and destinations, and connects.

use std::sync::Arc;

use pumphouse_broker_common::keys::{addresses, require_both_or_neither};
use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError, Section,
    Settings, SinkConfig, SourceConfig, SubscriptionView,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::parser::{is_name, one_of, string};
use pumphouse_reader::{Code, Problem, Report, Secret, Setting, Table};

use crate::config::{namespace, to_source, to_topic};
use crate::settings::{DEAD_LETTER_GROUP, DLQ_PREFIX, RETRY_PREFIX, full_name, split_group_topic};
use crate::{
    AccessKeys, Kind, Rocketmq, RocketmqSection, RocketmqSettings, SinkSpec, SourceSpec, Start,
    Tls, rules,
};

const MAX_TOPIC_LEN: usize = 127;
const MAX_GROUP_LEN: usize = 120;
const RESERVED_TOPICS: [&str; 7] = [
    "TBW102",
    "SCHEDULE_TOPIC_XXXX",
    "BenchmarkTest",
    "SELF_TEST_TOPIC",
    "OFFSET_MOVED_EVENT",
    "TRANS_CHECK_MAX_TIME_TOPIC",
    "CHECKPOINT_TOPIC",
];

/// Apache RocketMQ as a [`Broker`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct RocketmqBroker;

impl Broker for RocketmqBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "RocketMQ",
            source_keys: &["topic", "group"],
            sink_keys: &["topic"],
            reader_noun: "group",
            ordering_advice: "set `source.rocketmq.kind = \"fifo\"`",
            // The group's lag isn't the number of waiting messages. Receiving from a normal topic
            // advances the group's offset, so the lag omits deferred messages.
            reports_depth: false,
            reports_retention: true,
            // Silence the client library. It logs two errors for every failed request, which makes
            // about a dozen per second while a broker is unavailable. Use
            // `RUST_LOG=info,rocketmq=info` to see them.
            log_filter: "rocketmq=off",
            ..BrokerInfo::new("rocketmq")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        let name_servers = table.required("name_servers", addresses(9876)).unwrap_or_default();
        let namespace = string("namespace", |name| parse_name(name, "namespace", MAX_TOPIC_LEN));
        let settings = RocketmqSettings {
            namespace: table.optional("namespace", namespace),
            tls: Tls::read(&table.table("tls")),
            ..RocketmqSettings::new(name_servers)
        };

        Section {
            servers: settings.name_servers.clone(),
            settings: Settings::new(RocketmqSection {
                settings,
                access_keys: read_access_keys(table),
            }),
            ..Section::default()
        }
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let namespace = namespace(connection);
        let topic = read_topic(table, namespace);
        let group = table
            .required("group", string("consumer group", parse_group))
            .inspect(|group| check_length(table, "group", namespace, group, MAX_GROUP_LEN));
        let starts = one_of([("earliest", Start::Earliest), ("latest", Start::Latest)]);
        let spec = SourceSpec {
            kind: read_kind(table),
            tags: table
                .optional("tags", string("tags, two vertical bars between them", parse_tags)),
            start: table.optional("start", starts).unwrap_or_default(),
            ..SourceSpec::new(topic?, group?, connection.provision)
        };

        if let Some(owner) = spec.topic.strip_prefix(RETRY_PREFIX)
            && owner != spec.group
        {
            let message = format!(
                "only group {owner} knows which of its retries were handled; set `group = \"{owner}\"`"
            );
            table.error("group", Problem::new(Code::Contradiction, message));
        }
        Some(to_source(connection, spec))
    }

    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let topic = read_topic(table, namespace(connection))?;
        if topic.starts_with(RETRY_PREFIX) {
            let message =
                format!("the group would handle messages in {topic} again; use another topic");
            table.error("topic", Problem::wrong_value(message));
        }

        // A dead-letter topic has the kind of its source, normal or FIFO. The exception is a
        // `%DLQ%` topic, which the broker always creates as a normal one.
        let kind = match source.and_then(|source| source.endpoint.settings.get::<SourceSpec>()) {
            Some(source) if !topic.starts_with(DLQ_PREFIX) => source.kind,
            _ => Kind::Normal,
        };
        let provision = connection.provision;
        let reader = SourceSpec { kind, ..SourceSpec::new(&topic, DEAD_LETTER_GROUP, provision) };
        Some(SinkConfig {
            endpoint: to_topic(connection, SinkSpec { kind, ..SinkSpec::new(topic, provision) }),
            reader: to_source(connection, reader),
            has_custom_reader: false,
        })
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        let (topic, kind) = (read_topic(table, namespace(connection)), read_kind(table));
        let topic = topic?;
        if let Some((_, group)) = split_group_topic(&topic) {
            let message = format!(
                "{topic} has the retries or dead letters of group {group}; use another topic"
            );
            table.error("topic", Problem::wrong_value(message));
            return None;
        }
        Some(to_topic(connection, SinkSpec { kind, ..SinkSpec::new(topic, connection.provision) }))
    }

    fn read_native(&self, native: &Table<'_>, source: Option<&mut SourceConfig>) {
        if source.is_some() {
            let message = "`rocketmq` has no native dead-letter policy: the broker ignores a group's retry maximum for POP consumers; use `max_deliveries` and `dead_letter`";
            native.table_error(Problem::new(Code::Unsupported, message));
        }
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        rules::check(subscriptions, report);
        rules::find_unread_topics(subscriptions);
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let RocketmqSection { mut settings, access_keys } =
                config.settings::<RocketmqSection>()?.clone();
            if let Some(keys) = &access_keys {
                settings.access = Some(keys.read().await.map_err(OpenError::fatal)?);
            }

            let access = settings.access.clone();
            let client = Rocketmq::connect(settings, context.clock.clone()).await;
            let client = Arc::new(client.map_err(OpenError::fatal)?);

            if let Some((keys, access)) = access_keys.zip(access) {
                // The task has a weak reference, so it ends with the connection.
                tokio::spawn(keys.refresh(Arc::downgrade(&client), access));
            }
            Ok(client as Arc<dyn Connection>)
        })
    }
}

fn read_access_keys(table: &Table<'_>) -> Option<AccessKeys> {
    require_both_or_neither(table, "access_key", "secret_key");
    let key = table.optional("access_key", Setting::parser(table.directory()));
    let secret = table.optional("secret_key", Secret::parser(table.directory()));
    Some(AccessKeys { key: key?, secret: secret? })
}

fn read_kind(table: &Table<'_>) -> Kind {
    let kinds = one_of([("normal", Kind::Normal), ("fifo", Kind::Fifo)]);
    table.optional("kind", kinds).unwrap_or_default()
}

fn read_topic(table: &Table<'_>, namespace: Option<&str>) -> Option<String> {
    let topic = table.required("topic", string("topic name", parse_topic));
    topic.inspect(|topic| check_length(table, "topic", namespace, topic, MAX_TOPIC_LEN))
}

/// Reports a name that is too long. The broker counts the namespace as part of the name.
fn check_length(table: &Table<'_>, key: &str, namespace: Option<&str>, name: &str, max: usize) {
    let name = full_name(namespace, name);
    if name.len() > max {
        let message = format!("`{name}` has {} characters; the broker allows {max}", name.len());
        table.error(key, Problem::wrong_value(message));
    }
}

fn parse_topic(name: &str) -> Result<String, TextError> {
    if let Some((_, group)) = split_group_topic(name) {
        return parse_group(group).map(|_| name.to_owned());
    }
    if RESERVED_TOPICS.contains(&name) || name.to_ascii_lowercase().starts_with("rmq_sys_") {
        return Err(text_error!("{name:?} is reserved by the broker"));
    }
    parse_name(name, "topic", MAX_TOPIC_LEN)
}

fn parse_group(name: &str) -> Result<String, TextError> {
    parse_name(name, "consumer group", MAX_GROUP_LEN)
}

fn parse_name(name: &str, kind: &str, max_len: usize) -> Result<String, TextError> {
    if name.contains('%') {
        Err(text_error!(
            "invalid {kind} {name:?}; set the namespace with `rocketmq.namespace` instead"
        ))
    } else if is_name(name, "-_", max_len) {
        Ok(name.to_owned())
    } else {
        Err(text_error!(
            "invalid {kind} {name:?}; use letters, digits, `-` and `_`, at most {max_len}"
        ))
    }
}

/// Normalizes tags to `a || b`.
fn parse_tags(text: &str) -> Result<String, TextError> {
    let tags: Vec<&str> = text.split("||").map(str::trim).collect();
    if tags.contains(&"*") {
        return Err("`*` means every tag; remove `tags`".into());
    }
    let is_invalid = |c: char| c.is_whitespace() || c.is_control() || c == '|';
    if tags.iter().any(|tag| tag.is_empty() || tag.contains(is_invalid)) {
        return Err(text_error!("invalid tags {text:?}; separate them with `||`"));
    }
    Ok(tags.join(" || "))
}
