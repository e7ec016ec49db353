//! Lists the queues and topics that contain dead letters.

use std::collections::BTreeMap;

use pumphouse_broker_common::{Endpoint, SourceConfig};

use super::address::Addresses;
use crate::sections::root::Config;
use crate::sections::subscription::NATIVE;

/// A queue or topic that is named in `dead_letter`, `invalid_message` or `native.dead_letter`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectionDestination {
    /// Its spellings in the file, such as a name and a URL.
    pub endpoints: Vec<Endpoint>,
    /// The source through which the host reads the dead letters.
    pub reader: SourceConfig,
    /// The subscriptions whose rejected messages go there. Maps each one's name to its tenant.
    pub subscriptions: BTreeMap<String, String>,
    /// Whether a broker's own policy moves messages there.
    pub is_native: bool,
}

impl Config {
    /// The rejection destinations by address.
    #[must_use]
    pub fn rejection_destinations(&self) -> BTreeMap<String, RejectionDestination> {
        let addresses = Addresses::new(self);
        let mut all = BTreeMap::new();
        for subscription in &self.subscriptions {
            for (key, sink) in subscription.destinations() {
                let address = addresses.resolve_on_own_connection(&sink.endpoint).to_string();
                let destination = all.entry(address).or_insert_with(|| RejectionDestination {
                    endpoints: Vec::new(),
                    reader: sink.reader.clone(),
                    subscriptions: BTreeMap::new(),
                    is_native: false,
                });

                if !destination.endpoints.contains(&sink.endpoint) {
                    destination.endpoints.push(sink.endpoint.clone());
                }
                let (name, tenant) = (subscription.name.clone(), subscription.tenant.clone());
                destination.subscriptions.insert(name, tenant);
                destination.is_native |= key == NATIVE;
                if sink.has_custom_reader {
                    destination.reader = sink.reader.clone();
                }
            }
        }
        all
    }
}
