//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Position, Provision, ProvisionError, SinkInfo,
    SourceConfig, SourceInfo, StartingPoint, Warning,
};
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::ports::{BoxFuture, Capabilities, Sink, Source};

use crate::pull::PullSource;
use crate::settings::MAX_MESSAGE_BYTES;
use crate::settle::Settler;
use crate::sink::PubsubSink;
use crate::stream::StreamSource;
use crate::{
    Mode, Pubsub, SinkSpec, SourceSpec, SubscriptionProperties, capabilities, config, provision,
};

impl Pubsub {
    /// Creates or checks a subscription as its specification says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if
    /// Pub/Sub is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        let pubsub = self.with_project(&spec.subscription)?;
        let (properties, _) = provision::source(&pubsub, &spec).await?;
        Ok(pubsub.into_source(&spec, properties))
    }

    fn into_source(self, spec: &SourceSpec, properties: SubscriptionProperties) -> Arc<dyn Source> {
        // Pub/Sub counts deliveries only if the subscription has a dead-letter policy (C-8).
        let count_advances = properties.native_limit.is_some();
        let capabilities = Capabilities { count_advances, ..capabilities(spec.mode, spec.ordered) };

        let reported_topic = properties.topic.map(|topic| self.short_topic_name(&topic));
        let topic = spec.topic.clone().or(reported_topic);
        let subscription = self.subscription_name(&spec.subscription);
        let event_source = Arc::new(EventSource::Pubsub {
            subscription: subscription.clone(),
            topic: topic.as_deref().map(|topic| self.topic_name(topic)),
        });

        let settler = Settler { subscription, pubsub: self };
        match spec.mode {
            Mode::Pull => Arc::new(PullSource {
                settler,
                lease: properties.ack_deadline,
                capabilities,
                topic,
                event_source,
            }),
            Mode::Stream => {
                let lease = properties.ack_deadline;
                Arc::new(StreamSource::new(settler, spec, lease, capabilities, topic, event_source))
            }
        }
    }

    /// Repeats the checks of [`sink`](Self::sink). Creates nothing and logs nothing.
    ///
    /// # Errors
    /// The same as [`sink`](Self::sink).
    pub async fn validate_topic(&self, spec: &SinkSpec) -> Result<(), ProvisionError> {
        let spec = SinkSpec { provision: Provision::Validate, ..spec.clone() };
        provision::sink(&self.with_project(&spec.topic)?, &spec).await
    }

    /// Creates or checks a topic as its specification says, and opens it for publishing. With
    /// `Provision::Assume`, the topic needn't exist yet.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if
    /// Pub/Sub is unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let pubsub = self.with_project(&spec.topic)?;
        provision::sink(&pubsub, &spec).await?;
        Ok(Arc::new(PubsubSink::new(&pubsub, &spec)))
    }

    /// Reads the subscription's dead-letter policy, retention and acknowledgement deadline.
    ///
    /// # Errors
    /// The subscription doesn't exist, or can't be read.
    pub async fn properties(
        &self,
        spec: &SourceSpec,
    ) -> Result<SubscriptionProperties, ProvisionError> {
        let pubsub = self.with_project(&spec.subscription)?;
        let name = pubsub.subscription_name(&spec.subscription);
        let actual = provision::Admin::new(&pubsub, &name).find_subscription(&name).await?;
        let actual = actual.ok_or_else(|| ProvisionError::missing("subscription", &name))?;
        Ok(provision::subscription::properties(&actual))
    }

    /// Creates or checks a subscription, and opens it. The future is boxed, because it is large and
    /// would enlarge each of its callers.
    fn open<'a>(
        &'a self,
        config: &'a SourceConfig,
        spec: &'a SourceSpec,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let pubsub = self.with_project(&spec.subscription)?;
            let (properties, warnings) = provision::source(&pubsub, spec).await?;
            let info = self.source_info(config, spec, &properties, warnings);
            Ok(OpenSource { source: pubsub.into_source(spec, properties), info })
        })
    }

    fn source_info(
        &self,
        source: &SourceConfig,
        spec: &SourceSpec,
        properties: &SubscriptionProperties,
        warnings: Vec<Warning>,
    ) -> SourceInfo {
        // The dead-letter policy's topic can be written as an id or as a full name. Prefer the
        // configuration's spelling to Pub/Sub's, because the host compares this name with those of
        // its configured destinations.
        let configured = spec.native.as_ref().map(|native| native.dead_letter.clone());
        let reported = properties.native_dead_letter.as_ref().map(|it| self.short_topic_name(it));
        let native_topic = configured.or(reported).map(|it| SinkSpec::new(it, Provision::Assume));
        let kind = if spec.ordered { "ordered subscription" } else { "subscription" };
        SourceInfo {
            native_limit: properties.native_limit,
            retention: properties.retention,
            native_queue: native_topic.map(|it| config::to_topic(&source.endpoint.connection, &it)),
            max_message_bytes: Some(MAX_MESSAGE_BYTES),
            counts_deliveries: Some(properties.native_limit.is_some()),
            description: properties.topic.as_ref().map(|topic| format!("{kind} of {topic}")),
            warnings,
            ..SourceInfo::default()
        }
    }
}

