//! Reads `[redis]` and the keys of sources and destinations, and connects.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::keys::Tls;
use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError, Section,
    Settings, SinkConfig, SourceConfig,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::text_error;
use pumphouse_reader::parser::{one_of, string};
use pumphouse_reader::{Code, Parser, Problem, Secret, Table};

use crate::connection::Redis;
use crate::server::Server;
use crate::settings::{BODY_FIELD, ClientSettings, DEAD_LETTER_GROUP, Role, Start, Stream};
use crate::source::CAPABILITIES;
use crate::wire::is_reserved;

const MAX_NAME_BYTES: usize = 256;

/// Redis Streams as a [`Broker`].
#[derive(Debug, Clone, Copy, Default)]
pub struct RedisBroker;

impl Broker for RedisBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "Redis",
            source_keys: &["stream", "group", "start"],
            sink_keys: &["stream"],
            reader_noun: "group",
            reports_depth: true,
            max_silence: Duration::ZERO,
            ..BrokerInfo::new("redis")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        let url = table.required("url", Secret::parser(table.directory()));
        let tls = Tls::read(&table.table("tls"));
        let Some(url) = url else { return Section::default() };
        Section::with_secret_url(&url, Settings::new(ClientSettings { url: url.clone(), tls }))
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let stream = table.required("stream", name("stream name"));
        let group = table.required("group", name("consumer group"));
        let starts = one_of([("earliest", Start::Earliest), ("latest", Start::Latest)]);
        let start = table.required("start", starts);
        let body_field = read_body_field(table);

        if group.as_deref() == Some(DEAD_LETTER_GROUP) {
            let message = "this group is reserved for dead letters; use another name";
            table.error("group", Problem::wrong_value(message));
        }

        let role = Role::Source { group: group.clone()?, start: start? };
        let endpoint = to_endpoint(connection, Stream { name: stream?, body_field, role });
        Some(SourceConfig { group, ..SourceConfig::new(endpoint, CAPABILITIES) })
    }

    /// Reads a destination for dead letters.
    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let name = table.required("stream", name("stream name"))?;
        let stream = Stream { name, body_field: BODY_FIELD.to_owned(), role: Role::DeadLetters };
        let endpoint = to_endpoint(connection, stream);
        let reader = SourceConfig::new(endpoint.clone(), CAPABILITIES);
        Some(SinkConfig { endpoint, reader, has_custom_reader: false })
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        let stream = table.required("stream", name("stream name"));
        let body_field = read_body_field(table);
        Some(to_endpoint(connection, Stream { name: stream?, body_field, role: Role::Publishing }))
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let server = Server::new(config.settings()?, context.clock.clone());
            server.client.check_settings().await.map_err(OpenError::fatal)?;
            Ok(Arc::new(Redis { server: Arc::new(server) }) as Arc<dyn Connection>)
        })
    }
}

/// Parses the name of a stream, group or field. Redis accepts any bytes, but we are stricter,
/// because names also appear in logs and commands.
fn name(kind: &'static str) -> Parser<String> {
    string(kind, move |name| {
        if name.is_empty() || name.len() > MAX_NAME_BYTES || name.contains(char::is_control) {
            return Err(text_error!(
                "invalid {kind} {name:?}; use 1 to {MAX_NAME_BYTES} bytes, without control characters"
            ));
        }
        Ok(name.to_owned())
    })
}

fn read_body_field(table: &Table<'_>) -> String {
    let field = table.optional("body_field", name("field name"));
    if let Some(field) = field.as_deref().filter(|field| is_reserved(field)) {
        let message = format!("the host uses the field `{field}` itself; choose another");
        table.error("body_field", Problem::new(Code::WrongValue, message));
    }
    field.unwrap_or_else(|| BODY_FIELD.to_owned())
}

fn to_endpoint(connection: &Arc<ConnectionConfig>, stream: Stream) -> Endpoint {
    let endpoint = Endpoint::new(connection, &stream.name);
    Endpoint { settings: Settings::new(stream), ..endpoint }
}
