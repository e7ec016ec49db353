//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Bookmark, Connection, Endpoint, MemoryBookmark, OpenError, OpenSource, Position, Provision,
    ProvisionError, SinkInfo, SourceConfig, SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Sink, Source};

use crate::sink::TopicSink;
use crate::source::PopSource;
use crate::{Kind, Rocketmq, SinkSpec, SourceSpec, provision};

impl Rocketmq {
    /// Provisions a topic and a consumer group according to `spec`, and returns the source that
    /// reads them.
    ///
    /// # Errors
    /// The topic or the group is missing or differs from `spec`. [`ProvisionError::is_retryable`]
    /// if RocketMQ is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        provision::source(self, &spec, &MemoryBookmark::default()).await?;
        Ok(Arc::new(PopSource::new(self, &spec)))
    }

    /// Provisions a topic according to `spec`, and returns the sink that publishes to it. With
    /// `Provision::Assume`, the topic may be missing.
    ///
    /// # Errors
    /// The topic is missing or differs from `spec`. [`ProvisionError::is_retryable`] if RocketMQ is
    /// unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let info = provision::sink(self, &spec).await?;
        Ok(Arc::new(TopicSink::new(self, &spec, info.max_message_bytes)))
    }

    /// Repeats the checks of [`source`](Self::source), without creating or logging anything.
    /// Returns the group's delivery limit, which is its `retryMaxTimes` plus one. The limit doesn't
    /// apply to the host, but other clients of the group obey it. So the host still compares it
    /// with `max_deliveries` (F-2).
    ///
    /// # Errors
    /// The same as [`source`](Self::source).
    pub async fn validate(&self, spec: &SourceSpec) -> Result<Option<u32>, ProvisionError> {
        Ok(provision::validate_source(self, spec).await?.advisory_limit)
    }
}

impl Connection for Rocketmq {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async { self.open_source_at(source, &MemoryBookmark::default()).await })
    }

    fn open_source_at<'a>(
        &'a self,
        source: &'a SourceConfig,
        bookmark: &'a dyn Bookmark,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let spec: &SourceSpec = source.endpoint.settings()?;
            let info = provision::source(self, spec, bookmark).await?;
            Ok(OpenSource { source: Arc::new(PopSource::new(self, spec)), info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async { Ok(self.sink(sink.settings::<SinkSpec>()?.clone()).await?) })
    }

    /// Opens a topic to read its dead letters. Checks the topic with its configured kind, but reads
    /// it as a normal topic. If a FIFO topic were read in order, one leased dead letter would hide
    /// all later ones in its queue.
    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            self.open_source(reader).await?;

            let spec = reader.endpoint.settings::<SourceSpec>()?.clone();
            let unordered = SourceSpec { kind: Kind::Normal, provision: Provision::Assume, ..spec };
            Ok(OpenSource::new(self.source(unordered).await?))
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async { provision::validate_source(self, source.endpoint.settings()?).await })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            let spec = sink.settings::<SinkSpec>()?.clone();
            let spec = SinkSpec { provision: Provision::Validate, ..spec };
            let info = provision::sink(self, &spec).await?;
            if let Some(max_bytes) = info.max_message_bytes {
                self.size_limits.update(&spec.topic, max_bytes);
            }
            Ok(info)
        })
    }

    fn read_position<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Position, ProvisionError>> {
        Box::pin(async { provision::read_position(self, source.endpoint.settings()?).await })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(async { provision::other_group(self, source.endpoint.settings()?).await })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(Rocketmq::close(self))
    }
}
