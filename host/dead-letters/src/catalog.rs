//! The trait through which dead-letter jobs learn about the host's configuration and reach its
//! brokers. The runtime implements it.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::TextError;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{BoxFuture, Sink, Source};
use pumphouse_contract::routing::all_handlers;
use pumphouse_contract::store::StoreResult;
use pumphouse_pump::Pump;

/// The rejection destinations and subscriptions of a host. Errors are texts for the operator.
pub trait Catalog: Send + Sync {
    /// All rejection destinations, sorted by name.
    fn destinations(&self) -> Vec<DestinationInfo>;

    /// At least those that a tenant's subscriptions use.
    fn destinations_of(&self, _tenant: &str) -> Vec<DestinationInfo> {
        self.destinations()
    }

    /// Makes [`Self::destinations`] include those of the tenants that this host hasn't loaded.
    fn find_sleeping(&self) -> StoreResult<'_, ()> {
        Box::pin(ready(Ok(())))
    }

    /// Loads the tenant that owns a destination, and keeps it loaded until the result is dropped.
    fn wake<'a>(&'a self, _destination: &'a str) -> StoreResult<'a, Box<dyn Send + Sync>> {
        Box::pin(ready(Ok(Box::new(()) as _)))
    }

    /// Opens a destination for reading. Fails if it has a dead-letter policy itself. Each read
    /// counts as a delivery, so that policy could move the messages away (D-5).
    fn open_reader<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Source>, TextError>>;

    /// The number of messages in a destination, if its broker reports it. Callers may ask for all
    /// destinations concurrently.
    fn depth<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, Option<u64>>;

    /// Whether a broker's own dead-letter policy moves messages to a destination. The broker keeps
    /// their headers, so a sender can forge the headers that describe a rejection. This method asks
    /// the broker, because the configuration may not mention the policy.
    fn is_native<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, bool>;

    /// Describes a subscription. `None` if it doesn't exist.
    fn target(&self, subscription: &str) -> Option<Target>;

    /// Opens a subscription's source, so that a redrive can publish to it. Fails if the broker
    /// reports other readers of the source, because they would get the message too. Also fails if
    /// the broker can't say whether there are any (D-1).
    fn open_publisher<'a>(
        &'a self,
        subscription: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, TextError>>;
}

/// A queue or topic with dead letters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DestinationInfo {
    /// Names the broker, and the queue or topic.
    pub name: String,
    /// The subscriptions that send their rejected messages here. A dead letter from this
    /// destination can only be redriven to one of them (D-3).
    pub subscriptions: Vec<String>,
    /// Whether these subscriptions belong to different tenants.
    pub has_several_tenants: bool,
    /// Whether no subscription sends to it now. It is then read and shown only while it has dead
    /// letters.
    pub is_unused: bool,
    /// Whether its broker can count its messages.
    pub reports_depth: bool,
    /// Whether a removed message stays readable for other programs, because the broker is a log.
    pub keeps_removed_messages: bool,
    /// How long receives may return nothing although messages are available. Zero if an empty
    /// receive proves that there are none.
    pub max_silence: Duration,
}

/// A subscription that dead letters can be redriven to.
pub struct Target {
    /// Its handlers, each as `tenant/name`. They have the same tenant.
    pub handlers: Vec<String>,
    /// Its source, as configured.
    pub source: String,
    /// The topic behind its source, if the source is a broker's subscription to a topic, as in
    /// Pub/Sub. A dead letter's metadata may name the source or this topic as its origin.
    pub topic: Option<String>,
    /// Whether the source keeps messages with the same key in order.
    pub is_ordered: bool,
    /// Whether a redrive can publish to the source.
    pub publishing: Publishing,
    /// The pump that receives its messages and calls its handlers. `None` until it has started.
    pub pump: Option<Arc<Pump>>,
}

impl Target {
    pub(crate) fn tenant(&self) -> &str {
        self.handlers.first().map_or("", |handler| tenant_of(handler))
    }

    /// Whether `name`, the handler in a dead letter's metadata, is valid for this subscription. It
    /// must be one of `handlers`, or `TENANT/*`, which stands for all of them.
    pub(crate) fn has_handler(&self, name: &str) -> bool {
        self.handlers.iter().any(|handler| handler == name) || name == all_handlers(self.tenant())
    }
}

/// Whether a message that is published to a subscription's source reaches that subscription, and no
/// other reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Publishing {
    /// The message reaches only this subscription, as far as the configuration shows.
    Safe,
    /// The message may miss the subscription or reach another reader. The text says why.
    Unsafe(&'static str),
}
