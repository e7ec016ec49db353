//! Reads `[kafka]` and the keys of sources and destinations, and connects.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::keys::{Tls, addresses, warn_about_missing_tls};
use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError, Section,
    Settings, SinkConfig, SourceConfig,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::text_error;
use pumphouse_reader::parser::{duration, is_name, one_of, string};
use pumphouse_reader::{Code, Parser, Problem, Secret, Setting, Table};

use crate::client::Client;
use crate::connection::Kafka;
use crate::settings::{
    ClientSettings, DEAD_LETTER_GROUP_SUFFIX, GroupProtocol, Role, Sasl, SourceSpec, Start,
    TopicSpec,
};
use crate::{dead_letters, source};

const MAX_NAME_LEN: usize = 249;
/// The default of Kafka's servers and clients.
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
const OAUTHBEARER: &str = "OAUTHBEARER";

/// Apache Kafka as a [`Broker`].
#[derive(Debug, Clone, Copy)]
pub struct KafkaBroker;

impl Broker for KafkaBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "Kafka",
            source_keys: &["topic", "group", "start"],
            sink_keys: &["topic"],
            reader_noun: "group",
            reports_depth: true,
            reports_retention: true,
            keeps_removed_messages: true,
            max_silence: Duration::ZERO,
            // Silences the crate `rdkafka`. It logs an error when a failed client is dropped,
            // although we have already reported that failure.
            log_filter: "rdkafka=off",
            ..BrokerInfo::new("kafka")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        let protocols =
            one_of([("consumer", GroupProtocol::Consumer), ("classic", GroupProtocol::Classic)]);
        let timeouts = duration(Duration::from_secs(6)..=Duration::from_mins(5));
        let settings = ClientSettings {
            bootstrap_servers: table
                .required("bootstrap_servers", addresses(9092))
                .unwrap_or_default(),
            tls: Tls::read(&table.table("tls")),
            sasl: read_sasl(&table.table("sasl")),
            group_protocol: table.optional("group_protocol", protocols),
            session_timeout: table.optional("session_timeout", timeouts).unwrap_or(SESSION_TIMEOUT),
        };

        if settings.sasl.is_some() && settings.tls.is_none() {
            warn_about_missing_tls(table, "bootstrap_servers", &settings.bootstrap_servers);
        }

        let servers = settings.bootstrap_servers.clone();
        Section { servers, settings: Settings::new(settings), ..Section::default() }
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let topic = table.required("topic", topic_name());
        let group = table.required("group", group_name());
        let start = table
            .required("start", one_of([("earliest", Start::Earliest), ("latest", Start::Latest)]));

        let spec = SourceSpec { topic: topic?, group: group?, start: start? };
        let (topic, group) = (spec.topic.clone(), Some(spec.group.clone()));
        let endpoint = to_endpoint(connection, topic, Role::Source(spec));
        Some(SourceConfig { group, ..SourceConfig::new(endpoint, source::CAPABILITIES) })
    }

    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let endpoint =
            to_endpoint(connection, table.required("topic", topic_name())?, Role::DeadLetters);
        let reader = SourceConfig::new(endpoint.clone(), dead_letters::CAPABILITIES);
        Some(SinkConfig { endpoint, reader, has_custom_reader: false })
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        Some(to_endpoint(connection, table.required("topic", topic_name())?, Role::Events))
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let settings = config.settings::<ClientSettings>()?.clone();
            let client = Arc::new(Client::new(
                settings,
                context.clock.clone(),
                context.message_memory.clone(),
            ));

            // Creating a first client reads the secrets and the certificates, so a mistake in them
            // shows now. It doesn't wait for a server.
            let created = client.run(|client| client.inspector().map(drop)).await;
            created.map_err(|error| OpenError::fatal(error.text))?;
            Ok(Arc::new(Kafka { client, memberships: Arc::default() }) as Arc<dyn Connection>)
        })
    }
}

fn read_sasl(table: &Table<'_>) -> Option<Sasl> {
    let mechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", OAUTHBEARER];
    let mechanism = table.required("mechanism", one_of(mechanisms.map(|name| (name, name))));
    let username = table.optional("username", Setting::parser(table.directory()));
    let password = table.optional("password", Secret::parser(table.directory()));
    let token = table.optional("token", Secret::parser(table.directory()));

    let mechanism = mechanism?;
    let needs_token = mechanism == OAUTHBEARER;
    for (key, is_needed) in
        [("username", !needs_token), ("password", !needs_token), ("token", needs_token)]
    {
        if is_needed && !table.has(key) {
            table.error(
                key,
                Problem::new(Code::Missing, format!("`{key}` is missing: {mechanism} needs it")),
            );
        } else if !is_needed && table.has(key) {
            table.error(
                key,
                Problem::new(
                    Code::Contradiction,
                    format!("{mechanism} uses no `{key}`; remove it"),
                ),
            );
        }
    }

    if needs_token {
        return token.map(Sasl::Token);
    }
    Some(Sasl::Password { mechanism, username: username?, password: password? })
}

fn topic_name() -> Parser<String> {
    string("topic name", |name| {
        if !is_name(name, "._-", MAX_NAME_LEN) || matches!(name, "." | "..") {
            return Err(text_error!(
                "invalid topic {name:?}; use letters, digits, `.`, `_` and `-`, at most {MAX_NAME_LEN}"
            ));
        }
        Ok(name.to_owned())
    })
}

fn group_name() -> Parser<String> {
    string("consumer group", |name| {
        if name.len() > MAX_NAME_LEN || name.contains(char::is_control) {
            return Err(text_error!(
                "invalid group {name:?}; use at most {MAX_NAME_LEN} bytes, without control characters"
            ));
        }
        if name.ends_with(DEAD_LETTER_GROUP_SUFFIX) {
            return Err(text_error!(
                "groups that end in {DEAD_LETTER_GROUP_SUFFIX} are reserved for dead letters; use another name"
            ));
        }
        Ok(name.to_owned())
    })
}

fn to_endpoint(connection: &Arc<ConnectionConfig>, topic: String, role: Role) -> Endpoint {
    let endpoint = Endpoint::new(connection, &topic);
    Endpoint { settings: Settings::new(TopicSpec { topic, role }), ..endpoint }
}
