//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Connection, Difference, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SinkInfo,
    SourceConfig, SourceInfo, Warning,
};
use pumphouse_contract::ports::{BoxFuture, Sink, Source};

use crate::name::{is_fifo, short_name};
use crate::provision::{Admin, CheckedQueue, explain_missing, warnings};
use crate::settings::IsTopic;
use crate::sink::SqsSink;
use crate::source::SqsSource;
use crate::topic::TopicSink;
use crate::{QueueProperties, SinkSpec, SourceSpec, Sqs, config, provision};

const DEFAULT_VISIBILITY_TIMEOUT: Duration = Duration::from_secs(30);

impl Sqs {
    /// Creates or checks a queue as its specification says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS
    /// or SNS is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        self.open(&spec).await.map(|(source, _)| source)
    }

    /// Like [`source`](Self::source), but also returns what the checks found.
    async fn open(
        &self,
        spec: &SourceSpec,
    ) -> Result<(Arc<dyn Source>, CheckedQueue), ProvisionError> {
        let sqs = self.for_resource(&spec.queue);
        let queue = provision::source(&sqs, spec).await?;
        Ok((Arc::new(SqsSource::new(&sqs, spec, queue.url.clone(), &queue.properties)), queue))
    }

    /// Creates or checks a queue as its specification says, and opens it for publishing. With
    /// `Provision::Assume`, the queue may be missing: each publish looks for it until it exists.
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

    /// Creates or checks a topic as `provision` says, and opens it for publishing. `topic` is its
    /// name or ARN. With `Provision::Assume`, the topic may be missing.
    ///
    /// # Errors
    /// The topic is missing, or its account can't be found. With `Provision::Create`, a topic
    /// without a subscriber is an error too. [`ProvisionError::is_retryable`] is true if SNS or STS
    /// is unavailable.
    pub async fn topic_sink(
        &self,
        topic: &str,
        provision: Provision,
    ) -> Result<Arc<dyn Sink>, ProvisionError> {
        let sqs = self.for_resource(topic);
        let admin = Admin::new(&sqs, topic, provision);
        let arn = admin.find_topic_arn().await?;
        let max_message_bytes = match provision {
            Provision::Assume => None,
            _ => Some(admin.ensure_destination_topic(&arn).await?),
        };
        // With `Create`, a topic without a subscriber is likely to be new, perhaps because its name
        // is misspelt. Report that now, and not after a handler has run.
        if provision == Provision::Create
            && let Some(Warning::Setting(problem)) = admin.check_subscribers(&arn).await?
        {
            ProvisionError::check_differences(topic, vec![Difference::Other(problem)])?;
        }
        Ok(Arc::new(TopicSink::new(&sqs, topic, arn, max_message_bytes)))
    }

    async fn validate_topic(&self, topic: &str) -> Result<SinkInfo, ProvisionError> {
        let sqs = self.for_resource(topic);
        let admin = Admin::new(&sqs, topic, Provision::Validate);
        let arn = admin.find_topic_arn().await?;
        let max_bytes = admin.ensure_destination_topic(&arn).await?;
        // Pass the current limit on to the sinks that are already open.
        sqs.size_limits.update(&arn, max_bytes);

        let warnings = Vec::from_iter(admin.check_subscribers(&arn).await?);
        Ok(SinkInfo { max_message_bytes: Some(max_bytes), warnings })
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
            let spec = source.endpoint.settings()?;
            let opened = self.open(spec).await;
            let (opened, queue) =
                opened.map_err(|it| explain_missing(self, &source.endpoint, it))?;
            Ok(OpenSource { source: opened, info: to_info(source, spec, queue) })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            if is_topic(sink) {
                return Ok(self.topic_sink(&sink.name, sink.provision).await?);
            }
            let opened = self.sink(sink.settings::<SinkSpec>()?.clone()).await;
            Ok(opened.map_err(|it| explain_missing(self, sink, it))?)
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async {
            let spec = source.endpoint.settings::<SourceSpec>()?.clone();
            let spec = SourceSpec { provision: Provision::Validate, ..spec };
            let queue = provision::source(&self.for_resource(&spec.queue), &spec).await;
            let queue = queue.map_err(|it| explain_missing(self, &source.endpoint, it))?;
            Ok(to_info(source, &spec, queue))
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            if is_topic(sink) {
                return self.validate_topic(&sink.name).await;
            }
            let sqs = self.for_resource(&sink.name);
            let admin = Admin::new(&sqs, &sink.name, Provision::Validate);
            let queue = admin.find_queue(&sink.name).await?;
            let queue = queue.ok_or_else(|| explain_missing(self, sink, admin.missing_error()))?;

            let max_message_bytes = queue.properties().max_message_bytes;
            if let Some(max_bytes) = max_message_bytes {
                // Pass the current limit on to the sinks that are already open.
                sqs.size_limits.update(&queue.url, max_bytes);
            }
            Ok(SinkInfo { max_message_bytes, warnings: warnings::of_queue(&queue) })
        })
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

            // If the queue's redrive policy can't be read, assume that it has none.
            let target = self.properties(spec).await.ok().and_then(|it| it.native_dead_letter);
            target.is_some_and(|arn| short_name(&arn) == short_name(&destination.name))
        })
    }
}

fn is_topic(destination: &Endpoint) -> bool {
    destination.settings.get::<IsTopic>().is_some()
}

fn to_info(source: &SourceConfig, spec: &SourceSpec, queue: CheckedQueue) -> SourceInfo {
    let CheckedQueue { properties, warnings, .. } = queue;
    let configured = spec.native.as_ref().map(|native| &native.dead_letter);
    let native_queue = properties.native_dead_letter.as_ref().or(configured);
    let description = if is_fifo(&spec.queue) { "FIFO queue" } else { "standard queue" };
    // Report the visibility timeout only if somebody has chosen it. With `Create`, SQS's default
    // value probably means that the host has created the queue, and nobody chose a timeout.
    let is_chosen = |timeout: &Duration| {
        source.endpoint.provision != Provision::Create || *timeout != DEFAULT_VISIBILITY_TIMEOUT
    };
    SourceInfo {
        visibility_timeout: properties.visibility_timeout.filter(is_chosen),
        native_limit: properties.native_limit,
        retention: properties.retention,
        native_queue: native_queue.map(|queue| {
            config::to_endpoint(&source.endpoint.connection, queue, Provision::Assume)
        }),
        max_message_bytes: properties.max_message_bytes,
        description: Some(description.to_owned()),
        warnings,
        ..SourceInfo::default()
    }
}
