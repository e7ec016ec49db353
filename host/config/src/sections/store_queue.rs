//! The queues in the host's store: the destination of rejected messages if the file names none, and
//! the backlogs of tenants on plans.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    BACKLOG, BrokerInfo, ConnectionConfig, Endpoint, Provision, STORE, Section, SinkConfig,
    SourceConfig,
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

/// These connections have no section in the file.
fn connection(key: &'static str) -> Arc<ConnectionConfig> {
    let broker = BrokerInfo {
        reports_depth: true,
        reports_first_delivery: key == BACKLOG,
        max_silence: Duration::ZERO,
        ..BrokerInfo::new(key)
    };
    let (provision, section) = (Provision::Create, Section::default());
    Arc::new(ConnectionConfig { broker, name: None, provision, section })
}

/// Reads all of a tenant's queues. Its endpoint has the tenant's name.
pub(crate) fn reader(tenant: &str) -> SourceConfig {
    SourceConfig::new(Endpoint::new(&connection(STORE), tenant), CAPABILITIES)
}

/// One subscription's queue. Its name is `TENANT/SUBSCRIPTION`, but its address is the tenant's.
pub(crate) fn destination(tenant: &str, subscription: &str) -> SinkConfig {
    let reader = reader(tenant);
    let endpoint = Endpoint { name: format!("{tenant}/{subscription}"), ..reader.endpoint.clone() };
    SinkConfig { endpoint, reader, has_custom_reader: false }
}

/// A tenant's part of a shared subscription. Its endpoint has the name of the shared source, which
/// handlers see, and the shared subscription's name as its short name.
pub(super) fn backlog(subscription: &str, shared: &SourceConfig) -> SourceConfig {
    let endpoint = Endpoint::new(&connection(BACKLOG), &shared.endpoint.name);
    let capabilities = Capabilities {
        max_wait: Duration::from_secs(20),
        max_delay: Duration::from_hours(24 * 365),
        count_advances: true,
        ordering: shared.capabilities.ordering,
        ..CAPABILITIES
    };
    let endpoint = Endpoint { short_name: subscription.to_owned(), ..endpoint };
    SourceConfig { group: shared.group.clone(), ..SourceConfig::new(endpoint, capabilities) }
}
