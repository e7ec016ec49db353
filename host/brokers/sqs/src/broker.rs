//! SQS as a broker of a host.

use std::sync::Arc;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, NativeKeys,
    OpenError, OpenSource, Provision, ProvisionError, Section, SinkConfig, SourceConfig,
    SourceInfo, SubscriptionView, Timeouts,
};
use pumphouse_contract::ports::{BoxFuture, Sink};
use pumphouse_reader::{Report, Table};

use crate::{SinkSpec, SourceSpec, Sqs, SqsSettings, StaticCredentials, config};

/// SQS as a [`Broker`], with the settings that the configuration has no keys for.
#[derive(Debug, Clone, Default)]
pub struct SqsBroker {
    /// The credentials of connections without a `profile`. By default, the SDK finds them.
    pub credentials: Option<StaticCredentials>,
    /// How long calls may take.
    pub timeouts: Timeouts,
}

impl Broker for SqsBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "SQS",
            native_keys: Some(NativeKeys {
                limit: "max_receive_count",
                dead_letter: "queue",
                others: &[],
            }),
            ordering_advice: "use a FIFO queue, whose name ends in `.fifo`",
            reports_first_delivery: true,
            reports_depth: true,
            ..BrokerInfo::new("sqs")
        }
    }

    fn read_section(&self, section: &Table<'_>) -> Section {
        config::read_section(section, self)
    }

    fn read_source(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        config::read_source(keys, connection)
    }

    fn read_sink(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        config::read_sink(keys, connection)
    }

    fn read_native(&self, native: &Table<'_>, source: Option<&mut SourceConfig>) {
        config::read_native(native, source);
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        for subscription in subscriptions {
            config::check_fifo(subscription, report);
        }
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let settings = config.settings::<SqsSettings>()?.clone();
            let sqs = Sqs::connect(settings, context.clock.clone()).await;
            Ok(Arc::new(SqsConnection(sqs.map_err(OpenError::fatal)?)) as Arc<dyn Connection>)
        })
    }
}

struct SqsConnection(Sqs);

impl Connection for SqsConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let connection = &source.endpoint.connection;
            let spec: &SourceSpec = source.endpoint.settings()?;
            let (source, properties) = self.0.source_with_properties(spec.clone()).await?;

            let configured = spec.native.as_ref().map(|native| &native.dead_letter);
            let native_queue = properties.native_dead_letter.as_ref().or(configured);
            let info = SourceInfo {
                native_limit: properties.native_limit,
                advisory_limit: None,
                retention: properties.retention,
                native_queue: native_queue
                    .map(|queue| config::to_endpoint(connection, queue, Provision::Assume)),
                max_message_bytes: properties.max_message_bytes,
            };
            Ok(OpenSource { source, info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async { Ok(self.0.sink(sink.settings::<SinkSpec>()?.clone()).await?) })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<(), ProvisionError>> {
        Box::pin(async {
            let spec = source.endpoint.settings::<SourceSpec>()?.clone();
            self.0.source(SourceSpec { provision: Provision::Validate, ..spec }).await.map(drop)
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<(), ProvisionError>> {
        Box::pin(async {
            // Also updates the size limit of the sinks that are open.
            self.0.sink(SinkSpec::new(&sink.name, Provision::Validate)).await.map(drop)
        })
    }

    fn moves_messages<'a>(
        &'a self,
        source: &'a SourceConfig,
        destination: &'a Endpoint,
    ) -> BoxFuture<'a, bool> {
        Box::pin(async {
            let Some(spec) = source.endpoint.settings.get() else { return false };
            source.endpoint.connection.has_same_broker(&destination.connection)
                && self.0.moves_messages(spec, &destination.name).await
        })
    }
}
