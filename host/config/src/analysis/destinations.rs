//! Lists the queues and topics that contain dead letters.

use std::collections::BTreeMap;

use pumphouse_broker_common::{Endpoint, STORE, SourceConfig};

use super::address::Addresses;
use crate::sections::root::Config;
use crate::sections::store_queue;
use crate::sections::subscription::NATIVE;

/// A queue or topic that is named in `dead_letter`, `invalid_message` or `native.dead_letter`, or a
/// tenant's queues in the host's store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectionDestination {
    /// Its spellings, such as a name and a URL. Empty if no subscription sends to it any more.
    pub endpoints: Vec<Endpoint>,
    /// The source through which the host reads the dead letters.
    pub reader: SourceConfig,
    /// The subscriptions whose rejected messages go there, or may have gone there under an earlier
    /// configuration. Maps each one's name to its tenant.
    pub subscriptions: BTreeMap<String, String>,
    /// Whether a broker's own policy moves messages there.
    pub is_native: bool,
}

impl RejectionDestination {
    fn new(reader: SourceConfig) -> Self {
        Self { endpoints: Vec::new(), reader, subscriptions: BTreeMap::new(), is_native: false }
    }
}

impl Config {
    /// The source that reads a tenant's dead letters in the store, and its address among the
    /// [rejection destinations](Self::rejection_destinations).
    #[must_use]
    pub fn dead_letters_in_store(tenant: &str) -> (String, SourceConfig) {
        (format!("{STORE} {tenant}"), store_queue::reader(tenant))
    }

    /// The tenant whose dead letters in the store have this address.
    #[must_use]
    pub fn tenant_in_address(address: &str) -> Option<&str> {
        address.strip_prefix(STORE)?.strip_prefix(' ')
    }

    /// The rejection destinations by address.
    #[must_use]
    pub fn rejection_destinations(&self) -> BTreeMap<String, RejectionDestination> {
        let addresses = Addresses::new(self);
        let address_of =
            |endpoint: &Endpoint| addresses.resolve_on_own_connection(endpoint).to_string();
        let mut all = BTreeMap::new();
        // The store keeps what it got before a subscription had a `dead_letter`, or was removed. So
        // it is listed for every tenant.
        let store_of = |tenant: &str| {
            let (address, reader) = Self::dead_letters_in_store(tenant);
            (address, RejectionDestination::new(reader))
        };
        all.extend(self.tenants.keys().map(|tenant| store_of(tenant)));

        for subscription in &self.subscriptions {
            let (address, empty) = store_of(&subscription.tenant);
            let in_store = all.entry(address).or_insert(empty);
            in_store.subscriptions.insert(subscription.name.clone(), subscription.tenant.clone());
            if subscription.uses_store_queue() {
                in_store
                    .endpoints
                    .extend(subscription.dead_letter.iter().map(|it| it.endpoint.clone()));
            }

            for (key, sink) in subscription.destinations() {
                let destination = all.entry(address_of(&sink.endpoint));
                let destination =
                    destination.or_insert_with(|| RejectionDestination::new(sink.reader.clone()));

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
