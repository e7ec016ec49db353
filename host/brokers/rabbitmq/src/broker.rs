//! Reads `[rabbitmq]` and the keys of sources and destinations, and connects.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pumphouse_broker_common::keys::{
    Tls, addresses, require_both_or_neither, require_with, warn_about_missing_tls,
};
use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, NativeKeys,
    NativePolicy, OpenError, Section, Settings, SinkConfig, SourceConfig, SubscriptionView,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::parser::{as_strings, boolean, integer, one_of, string};
use pumphouse_reader::{Code, Parser, Problem, Report, Secret, Setting, Table};

use crate::client::Client;
use crate::connection::Rabbitmq;
use crate::rules;
use crate::settings::{ClientSettings, Kind, NO_LIMIT, Native, Route, SinkSpec, SourceSpec};
use crate::source::capabilities;

const MAX_NAME_BYTES: usize = 255;
const MAX_LIMIT: i64 = 1_000_000;

/// RabbitMQ as a [`Broker`]. Its fields are settings that the configuration file has no keys for.
#[derive(Debug, Clone)]
pub struct RabbitmqBroker {
    /// The host replaces a connection on which the server has been silent for this long.
    pub max_silence: Duration,
    /// How often a source looks for a changed policy.
    pub check_interval: Duration,
}

impl Default for RabbitmqBroker {
    fn default() -> Self {
        Self { max_silence: Duration::from_secs(20), check_interval: Duration::from_secs(10) }
    }
}

impl Broker for RabbitmqBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "RabbitMQ",
            native_keys: Some(NativeKeys {
                limit: "delivery_limit",
                dead_letter: "queue",
                others: &[],
            }),
            ordering_advice: "use another broker",
            counting_advice: "a classic queue doesn't count deliveries; set `source.rabbitmq.republish = true`, or use a quorum queue",
            rejection_route: Some("a dead-letter exchange"),
            reports_depth: true,
            ..BrokerInfo::new("rabbitmq")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        require_both_or_neither(table, "username", "password");
        require_with(table, "management_port", "username");
        let addresses = table.required("addresses", addresses(5672)).unwrap_or_default();
        let virtual_host = table.optional("virtual_host", name("virtual host"));
        let username = table.optional("username", Setting::parser(table.directory()));
        let password = table.optional("password", Secret::parser(table.directory()));
        let management_port = table.optional("management_port", integer(1..=65_535));
        let settings = ClientSettings {
            addresses,
            virtual_host: virtual_host.unwrap_or_else(|| "/".to_owned()),
            user: username.zip(password),
            tls: Tls::read(&table.table("tls")),
            management_port: management_port.and_then(|port| port.try_into().ok()),
            max_silence: self.max_silence,
            check_interval: self.check_interval,
        };
        if settings.user.is_some() && settings.tls.is_none() {
            warn_about_missing_tls(table, "addresses", &settings.addresses);
        }

        Section {
            // Each virtual host has its own queues.
            identity: vec![Some(settings.virtual_host.clone())],
            servers: settings.addresses.clone(),
            settings: Settings::new(settings),
            is_volatile: false,
        }
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        require_both_or_neither(table, "exchange", "routing_keys");
        let queue = table.required("queue", name("queue name"));
        let kinds = one_of([("quorum", Kind::Quorum), ("classic", Kind::Classic)]);
        let kind = table.optional("kind", kinds).unwrap_or_default();
        let republish = table.optional("republish", boolean()).unwrap_or(false);
        let exchange = table.optional("exchange", name("exchange name")).unwrap_or_default();
        let routing_keys = table.optional("routing_keys", routing_keys()).unwrap_or_default();

        let route = |routing_key| Route { exchange: exchange.clone(), routing_key };
        let bindings = routing_keys.into_iter().map(route).collect();
        let spec = SourceSpec { kind, bindings, republish, ..SourceSpec::new(queue?, connection) };
        // A quorum queue that the host creates moves rejected and expired messages to the queue
        // `NAME.dropped`. Report that queue in `failed_messages` even without
        // `provision = "create"`, because an earlier start of the host may have created it.
        let dropped = SinkSpec::to_queue(&spec.dropped_queue()).into_endpoint(connection);
        let failed_messages = if kind == Kind::Quorum { vec![dropped] } else { Vec::new() };
        Some(SourceConfig { failed_messages, ..to_source(connection, spec) })
    }

    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let queue = table.required("queue", name("queue name"));
        let route = read_route(table);
        Some(to_sink(connection, queue?, route))
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        let (queue, route) = (table.optional("queue", name("queue name")), read_route(table));
        if table.exists() && !table.has("queue") && !table.has("exchange") {
            table.error("queue", Problem::new(Code::Missing, "`queue` or `exchange` is missing"));
        }

        let spec = match queue {
            Some(name) => SinkSpec::Queue { name, route, reader: None, as_source: OnceLock::new() },
            None => SinkSpec::Exchange(route?),
        };
        Some(spec.into_endpoint(connection))
    }

    /// Reads a subscription's table `native`, which describes the queue's own delivery limit.
    fn read_native(&self, table: &Table<'_>, source: Option<&mut SourceConfig>) {
        let limit = table.optional("delivery_limit", integer(NO_LIMIT..=MAX_LIMIT));
        let dead_letter = table.table("dead_letter").optional("queue", name("queue name"));
        let (Some(source), Some(limit)) = (source, limit) else { return };
        let Some(spec) = source.endpoint.settings.get::<SourceSpec>() else { return };

        if spec.kind == Kind::Classic {
            let message = "a classic queue has no delivery limit; use `max_deliveries`";
            table.table_error(Problem::new(Code::Unsupported, message));
        }

        if limit == NO_LIMIT && dead_letter.is_some() {
            let message = "a queue without a delivery limit moves nothing; remove `dead_letter`";
            table.error("delivery_limit", Problem::wrong_value(message));
        }

        let connection = &source.endpoint.connection;
        let sink = dead_letter.clone().map(|queue| Box::new(to_sink(connection, queue, None)));
        let native = Some(Native { limit, dead_letter });
        source.endpoint.settings = Settings::new(SourceSpec { native, ..spec.clone() });
        // RabbitMQ's limit counts only redeliveries, but `NativePolicy` counts all deliveries.
        let deliveries = u32::try_from(limit).ok().map(|limit| limit + 1);
        source.native = deliveries.map(|limit| NativePolicy { limit, dead_letter: sink });
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        rules::review(subscriptions, report);
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let settings = config.settings::<ClientSettings>()?.clone();
            let client =
                Client::new(settings, context.clock.clone(), context.message_memory.clone());
            client.read_credentials().await.map_err(OpenError::fatal)?;
            Ok(Arc::new(Rabbitmq::new(client)) as Arc<dyn Connection>)
        })
    }
}

