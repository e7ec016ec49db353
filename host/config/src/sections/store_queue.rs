//! The destination of rejected messages if the file names none: a queue in the host's store.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    BrokerInfo, ConnectionConfig, Endpoint, Provision, STORE, Section, SinkConfig, SourceConfig,
};
use pumphouse_contract::ports::{Capabilities, Counter, Ordering};

/// A reader gets each message once, and needs no lease.
const CAPABILITIES: Capabilities = Capabilities {
    system: "pumphouse",
    receive_batch: 128,
    settle_batch: 128,
    max_wait: Duration::from_secs(1),
    max_delay: Duration::ZERO,
    delay_counts_from_receive: false,
    max_lease: Duration::from_hours(12),
    extends_lease: true,
    counter: Counter::Exact,
    count_advances: false,
    ordering: Ordering::None,
    batch_may_share_key: false,
};

/// The connection of the queues in the host's store. It has no section in the file.
fn store_connection() -> Arc<ConnectionConfig> {
    let broker =
        BrokerInfo { reports_depth: true, max_silence: Duration::ZERO, ..BrokerInfo::new(STORE) };
    let (provision, section) = (Provision::Create, Section::default());
    Arc::new(ConnectionConfig { broker, name: None, provision, section })
}

/// Reads all of a tenant's queues. Its endpoint has the tenant's name.
pub(crate) fn reader(tenant: &str) -> SourceConfig {
    SourceConfig::new(Endpoint::new(&store_connection(), tenant), CAPABILITIES)
}

/// One subscription's queue. Its name is `TENANT/SUBSCRIPTION`, but its address is the tenant's.
pub(super) fn destination(tenant: &str, subscription: &str) -> SinkConfig {
    let reader = reader(tenant);
    let endpoint = Endpoint { name: format!("{tenant}/{subscription}"), ..reader.endpoint.clone() };
    SinkConfig { endpoint, reader, has_custom_reader: false }
}
