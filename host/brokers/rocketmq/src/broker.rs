//! RocketMQ as a broker of a host.

use std::sync::Arc;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError,
    OpenSource, Provision, ProvisionError, Section, SinkConfig, SourceConfig, SourceInfo,
    SubscriptionView, Timeouts,
};
use pumphouse_contract::ports::{BoxFuture, Sink};
use pumphouse_reader::{Code, Problem, Report, Table};

use crate::{Kind, Rocketmq, RocketmqSection, SinkSpec, SourceSpec, config, rules};

/// RocketMQ as a [`Broker`], with the settings that the configuration has no keys for.
#[derive(Debug, Clone, Default)]
pub struct RocketmqBroker {
    /// How long calls may take.
    pub timeouts: Timeouts,
}

impl Broker for RocketmqBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "RocketMQ",
            source_keys: &["topic", "group"],
            sink_keys: &["topic"],
            reader_noun: "group",
            ordering_advice: "set `source.rocketmq.kind = \"fifo\"`",
            // A group's lag omits deferred messages, because a pop on a normal topic advances the
            // offset.
            reports_depth: false,
            // The client logs every failed request as two errors, about a dozen per second while a
            // broker is unavailable. Use `RUST_LOG=info,rocketmq=info` to see them.
            log_filter: "rocketmq=off",
            ..BrokerInfo::new("rocketmq")
        }
    }

    fn read_section(&self, section: &Table<'_>) -> Section {
        config::read_section(section, self.timeouts)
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
        source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        config::read_sink(keys, connection, source)
    }

    fn read_publish_grant(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        config::read_publish_grant(keys, connection)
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
                tokio::spawn(keys.refresh(Arc::downgrade(&client), access));
            }
            Ok(Arc::new(RocketmqConnection(client)) as Arc<dyn Connection>)
        })
    }
}

struct RocketmqConnection(Arc<Rocketmq>);

impl Connection for RocketmqConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let spec: &SourceSpec = source.endpoint.settings()?;
            let source = self.0.source(spec.clone()).await?;

            let mut info = SourceInfo::default();
            if spec.provision != Provision::Assume {
                info.advisory_limit = self.0.properties(spec).await?.retry_limit;
            }
            Ok(OpenSource { source, info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async { Ok(self.0.sink(sink.settings::<SinkSpec>()?.clone()).await?) })
    }

    /// Checks the topic with its kind, but reads it as a normal one. If a FIFO topic is read in
    /// order, one dead letter hides all others in its queue.
    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            self.open_source(reader).await?;

            let spec = reader.endpoint.settings::<SourceSpec>()?.clone();
            let unordered = SourceSpec { kind: Kind::Normal, provision: Provision::Assume, ..spec };
            Ok(OpenSource::new(self.0.source(unordered).await?))
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<(), ProvisionError>> {
        Box::pin(async {
            self.0.validate_source(source.endpoint.settings::<SourceSpec>()?.clone()).await
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<(), ProvisionError>> {
        Box::pin(async {
            let spec = sink.settings::<SinkSpec>()?.clone();
            self.0.sink(SinkSpec { provision: Provision::Validate, ..spec }).await.map(drop)
        })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(async { self.0.other_reader(source.endpoint.settings()?).await })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.close())
    }
}
