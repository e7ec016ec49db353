//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SinkInfo, SourceConfig,
    SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Capabilities, Sink, Source};

use crate::provision::destination::warn_if_expiring;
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
        let properties = provision::source(&pubsub, &spec).await?;
        // Pub/Sub counts deliveries only if the subscription has a dead-letter policy (C-8).
        let count_advances = properties.native_limit.is_some();
        let capabilities = Capabilities { count_advances, ..capabilities(spec.mode, spec.ordered) };
        if let Some(native) = &spec.native
            && spec.provision != Provision::Assume
        {
            warn_if_expiring(&pubsub, &native.dead_letter, None).await;
        }

        let reported_topic = properties.topic.map(|topic| pubsub.short_topic_name(&topic));
        let topic = spec.topic.clone().or(reported_topic);
        let settler =
            Settler { subscription: pubsub.subscription_name(&spec.subscription), pubsub };
        Ok(match spec.mode {
            Mode::Pull => Arc::new(PullSource {
                settler,
                lease: properties.ack_deadline,
                capabilities,
                topic,
            }),
            Mode::Stream => Arc::new(StreamSource::new(settler, &spec, capabilities, topic)),
        })
    }

    /// Repeats the checks of [`sink`](Self::sink). Creates nothing and logs nothing. If the topic
    /// would drop messages, its sinks refuse them until it has a subscription again.
    ///
    /// # Errors
    /// The same as [`sink`](Self::sink).
    pub async fn validate_topic(&self, spec: &SinkSpec) -> Result<(), ProvisionError> {
        let spec = SinkSpec { provision: Provision::Validate, ..spec.clone() };
        provision::sink(&self.with_project(&spec.topic)?, &spec).await
    }

    /// Creates or checks a topic as its specification says, and opens it for publishing. Under
    /// `Assume` it may be missing.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if
    /// Pub/Sub is unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let pubsub = self.with_project(&spec.topic)?;
        provision::sink(&pubsub, &spec).await?;
        if spec.provision != Provision::Assume && !spec.is_for_handlers {
            warn_if_expiring(&pubsub, &spec.topic, spec.subscription.as_deref()).await;
        }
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

    /// Boxed, because the client's futures are large and it's called in several places.
    fn open<'a>(&'a self, spec: &'a SourceSpec) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let source = self.source(spec.clone()).await?;

            let mut info =
                SourceInfo { max_message_bytes: Some(MAX_MESSAGE_BYTES), ..SourceInfo::default() };
            if spec.provision != Provision::Assume {
                let properties = self.properties(spec).await?;
                info.native_limit = properties.native_limit;
                info.retention = properties.retention;
            }
            Ok(OpenSource { source, info })
        })
    }
}

impl Connection for Pubsub {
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
            self.sink(spec.clone()).await.map_err(|error| {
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
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        let check = Box::pin(async {
            let spec = source.endpoint.settings::<SourceSpec>()?.clone();
            let spec = SourceSpec { provision: Provision::Validate, ..spec };
            provision::source(&self.with_project(&spec.subscription)?, &spec).await.map(drop)
        });
        Box::pin(async { check.await.map(|_| SourceInfo::default()) })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        let check = Box::pin(async { self.validate_topic(sink.settings()?).await });
        Box::pin(async { check.await.map(|_| SinkInfo::default()) })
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
