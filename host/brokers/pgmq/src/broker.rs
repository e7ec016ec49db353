//! Reads `[pgmq]` and the keys of sources and destinations, and connects.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError, Section,
    Settings, SinkConfig, SourceConfig, Timeouts,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::{TextError, with_causes};
use pumphouse_reader::parser::{boolean, string};
use pumphouse_reader::{Secret, Table};

use crate::connection::HoldsDeadLetters;
use crate::queue::check_name;
use crate::{Order, Pgmq};

/// Queues in PostgreSQL as a [`Broker`].
#[derive(Debug, Clone, Copy, Default)]
pub struct PgmqBroker;

impl Broker for PgmqBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "PostgreSQL",
            ordering_advice: "remove `source.pgmq.ordered = false`",
            reports_depth: true,
            max_silence: Duration::ZERO,
            ..BrokerInfo::new("pgmq")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        let Some(url) = table.required("url", Secret::parser(table.directory())) else {
            return Section::default();
        };
        Section::with_secret_url(&url, Settings::new(url.clone()))
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let queue = read_queue(table, connection);
        let order = match table.optional("ordered", boolean()) {
            Some(true) => Order::ByKey,
            Some(false) => Order::Unordered,
            None => Order::ByKeyOnceSeen,
        };
        Some(to_source(queue?, order))
    }

    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let mut endpoint = read_queue(table, connection)?;
        endpoint.settings = Settings::new(HoldsDeadLetters);
        // Read dead letters without order. An ordered reader would get only the first dead letter
        // of each key, so an operator couldn't redrive or discard a later one and keep the first.
        let reader = to_source(endpoint.clone(), Order::Unordered);
        Some(SinkConfig { endpoint, reader, has_custom_reader: false })
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        read_queue(table, connection)
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let url = config.settings::<Secret>()?.clone();
            let read_url = move || url.resolve().map_err(|it| TextError::new(with_causes(&it)));
            let pgmq = Pgmq::new(Arc::new(read_url), context.clock.clone(), Timeouts::default());

            let checked = pgmq.check_url().await;
            checked.map_err(|error| OpenError::fatal(format!("pgmq.url: {error}")))?;
            Ok(Arc::new(pgmq) as Arc<dyn Connection>)
        })
    }
}

fn read_queue(table: &Table<'_>, connection: &Arc<ConnectionConfig>) -> Option<Endpoint> {
    let parser = string("queue name", |name| check_name(name).map(|()| name.to_owned()));
    Some(Endpoint::new(connection, &table.required("queue", parser)?))
}

fn to_source(queue: Endpoint, order: Order) -> SourceConfig {
    let mut source = SourceConfig::new(queue, order.capabilities());
    source.endpoint.settings = Settings::new(order);
    source
}
