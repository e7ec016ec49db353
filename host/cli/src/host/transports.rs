//! Opens sources and destinations. Only this module knows the concrete transports.

#[cfg(feature = "pubsub")]
mod pubsub;
#[cfg(feature = "rocketmq")]
mod rocketmq;
mod shared;
#[cfg(feature = "sqs")]
mod sqs;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_broker::Broker;
use pumphouse_config::{Build, Config, Place, Provision, Store, Subscription, TransportFacts};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::{Queues, Sink, Source};
use pumphouse_pump::Sinks;
use pumphouse_transport::ProvisionError;

pub(crate) use shared::SharedSinks;

/// The transports in this build, by their configuration keys.
pub(crate) const TRANSPORTS: &[&str] = &[
    "embedded",
    #[cfg(feature = "sqs")]
    "sqs",
    #[cfg(feature = "pubsub")]
    "pubsub",
    #[cfg(feature = "rocketmq")]
    "rocketmq",
];

/// The capabilities of the transports in this build.
pub(crate) fn build() -> Build {
    Build::new(vec![
        TransportFacts::new("embedded", &pumphouse_broker::CAPABILITIES, false),
        #[cfg(feature = "sqs")]
        TransportFacts::new("sqs", &pumphouse_sqs::CAPABILITIES, true),
        #[cfg(feature = "pubsub")]
        pubsub::facts(),
        #[cfg(feature = "rocketmq")]
        rocketmq::facts(),
    ])
}

/// The directory of the embedded broker's store.
pub(crate) fn broker_directory(config: &Config) -> PathBuf {
    config.host.state.join("broker")
}

/// Why a subscription's source or destinations couldn't be opened.
#[derive(Debug, Clone)]
pub(crate) struct WireError {
    /// Whether a retry may help, because the broker is unavailable.
    pub(crate) away: bool,
    /// The problem and how to solve it.
    pub(crate) text: String,
}

impl From<ProvisionError> for WireError {
    fn from(error: ProvisionError) -> Self {
        Self { away: error.is_retryable(), text: error.to_string() }
    }
}

impl WireError {
    fn fatal(text: impl std::fmt::Display) -> Self {
        Self { away: false, text: text.to_string() }
    }

    #[cfg(not(all(feature = "sqs", feature = "pubsub", feature = "rocketmq")))]
    fn absent(transport: &str) -> Self {
        Self::fatal(format_args!("this build has no transport `{transport}`"))
    }
}

/// An open source, and what its broker reported.
pub(crate) struct OpenSource {
    pub(crate) source: Arc<dyn Source>,
    /// The broker's own delivery limit. `None` if it has none or wasn't asked.
    pub(crate) native_limit: Option<u32>,
    /// The number of deliveries after which other clients of the source give up. `None` if unknown.
    pub(crate) advisory_limit: Option<u32>,
    /// How long the broker keeps a message. `None` if unknown.
    pub(crate) retention: Option<Duration>,
}

impl OpenSource {
    /// A source whose broker wasn't asked.
    fn unasked(source: Arc<dyn Source>) -> Self {
        Self { source, native_limit: None, advisory_limit: None, retention: None }
    }
}

/// The open source and destinations of a subscription.
pub(crate) struct Wired {
    pub(crate) opened: OpenSource,
    pub(crate) sinks: Sinks,
}

/// The connections that all subscriptions share.
#[derive(Clone)]
pub(crate) struct Transports {
    broker: Option<Broker>,
    clouds: Clouds,
}

/// The clients of the external brokers. `None` for those that the configuration doesn't use.
#[derive(Clone)]
struct Clouds {
    #[cfg(feature = "sqs")]
    sqs: Option<pumphouse_sqs::Sqs>,
    #[cfg(feature = "pubsub")]
    pubsub: Option<pumphouse_pubsub::Pubsub>,
    #[cfg(feature = "rocketmq")]
    rocketmq: Option<Arc<rocketmq::Client>>,
}

