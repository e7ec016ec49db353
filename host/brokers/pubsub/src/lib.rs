//! Google Pub/Sub subscriptions and topics, with pulls and streams, ordered and unordered.
//!
//! Start at [`Pubsub`], the connection. It creates the [`Source`] of a subscription and the
//! [`Sink`] of a topic, and first creates or checks them as [`Provision`] says. Settlements and
//! publishes aren't retried here: the pump does that. [`Timeouts`] limit every call.
//!
//! A host uses it through [`PubsubBroker`]:
//!
//! ```
//! use pumphouse_pubsub::PubsubBroker;
//! use pumphouse_broker_common::Brokers;
//!
//! let brokers = Brokers::new().with(PubsubBroker::default());
//! assert_eq!(brokers.keys(), ["pubsub"]);
//! ```
//!
//! - The delivery count is `delivery_attempt`. Pub/Sub reports it only for subscriptions with a
//!   dead-letter policy, and it can be too high (C-3).
//! - A release is `ModifyAckDeadline`, with a delay of at most 600 seconds.
//! - A dead letter carries its metadata as attributes. `outgoing.rs` describes how other headers
//!   are packed.

mod broker;
mod calls;
mod client;
mod config;
mod credentials;
#[doc(hidden)]
pub mod fuzzing;
mod incoming;
mod outgoing;
mod project;
mod provision;
mod pull;
mod settings;
mod settle;
mod sink;
mod stream;

use std::sync::Arc;
use std::time::Duration;

pub use pumphouse_broker_common::{Provision, ProvisionError, Timeouts};
use pumphouse_contract::ports::{Capabilities, Counter, Ordering, Sink, Source};

pub use crate::broker::PubsubBroker;
pub use crate::client::{Pubsub, PubsubError};
pub use crate::incoming::broker_count;
use crate::provision::destination::warn_if_expiring;
use crate::pull::PullSource;
pub use crate::settings::{
    Mode, NativeDeadLetter, PubsubSettings, SinkSpec, SourceSpec, SubscriptionProperties,
};
use crate::settle::{MAX_BATCH, MAX_DELAY, Settler};
use crate::sink::PubsubSink;
use crate::stream::StreamSource;

/// The maximum number of messages per receive.
const MAX_RECEIVE_BATCH: usize = 100;

/// The maximum wait of a pull. The service itself ends one after about 90 s.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// How long settlements and small receives wait for others to share a request.
const LINGER: Duration = Duration::from_millis(5);

/// OpenTelemetry's `messaging.system`.
const SYSTEM: &str = "gcp_pubsub";

/// The capabilities of a subscription that has a dead-letter policy.
#[must_use]
pub const fn capabilities(mode: Mode, ordered: bool) -> Capabilities {
    Capabilities {
        system: SYSTEM,
        receive_batch: MAX_RECEIVE_BATCH,
        settle_batch: MAX_BATCH,
        settle_linger: LINGER,
        receive_linger: LINGER,
        max_wait: MAX_WAIT,
        max_delay: MAX_DELAY,
        delay_counts_from_receive: false,
        max_lease: MAX_DELAY,
        extends_lease: true,
        counter: Counter::Approximate,
        count_advances: true,
        ordering: if ordered { Ordering::Key } else { Ordering::None },
        // A stream delivers only one message per key at a time.
        batch_may_share_key: ordered && matches!(mode, Mode::Pull),
    }
}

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

    /// Repeats the checks of [`source`](Self::source). Creates nothing and logs nothing.
    ///
    /// # Errors
    /// The same as [`source`](Self::source).
    pub async fn validate_source(&self, spec: &SourceSpec) -> Result<(), ProvisionError> {
        let spec = SourceSpec { provision: Provision::Validate, ..spec.clone() };
        provision::source(&self.with_project(&spec.subscription)?, &spec).await.map(drop)
    }

    /// Repeats the checks of [`sink`](Self::sink). Creates nothing and logs nothing. If the topic
    /// would drop messages, its sinks refuse them until it has a subscription again.
    ///
    /// # Errors
    /// The same as [`sink`](Self::sink).
    pub async fn validate_sink(&self, spec: &SinkSpec) -> Result<(), ProvisionError> {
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

    /// Finds another subscription of the source's topic. `None` if there is none, or the source
    /// names no topic.
    ///
    /// # Errors
    /// The topic's subscriptions can't be listed.
    pub async fn other_reader(&self, spec: &SourceSpec) -> Result<Option<String>, ProvisionError> {
        let Some(topic) = &spec.topic else { return Ok(None) };
        let pubsub = self.with_project(&spec.subscription)?;
        let (topic, own) = (pubsub.topic_name(topic), pubsub.subscription_name(&spec.subscription));
        let admin = provision::Admin::new(&pubsub, &topic).await?;
        admin.search_subscriptions(&topic, |name| *name != own).await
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
        provision::properties(&pubsub, &pubsub.subscription_name(&spec.subscription)).await
    }
}
