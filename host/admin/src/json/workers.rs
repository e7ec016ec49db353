//! The part of the status about workers. It lists the workers that have failed, the tenants that
//! wait for a scarce resource, and the missing parts of the confinement.

use pumphouse_contract::isolation::{Isolation, IsolationStatus, Shortage};
use pumphouse_contract::ports::TenantStatus;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The problems of the processes that run handlers.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct WorkerReport {
    /// Says if isolation is off, and names each missing part of the confinement.
    pub warnings: Vec<String>,
    /// The last failure of each tenant on each host, since that host started.
    pub failures: Vec<FailedWorker>,
    /// The tenants that wait now, because a host has run short of something.
    pub shortages: Vec<TenantShortage>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct FailedWorker {
    pub tenant: String,
    /// Missing for a single host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// `deadline`, `cpu`, `memory`, `out-of-memory`, `protocol`, `crashed`, `unresponsive` or `killed`.
    pub reason: String,
    /// The reason as a sentence.
    pub detail: String,
    /// How many of the tenant's workers failed for this reason.
    pub times: u64,
    /// In UTC.
    pub at: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct TenantShortage {
    pub tenant: String,
    /// Missing for a single host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// `memory`, `connections`, `threads` or `open-files`.
    pub waits_for: String,
    /// The cause, and what the operator can do.
    pub advice: String,
}

impl WorkerReport {
    /// Describes this host.
    pub(crate) fn new(all: Vec<TenantStatus>, isolation: &IsolationStatus) -> Self {
        let shortages = all.iter().filter_map(TenantShortage::current).collect();
        let failures = all.into_iter().filter_map(FailedWorker::last).collect();
        Self { warnings: warnings(isolation), failures, shortages }
    }

    pub(crate) fn for_tenant(&self, tenant: &str) -> Self {
        Self {
            warnings: self.warnings.clone(),
            failures: self.failures.iter().filter(|it| it.tenant == tenant).cloned().collect(),
            shortages: self.shortages.iter().filter(|it| it.tenant == tenant).cloned().collect(),
        }
    }
}

impl FailedWorker {
    fn last(tenant: TenantStatus) -> Option<Self> {
        let (reason, at) = tenant.workers.last_failure?;
        let (_, times) = tenant.workers.failures.into_iter().find(|(it, _)| *it == reason)?;
        Some(Self {
            tenant: tenant.name,
            host: None,
            reason: reason.label().to_owned(),
            detail: format!("it {reason}"),
            times,
            at: at.rfc3339(),
        })
    }
}

impl TenantShortage {
    fn current(tenant: &TenantStatus) -> Option<Self> {
        let shortage = tenant.workers.waits_for?;
        Some(Self {
            tenant: tenant.name.clone(),
            host: None,
            waits_for: shortage.label().to_owned(),
            advice: tenant
                .workers
                .shortage_cause
                .clone()
                .unwrap_or_else(|| advice(shortage).to_owned()),
        })
    }
}

fn advice(shortage: Shortage) -> &'static str {
    match shortage {
        Shortage::Memory => "give the host more memory, or lower the tenant's concurrency",
        Shortage::Connections => "raise the grant's max_connections, or lower the concurrency",
        Shortage::Threads => "raise the container's pids limit, systemd's TasksMax or `ulimit -u`",
        Shortage::OpenFiles => "raise the host's `ulimit -n`, or systemd's LimitNOFILE",
    }
}

fn warnings(status: &IsolationStatus) -> Vec<String> {
    if status.isolation == Isolation::None {
        return vec!["isolation is off: handlers run in the host's process".to_owned()];
    }
    status.missing.iter().map(|part| format!("workers are not fully confined ({part})")).collect()
}