impl Clouds {
    /// Creates the clients. `before` contains those of the previous configuration.
    #[cfg_attr(
        not(feature = "rocketmq"),
        expect(unused_variables, reason = "only RocketMQ's client is kept over a reload")
    )]
    async fn connect(
        config: &Config,
        clock: &Arc<dyn Clock>,
        before: Option<&Self>,
    ) -> Result<Self> {
        Ok(Self {
            #[cfg(feature = "sqs")]
            sqs: sqs::connect(config, clock).await?,
            #[cfg(feature = "pubsub")]
            pubsub: pubsub::connect(config, clock).await?,
            #[cfg(feature = "rocketmq")]
            rocketmq: {
                let before = before.and_then(|before| before.rocketmq.as_ref());
                rocketmq::connect(config, clock, before).await?
            },
        })
    }
}

impl Clouds {
    async fn close(&self) {
        #[cfg(feature = "rocketmq")]
        if let Some(client) = &self.rocketmq {
            client.close().await;
        }
    }
}

impl Transports {
    /// Opens the embedded broker if the configuration uses it, and creates the clients of the other brokers.
    pub(crate) async fn open(config: &Config, clock: &Arc<dyn Clock>) -> Result<Self> {
        Ok(Self {
            broker: embedded(config, clock).await?,
            clouds: Clouds::connect(config, clock, None).await?,
        })
    }

    /// Creates the connections for a new configuration. Keeps the embedded broker open, because its store can't be
    /// opened twice.
    pub(crate) async fn reopen(&self, config: &Config, clock: &Arc<dyn Clock>) -> Result<Self> {
        Ok(Self {
            broker: match &self.broker {
                Some(broker) => Some(broker.clone()),
                None => embedded(config, clock).await?,
            },
            clouds: Clouds::connect(config, clock, Some(&self.clouds)).await?,
        })
    }

    /// The embedded queues, for the admin interface.
    pub(crate) fn queues(&self) -> Option<Arc<dyn Queues>> {
        self.broker.clone().map(|broker| Arc::new(broker) as Arc<dyn Queues>)
    }

    /// Closes the embedded broker and the clients. Call it after all pumps have stopped.
    pub(crate) async fn close(&self) {
        if let Some(broker) = &self.broker {
            broker.close().await;
        }
        self.clouds.close().await;
    }

    /// Provisions and opens a subscription's source and destinations.
    pub(crate) async fn wire(
        &self,
        config: &Config,
        subscription: &Subscription,
        shared: &SharedSinks,
    ) -> Result<Wired, WireError> {
        // Boxed because the clients' futures are large, and every async function around them would contain another
        // copy.
        let opened = Box::pin(self.source(config, subscription)).await?;
        let sinks = Sinks {
            dead_letter: self
                .optional_sink(subscription.dead_letter.as_ref(), config, shared)
                .await?,
            invalid_message: self
                .optional_sink(subscription.invalid_message.as_ref(), config, shared)
                .await?,
        };
        Ok(Wired { opened, sinks })
    }

