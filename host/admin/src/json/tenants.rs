//! Tenants and handlers with their limits and usage.

use std::collections::BTreeMap;

use pumphouse_contract::Usage;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TenantList {
    pub tenants: Vec<Tenant>,
    /// The value of `after` for the next page. `None` on the last page.
    pub next: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HandlerList {
    pub handlers: Vec<HandlerDetails>,
    pub next: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Tenant {
    pub name: String,
    /// Null for a tenant in the configuration file.
    pub plan: Option<String>,
    /// `active`, `suspended` or `erasing`.
    pub state: String,
    /// Why its messages don't get done: the condition of a subscription, such as `failing` or
    /// `undeployed`. Null unless a host has loaded the tenant.
    pub condition: Option<String>,
    /// The messages that wait for a tenant on a plan, including those in progress.
    pub backlog: Option<u64>,
    /// Whether one of the subscriptions of a tenant on a plan is paused.
    pub is_paused: bool,
    pub handlers: usize,
    /// Handlers whose file on disk isn't the version in use.
    pub problems: usize,
    pub limits: BTreeMap<String, String>,
    pub weight: u32,
    pub running: usize,
    pub waiting: usize,
    pub throttled: bool,
    /// `memory`, `threads` or `open-files`, if the tenant waits because this host is short of it.
    pub waits_for: Option<String>,
    pub usage: UsageJson,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Handler)]
pub struct HandlerDetails {
    pub name: String,
    pub tenant: String,
    pub digest: String,
    pub component: String,
    pub problem: Option<String>,
    pub instances: Option<String>,
    pub limits: BTreeMap<String, String>,
    /// Names and servers, but never secret values.
    pub grants: Vec<String>,
    pub usage: UsageJson,
}

/// Resource usage in JSON.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UsageJson {
    pub calls: u64,
    pub acks: u64,
    pub defers: u64,
    pub rejects: u64,
    pub faults: BTreeMap<String, u64>,
    pub limit_trips: BTreeMap<String, u64>,
    pub dropped: u64,
    /// The sum of the durations of all calls.
    pub duration_seconds: f64,
    /// The duration of the longest call.
    pub duration_peak_seconds: f64,
    pub cpu_seconds: f64,
    pub wait_seconds: f64,
    pub memory_peak_bytes: u64,
    pub memory_recent_peak_bytes: u64,
    pub host_calls: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub log_lines: u64,
    pub log_bytes: u64,
    pub log_dropped: u64,
    pub instances: u64,
    pub instances_peak: u64,
}

impl From<Usage> for UsageJson {
    fn from(usage: Usage) -> Self {
        let faults =
            usage.fault_kinds().map(|(kind, faults)| (kind.label().to_owned(), faults)).collect();
        let limit_trips =
            usage.limit_trips().map(|(limit, trips)| (limit.to_owned(), trips)).collect();
        Self {
            calls: usage.calls,
            acks: usage.acks,
            defers: usage.defers,
            rejects: usage.rejects,
            faults,
            limit_trips,
            dropped: usage.dropped,
            duration_seconds: usage.duration.as_secs_f64(),
            duration_peak_seconds: usage.duration_peak.as_secs_f64(),
            cpu_seconds: usage.cpu.as_secs_f64(),
            wait_seconds: usage.waited.as_secs_f64(),
            memory_peak_bytes: usage.memory_peak,
            memory_recent_peak_bytes: usage.memory_recent_peak,
            host_calls: usage.host_calls,
            bytes_in: usage.bytes_in,
            bytes_out: usage.bytes_out,
            log_lines: usage.log_lines,
            log_bytes: usage.log_bytes,
            log_dropped: usage.log_dropped,
            instances: usage.instances,
            instances_peak: usage.instances_peak,
        }
    }
}