fn read_route(table: &Table<'_>) -> Option<Route> {
    require_with(table, "routing_key", "exchange");
    let exchange = table.optional("exchange", name("exchange name"));
    let routing_key = table.optional("routing_key", name("routing key")).unwrap_or_default();
    Some(Route { exchange: exchange?, routing_key })
}

fn name(what: &'static str) -> Parser<String> {
    string(what, move |text| check_name(text, what).map(|()| text.to_owned()))
}

fn routing_keys() -> Parser<Vec<String>> {
    Parser::new("list of routing keys", |value| {
        let keys = as_strings(value)?;
        keys.iter()
            .try_for_each(|key| check_name(key, "routing key"))
            .map_err(Problem::wrong_value)?;
        Ok(keys)
    })
}

fn check_name(name: &str, what: &str) -> Result<(), TextError> {
    if name.len() > MAX_NAME_BYTES || name.contains(char::is_control) {
        return Err(text_error!(
            "invalid {what} {name:?}; use at most {MAX_NAME_BYTES} bytes, without control characters"
        ));
    }
    Ok(())
}

fn to_source(connection: &Arc<ConnectionConfig>, spec: SourceSpec) -> SourceConfig {
    // A redrive sends a dead letter back to its source. It publishes straight to the queue, because
    // the source's exchange could send copies to other queues too.
    let queue = SinkSpec::to_queue(&spec.queue).into_endpoint(connection);
    let mut source = SourceConfig::new(queue, capabilities(&spec, None));
    source.endpoint.settings = Settings::new(spec);
    source
}

fn to_sink(connection: &Arc<ConnectionConfig>, queue: String, route: Option<Route>) -> SinkConfig {
    let reader = SourceSpec::new(queue.clone(), connection);
    let spec = SinkSpec::Queue {
        name: queue,
        route,
        reader: Some(Box::new(reader.clone())),
        as_source: OnceLock::new(),
    };
    SinkConfig {
        endpoint: spec.into_endpoint(connection),
        reader: to_source(connection, reader),
        has_custom_reader: false,
    }
}
