//! Wraps a real broker, so that a case can simulate failures. The wrapper can break sinks, and the
//! readers with which redrive jobs receive dead letters.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError,
    OpenSource, Provision, ProvisionError, Section, SinkConfig, SourceConfig, SubscriptionView,
};
use pumphouse_contract::ports::{BoxFuture, Sink};
use pumphouse_reader::{Report, Table};

use crate::stalls::Stalls;
use crate::wrappers::{FaultySink, RecordingSource, SinkFaults, SourceFaults};

/// The failures to simulate in one host.
#[derive(Default)]
pub(crate) struct Faults {
    /// The failures of the sources with which redrive jobs read dead letters.
    pub(crate) readers: Arc<SourceFaults>,
    sinks: Mutex<HashMap<String, Arc<SinkFaults>>>,
}

impl Faults {
    /// Returns the failures that apply to all sinks that publish to this queue.
    pub(crate) fn sink(&self, queue: &str) -> Arc<SinkFaults> {
        self.sinks.lock().entry(queue.to_owned()).or_default().clone()
    }
}

pub(crate) struct FaultyBroker {
    pub(crate) inner: Arc<dyn Broker>,
    pub(crate) faults: Arc<Faults>,
    pub(crate) stalls: Arc<Stalls>,
}

impl Broker for FaultyBroker {
    fn info(&self) -> BrokerInfo {
        self.inner.info()
    }

    fn read_section(&self, section: &Table<'_>) -> Section {
        self.inner.read_section(section)
    }

    fn read_source(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        self.inner.read_source(keys, connection)
    }

    fn read_sink(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        self.inner.read_sink(keys, connection, source)
    }

    fn read_publish_grant(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        self.inner.read_publish_grant(keys, connection)
    }

    fn read_native(&self, native: &Table<'_>, source: Option<&mut SourceConfig>) {
        self.inner.read_native(native, source);
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        self.inner.review(subscriptions, report);
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let inner = self.inner.connect(config, context).await?;
            let (faults, stalls) = (self.faults.clone(), self.stalls.clone());
            Ok(Arc::new(FaultyConnection { inner, faults, stalls }) as Arc<dyn Connection>)
        })
    }
}

struct FaultyConnection {
    inner: Arc<dyn Connection>,
    faults: Arc<Faults>,
    stalls: Arc<Stalls>,
}

impl Connection for FaultyConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        self.inner.open_source(source)
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            // Never create the destination. Some cases need it to be missing, and the embedded
            // broker would create it by default.
            let mut sink = sink.clone();
            if sink.provision == Provision::Create {
                sink.provision = Provision::Assume;
            }

            let inner = self.inner.open_sink(&sink).await?;
            let (faults, stalls) = (self.faults.sink(&sink.name), self.stalls.clone());
            Ok(Arc::new(FaultySink { inner, faults, stalls }) as Arc<dyn Sink>)
        })
    }

    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let OpenSource { source, info } = self.inner.open_reader(reader).await?;
            Ok(OpenSource {
                source: RecordingSource::new(
                    source,
                    self.faults.readers.clone(),
                    self.stalls.clone(),
                ),
                info,
            })
        })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        self.inner.other_reader(source)
    }

    fn moves_messages<'a>(
        &'a self,
        source: &'a SourceConfig,
        destination: &'a Endpoint,
    ) -> BoxFuture<'a, bool> {
        self.inner.moves_messages(source, destination)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}
