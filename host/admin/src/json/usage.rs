//! What tenants have used in a period, on all hosts.

use pumphouse_contract::metering::{Day, Metered};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PeriodUsage {
    /// The period's first day.
    pub since: Day,
    /// The day after its last one.
    pub until: Day,
    /// Only the tenants that have used anything.
    pub tenants: Vec<TenantUsage>,
    /// The value of `after` for the next page. Null on the last page.
    pub next: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TenantUsage {
    pub name: String,
    /// Calls of its handlers, including failed ones. A batch is one call.
    pub calls: u64,
    pub cpu_seconds: f64,
    /// HTTP requests.
    pub requests: u64,
    /// Bytes in HTTP requests and TCP connections.
    pub sent_bytes: u64,
    /// Bytes in the bodies of published messages.
    pub published_bytes: u64,
}

impl From<(String, Metered)> for TenantUsage {
    fn from((name, used): (String, Metered)) -> Self {
        let Metered { calls, requests, sent_bytes, published_bytes, .. } = used;
        let cpu_seconds = used.cpu_micros as f64 / 1e6;
        Self { name, calls, cpu_seconds, requests, sent_bytes, published_bytes }
    }
}
