//! What jobs need to know about the host's configuration.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::TextError;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{BoxFuture, Sink, Source};
use pumphouse_contract::routing::all_handlers;
use pumphouse_pump::Pump;

/// The rejection destinations and subscriptions of a host. Errors are texts for the operator.
pub trait Catalog: Send + Sync {
    /// All rejection destinations, sorted by name.
    fn destinations(&self) -> Vec<DestinationInfo>;

    /// Opens a destination for reading. Fails if reading could lose messages (D-5).
    fn open_reader<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Source>, TextError>>;

    /// The number of messages in a destination, if its broker reports it. Callers may ask for all
    /// destinations concurrently.
    fn depth<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, Option<u64>>;

    /// Whether a broker moves messages to a destination unchanged, so that their senders can forge
    /// rejection metadata. Asks the broker, because the configuration may not mention its policy.
    fn is_native<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, bool>;

    /// Describes a subscription. `None` if it doesn't exist.
    fn target(&self, subscription: &str) -> Option<Target>;

    /// Opens a subscription's source for publishing. Fails if its broker knows other readers, or
    /// can't tell (D-1).
    fn open_publisher<'a>(
        &'a self,
        subscription: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, TextError>>;
}

/// A queue or topic with dead letters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DestinationInfo {
    /// The broker, and the queue or topic.
    pub name: String,
    /// The subscriptions whose messages go there. Only they can get its dead letters (D-3).
    pub subscriptions: Vec<String>,
    /// Whether these subscriptions belong to different tenants.
    pub has_several_tenants: bool,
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
    /// The topic of its source, if the source is a subscription to one. A dead letter names either
    /// of the two.
    pub topic: Option<String>,
    /// Whether the source keeps messages with the same key in order.
    pub is_ordered: bool,
    /// Whether a redrive can publish to the source.
    pub publishing: Publishing,
    /// Its pump, if it has started.
    pub pump: Option<Arc<Pump>>,
}

impl Target {
    pub(crate) fn tenant(&self) -> &str {
        self.handlers.first().map_or("", |handler| tenant_of(handler))
    }

    /// Whether its dead letters can name this handler: one that it lists, or `TENANT/*`.
    pub(crate) fn has_handler(&self, name: &str) -> bool {
        self.handlers.iter().any(|handler| handler == name) || name == all_handlers(self.tenant())
    }
}

/// Whether a message that is published to a subscription's source reaches that subscription, and no
/// other reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Publishing {
    /// It does, as far as the configuration shows.
    Safe,
    /// It doesn't, for this reason.
    Unsafe(&'static str),
}
