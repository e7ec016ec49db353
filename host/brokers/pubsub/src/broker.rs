//! Pub/Sub as a broker of a host.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, NativeKeys,
    OpenError, OpenSource, Provision, ProvisionError, Section, SinkConfig, SourceConfig,
    SourceInfo, SubscriptionView, Timeouts,
};
use pumphouse_contract::ports::{BoxFuture, Sink};
use pumphouse_reader::{Report, Table};

use crate::settings::MAX_MESSAGE_BYTES;
use crate::{Pubsub, PubsubSettings, SinkSpec, SourceSpec, config};

/// Pub/Sub as a [`Broker`], with the settings that the configuration has no keys for.
#[derive(Debug, Clone, Default)]
pub struct PubsubBroker {
    /// How long calls may take.
    pub timeouts: Timeouts,
}

impl Broker for PubsubBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "Pub/Sub",
            source_keys: &["subscription"],
            sink_keys: &["topic"],
            native_keys: Some(NativeKeys {
                limit: "max_delivery_attempts",
                dead_letter: "topic",
                others: &["service_agent"],
            }),
            reader_noun: "Pub/Sub subscription",
            ordering_advice: "set `source.pubsub.ordered = true`",
            counting_advice: "a Pub/Sub subscription without a dead-letter policy reports no delivery count; set `native`, or use `retry.window`",
            // A pull may return nothing although messages wait.
            max_silence: Duration::from_secs(10),
            ..BrokerInfo::new("pubsub")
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
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        config::read_sink(keys, connection)
    }

    fn read_publish_grant(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        config::read_publish_grant(keys, connection)
    }

    fn read_native(&self, native: &Table<'_>, source: Option<&mut SourceConfig>) {
        config::read_native(native, source);
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        for subscription in subscriptions {
            config::review(subscription, report);
        }
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let settings = config.settings::<PubsubSettings>()?.clone();
            let pubsub = Pubsub::connect(settings, context.clock.clone()).await;
            Ok(Arc::new(PubsubConnection(pubsub.map_err(OpenError::fatal)?)) as Arc<dyn Connection>)
        })
    }
}

struct PubsubConnection(Pubsub);

impl PubsubConnection {
    /// Boxed, because the client's futures are large and it's called in several places.
    fn open<'a>(&'a self, spec: &'a SourceSpec) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let source = self.0.source(spec.clone()).await?;

            let mut info =
                SourceInfo { max_message_bytes: Some(MAX_MESSAGE_BYTES), ..SourceInfo::default() };
            if spec.provision != Provision::Assume {
                let properties = self.0.properties(spec).await?;
                info.native_limit = properties.native_limit;
                info.retention = properties.retention;
            }
            Ok(OpenSource { source, info })
        })
    }
}

impl Connection for PubsubConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let spec: &SourceSpec = source.endpoint.settings()?;
            let mut opened = self.open(spec).await?;

            opened.info.native_queue = spec.native.as_ref().map(|native| {
                let topic = SinkSpec::new(&native.dead_letter, Provision::Assume);
                config::to_topic(&source.endpoint.connection, &topic)
            });
            Ok(opened)
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let spec: &SinkSpec = sink.settings()?;
            self.0.sink(spec.clone()).await.map_err(|error| {
                // The next stage of a pipeline may be creating the topic's subscription right now.
                let may_appear = spec.is_for_handlers
                    && spec.provision == Provision::Create
                    && matches!(error, ProvisionError::Differs { .. });
                let error = OpenError::from(error);
                OpenError { is_retryable: error.is_retryable || may_appear, ..error }
            })
        })
    }

    /// Tries both kinds of subscription, because the configuration doesn't say whether it's
    /// ordered.
    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let spec: &SourceSpec = reader.endpoint.settings()?;
            match self.open(spec).await {
                Err(error) if !error.is_retryable => {
                    let ordered = SourceSpec { ordered: true, ..spec.clone() };
                    self.open(&ordered).await.or(Err(error))
                }
                result => result,
            }
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<(), ProvisionError>> {
        Box::pin(async { self.0.validate_source(source.endpoint.settings()?).await })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<(), ProvisionError>> {
        Box::pin(async { self.0.validate_sink(sink.settings()?).await })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(async { self.0.other_reader(source.endpoint.settings()?).await })
    }
}
