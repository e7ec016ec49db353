//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SinkInfo, SourceConfig,
    SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Sink, Source};

use crate::name::short_name;
use crate::provision::Admin;
use crate::sink::SqsSink;
use crate::source::SqsSource;
use crate::{QueueProperties, SinkSpec, SourceSpec, Sqs, config, provision};

impl Sqs {
    /// Creates or checks a queue as its specification says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS
    /// or SNS is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        self.source_with_properties(spec).await.map(|(source, _)| source)
    }

    /// Like [`source`](Self::source), but also returns the queue's
    /// [`properties`](Self::properties), without another request. They are empty with
    /// `Provision::Assume`, which doesn't read the queue's attributes.
    async fn source_with_properties(
        &self,
        spec: SourceSpec,
    ) -> Result<(Arc<dyn Source>, QueueProperties), ProvisionError> {
        let sqs = self.for_resource(&spec.queue);
        let (url, properties) = provision::source(&sqs, &spec).await?;
        Ok((Arc::new(SqsSource::new(&sqs, &spec, url, &properties)), properties))
    }

    /// Creates or checks a queue as its specification says, and opens it for publishing. Under
    /// `Assume` it may be missing: each publish looks for it until it exists.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS
    /// is unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let sqs = self.for_resource(&spec.queue);
        let admin = Admin::new(&sqs, &spec.queue, spec.provision);
        let (url, max_message_bytes) = if spec.provision == Provision::Assume {
            (admin.find_url(&spec.queue).await?, None)
        } else {
            let queue = admin.ensure_destination(&spec.queue).await?;
            let queue = queue.ok_or_else(|| admin.missing_error())?;
            (Some(queue.url.clone()), queue.properties().max_message_bytes)
        };
        Ok(Arc::new(SqsSink::new(&sqs, spec.queue, url, max_message_bytes)))
    }

    /// Reads the queue's redrive policy and retention.
    ///
    /// # Errors
    /// The queue doesn't exist, or can't be read.
    pub async fn properties(&self, spec: &SourceSpec) -> Result<QueueProperties, ProvisionError> {
        let sqs = self.for_resource(&spec.queue);
        let admin = Admin::new(&sqs, &spec.queue, Provision::Validate);
        Ok(admin.find_queue(&spec.queue).await?.ok_or_else(|| admin.missing_error())?.properties())
    }
}

impl Connection for Sqs {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let connection = &source.endpoint.connection;
            let spec: &SourceSpec = source.endpoint.settings()?;
            let (source, properties) = self.source_with_properties(spec.clone()).await?;

            let configured = spec.native.as_ref().map(|native| &native.dead_letter);
            let native_queue = properties.native_dead_letter.as_ref().or(configured);
            let info = SourceInfo {
                native_limit: properties.native_limit,
                advisory_limit: None,
                retention: properties.retention,
                native_queue: native_queue
                    .map(|queue| config::to_endpoint(connection, queue, Provision::Assume)),
                max_message_bytes: properties.max_message_bytes,
                ..SourceInfo::default()
            };
            Ok(OpenSource { source, info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async { Ok(self.sink(sink.settings::<SinkSpec>()?.clone()).await?) })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        let check = Box::pin(async {
            let spec = source.endpoint.settings::<SourceSpec>()?.clone();
            self.source(SourceSpec { provision: Provision::Validate, ..spec }).await.map(drop)
        });
        Box::pin(async { check.await.map(|_| SourceInfo::default()) })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        let check = Box::pin(async {
            // Also updates the size limit of the sinks that are open.
            self.sink(SinkSpec::new(&sink.name, Provision::Validate)).await.map(drop)
        });
        Box::pin(async { check.await.map(|_| SinkInfo::default()) })
    }

    fn moves_messages<'a>(
        &'a self,
        source: &'a SourceConfig,
        destination: &'a Endpoint,
    ) -> BoxFuture<'a, bool> {
        Box::pin(async {
            let Some(spec) = source.endpoint.settings.get() else { return false };
            if !source.endpoint.connection.has_same_broker(&destination.connection) {
                return false;
            }

            // A policy that can't be read counts as none.
            let target = self.properties(spec).await.ok().and_then(|it| it.native_dead_letter);
            target.is_some_and(|arn| short_name(&arn) == short_name(&destination.name))
        })
    }
}
