//! Plugs the example broker `tiny` into the host. It reads `source.tiny.queue` and
//! `dead_letter.tiny.queue` from a configuration, and opens those queues.

use std::future::ready;
use std::sync::Arc;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError,
    OpenSource, SourceConfig,
};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::{BoxFuture, Sink};
use pumphouse_reader::Table;
use pumphouse_reader::parser::string;

use crate::queue::{CAPABILITIES, Queue, Server};

pub(crate) struct TinyBroker {
    pub(crate) server: Server,
}

impl Broker for TinyBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo { reports_first_delivery: true, ..BrokerInfo::new("tiny") }
    }

    fn read_source(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let queue = keys.required("queue", string("queue name", |name| Ok(name.to_owned())))?;
        Some(SourceConfig::new(Endpoint::new(connection, &queue), CAPABILITIES))
    }

    fn connect<'a>(
        &'a self,
        _config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        let connection =
            TinyConnection { server: self.server.clone(), clock: context.clock.clone() };
        Box::pin(ready(Ok(Arc::new(connection) as Arc<dyn Connection>)))
    }
}

struct TinyConnection {
    server: Server,
    clock: Arc<dyn Clock>,
}

impl Connection for TinyConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        let queue = Queue::open(&self.server, &source.endpoint.name, self.clock.clone());
        Box::pin(ready(Ok(OpenSource::new(queue))))
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        let queue = Queue::open(&self.server, &sink.name, self.clock.clone());
        Box::pin(ready(Ok(queue as Arc<dyn Sink>)))
    }
}
