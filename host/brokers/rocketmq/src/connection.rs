//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SourceConfig,
    SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Sink, Source};

use crate::sink::TopicSink;
use crate::source::PopSource;
use crate::{GroupProperties, Kind, Rocketmq, SinkSpec, SourceSpec, provision};

impl Rocketmq {
    /// Provisions a topic and a consumer group according to `spec`, and returns the source that
    /// reads them.
    ///
    /// # Errors
    /// The topic or the group is missing or differs from `spec`. [`ProvisionError::is_retryable`]
    /// if RocketMQ is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        provision::source(self, &spec).await?;
        Ok(Arc::new(PopSource::new(self, &spec)))
    }

    /// Provisions a topic according to `spec`, and returns the sink that publishes to it. With
    /// `Assume`, the topic may be missing.
    ///
    /// # Errors
    /// The topic is missing or differs from `spec`. [`ProvisionError::is_retryable`] if RocketMQ is
    /// unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        provision::sink(self, &spec).await?;
        Ok(Arc::new(TopicSink::new(self, &spec)))
    }

    /// The number of messages that wait in a consumer group's `%RETRY%` or `%DLQ%` topic. 0 if it
    /// doesn't exist.
    ///
    /// # Errors
    /// The brokers can't be asked.
    pub async fn backlog(&self, topic: &str) -> Result<u64, ProvisionError> {
        provision::backlog(self, topic).await
    }

    /// Reads the topic's kind and the group's retry limit.
    ///
    /// # Errors
    /// The topic is missing, or the brokers can't be asked.
    pub async fn properties(&self, spec: &SourceSpec) -> Result<GroupProperties, ProvisionError> {
        provision::properties(self, spec).await
    }
}

/// The task that refreshes the access keys has a weak reference, so it ends with the connection.
pub(crate) struct RocketmqConnection(pub(crate) Arc<Rocketmq>);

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
            let spec = source.endpoint.settings::<SourceSpec>()?.clone();
            let spec = SourceSpec { provision: Provision::Validate, ..spec };
            provision::validate_source(&self.0, &spec).await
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
        Box::pin(async { provision::other_group(&self.0, source.endpoint.settings()?).await })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.close())
    }
}
