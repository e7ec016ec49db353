//! The timeline: the last hour of all hosts, minute by minute.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::SubscriptionStatus;
use pumphouse_contract::store::StoreResult;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What the subscriptions have done recently, for the admin API.
pub trait TimelinePort: Send + Sync {
    /// The last measured number of messages in each subscription's source. Asks no broker.
    fn last_depths(&self, tenant: Option<&str>) -> BTreeMap<String, u64>;

    /// The last hour of each of `subscriptions`. The total covers `tenant`, or all tenants if it is
    /// `None`.
    fn chart<'a>(
        &'a self,
        tenant: Option<&'a str>,
        subscriptions: Vec<SubscriptionStatus>,
    ) -> StoreResult<'a, TimelineChart>;
}

/// The last 60 minutes of all hosts.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = LastHour)]
pub struct TimelineChart {
    /// The beginning of the oldest minute, by the store's clock.
    pub start: Timestamp,
    /// All subscriptions that the caller may see.
    pub total: TimelineSeries,
    /// The requested subscriptions. Unknown names are omitted.
    pub subscriptions: BTreeMap<String, TimelineSeries>,
}

/// One value for each minute, oldest first. The last minute is still running, and has only the
/// figures of the host that answers. A subscription's outcomes are the sum of its handlers'.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ActivitySeries)]
pub struct TimelineSeries {
    /// Acknowledgements that the broker or the store has confirmed.
    #[schema(min_items = 60, max_items = 60)]
    pub handled: Vec<u64>,
    /// Calls that answered `defer`.
    #[schema(min_items = 60, max_items = 60)]
    pub deferred: Vec<u64>,
    /// Calls that ended with a fault.
    #[schema(min_items = 60, max_items = 60)]
    pub failed: Vec<u64>,
    /// Messages that the handler or the host rejected.
    #[schema(min_items = 60, max_items = 60)]
    pub rejected: Vec<u64>,
    /// The messages that waited at the end of the minute. Null if that is unknown.
    #[schema(min_items = 60, max_items = 60)]
    pub waiting: Vec<Option<u64>>,
    /// The new versions of the handlers, oldest first.
    pub deployments: Vec<DeploymentMark>,
}

/// An upload, a rollback or a replaced file.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DeploymentMark {
    /// An index into the values of the series.
    #[schema(maximum = 59)]
    pub minute: usize,
    /// The handler's full name.
    pub handler: String,
    /// The beginning of the new version's digest.
    pub version: String,
}