impl Connection for Pubsub {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async { self.open(source, source.endpoint.settings()?).await })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let spec: &SinkSpec = sink.settings()?;
            self.sink(spec.clone()).await.map_err(|error| {
                // Let the caller retry if a handler's topic has no subscription yet. The host may
                // be creating one right now, for a source that reads this topic.
                let may_appear = spec.is_for_handlers
                    && spec.provision == Provision::Create
                    && matches!(error, ProvisionError::Differs { .. });
                let error = OpenError::from(error);
                OpenError { is_retryable: error.is_retryable || may_appear, ..error }
            })
        })
    }

    /// Opens the subscription that has the dead letters. Tries it as unordered and then as ordered,
    /// because the configuration doesn't say which it is.
    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let spec: &SourceSpec = reader.endpoint.settings()?;
            match self.open(reader, spec).await {
                Err(error) if !error.is_retryable => {
                    let ordered = SourceSpec { ordered: true, ..spec.clone() };
                    self.open(reader, &ordered).await.or(Err(error))
                }
                result => result,
            }
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async {
            let spec = source.endpoint.settings::<SourceSpec>()?.clone();
            let spec = SourceSpec { provision: Provision::Validate, ..spec };
            let pubsub = self.with_project(&spec.subscription)?;
            let (properties, warnings) = provision::source(&pubsub, &spec).await?;
            Ok(self.source_info(source, &spec, &properties, warnings))
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            let spec: &SinkSpec = sink.settings()?;
            self.validate_topic(spec).await?;
            let warnings =
                provision::warnings::of_sink(&self.with_project(&spec.topic)?, spec).await?;
            Ok(SinkInfo { max_message_bytes: Some(MAX_MESSAGE_BYTES), warnings })
        })
    }

    fn read_position<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Position, ProvisionError>> {
        Box::pin(async {
            let start = match self.properties(source.endpoint.settings()?).await {
                Ok(_) => StartingPoint::Unfinished,
                // The subscription is missing. A new one gets only later messages.
                Err(ProvisionError::Differs { .. }) => StartingPoint::Latest,
                Err(error) => return Err(error),
            };
            Ok(Position { start, ..Position::default() })
        })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(async {
            let spec: &SourceSpec = source.endpoint.settings()?;
            let Some(topic) = &spec.topic else { return Ok(None) };
            let pubsub = self.with_project(&spec.subscription)?;
            let (topic, own) =
                (pubsub.topic_name(topic), pubsub.subscription_name(&spec.subscription));
            let admin = provision::Admin::new(&pubsub, &topic);
            admin.search_subscriptions(&topic, |name| *name != own).await
        })
    }
}