    #[cfg_attr(
        not(any(feature = "sqs", feature = "pubsub", feature = "rocketmq")),
        expect(unused_variables, reason = "embedded queues need no configuration")
    )]
    async fn source(
        &self,
        config: &Config,
        subscription: &Subscription,
    ) -> Result<OpenSource, WireError> {
        match &subscription.source {
            Place::Embedded { queue } => {
                let broker = self.embedded(queue).await?;
                Ok(OpenSource::unasked(broker.source(queue).map_err(WireError::fatal)?))
            }
            #[cfg(feature = "sqs")]
            Place::Sqs(place) => {
                sqs::source(self.clouds.sqs.as_ref(), place, config, subscription).await
            }
            #[cfg(not(feature = "sqs"))]
            Place::Sqs(_) => Err(WireError::absent("sqs")),
            #[cfg(feature = "pubsub")]
            Place::Pubsub(_) => {
                pubsub::source(self.clouds.pubsub.as_ref(), config, subscription).await
            }
            #[cfg(not(feature = "pubsub"))]
            Place::Pubsub(_) => Err(WireError::absent("pubsub")),
            #[cfg(feature = "rocketmq")]
            Place::Rocketmq(place) => {
                rocketmq::source(self.clouds.rocketmq.as_deref(), place, config, subscription).await
            }
            #[cfg(not(feature = "rocketmq"))]
            Place::Rocketmq(_) => Err(WireError::absent("rocketmq")),
        }
    }

    async fn optional_sink(
        &self,
        place: Option<&Place>,
        config: &Config,
        shared: &SharedSinks,
    ) -> Result<Option<Arc<dyn Sink>>, WireError> {
        let Some(place) = place else { return Ok(None) };
        let provision = config.provision_of(place);
        shared.get(place, Box::pin(self.sink(place, provision))).await.map(Some)
    }

    #[cfg_attr(
        not(any(feature = "sqs", feature = "pubsub", feature = "rocketmq")),
        expect(unused_variables, reason = "embedded queues are always created")
    )]
    async fn sink(&self, place: &Place, provision: Provision) -> Result<Arc<dyn Sink>, WireError> {
        match place {
            Place::Embedded { queue } => {
                let broker = self.embedded(queue).await?;
                broker.sink(queue).map_err(WireError::fatal)
            }
            #[cfg(feature = "sqs")]
            Place::Sqs(place) => sqs::sink(self.clouds.sqs.as_ref(), place, provision).await,
            #[cfg(not(feature = "sqs"))]
            Place::Sqs(_) => Err(WireError::absent("sqs")),
            #[cfg(feature = "pubsub")]
            Place::Pubsub(place) => {
                pubsub::sink(self.clouds.pubsub.as_ref(), place, provision).await
            }
            #[cfg(not(feature = "pubsub"))]
            Place::Pubsub(_) => Err(WireError::absent("pubsub")),
            #[cfg(feature = "rocketmq")]
            Place::Rocketmq(place) => {
                rocketmq::sink(self.clouds.rocketmq.as_deref(), place, provision).await
            }
            #[cfg(not(feature = "rocketmq"))]
            Place::Rocketmq(_) => Err(WireError::absent("rocketmq")),
        }
    }

    /// The embedded broker. Creates the queue if it doesn't exist.
    async fn embedded(&self, queue: &str) -> Result<&Broker, WireError> {
        let broker = self
            .broker
            .as_ref()
            .ok_or_else(|| WireError::fatal("the embedded broker is not open"))?;
        broker.create(queue).await.map_err(WireError::fatal)?;
        Ok(broker)
    }
}

async fn embedded(config: &Config, clock: &Arc<dyn Clock>) -> Result<Option<Broker>> {
    let places = config.subscriptions.iter().flat_map(|one| {
        [Some(&one.source), one.dead_letter.as_ref(), one.invalid_message.as_ref()]
            .into_iter()
            .flatten()
    });
    if !places.into_iter().any(|place| matches!(place, Place::Embedded { .. })) {
        return Ok(None);
    }
    Ok(Some(match config.embedded.store {
        Store::Memory => Broker::memory(clock.clone()),
        Store::Durable => Broker::open(&broker_directory(config), clock.clone())
            .await
            .context("the embedded broker can't be opened")?,
    }))
}

/// Opens a sink without a running host. The caller must close the transports afterwards. Fails for embedded queues,
/// because only the host can open their store.
pub(crate) async fn sink_alone(
    config: &Config,
    place: &Place,
) -> Result<(Arc<dyn Sink>, Transports)> {
    let clock: Arc<dyn Clock> = Arc::new(pumphouse_pump::SystemClock::new());
    let clouds = Clouds::connect(config, &clock, None).await?;
    let transports = Transports { broker: None, clouds };
    let sink = transports.sink(place, Provision::Assume).await;
    Ok((sink.map_err(|error| anyhow::anyhow!(error.text))?, transports))
}

#[cfg(test)]
#[cfg(all(feature = "sqs", feature = "pubsub", feature = "rocketmq"))]
mod tests;
