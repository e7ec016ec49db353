//! What the status says about workers: which have failed, and which protection is missing.

use pumphouse_contract::isolation::{Isolation, IsolationStatus};
use pumphouse_contract::ports::{TenantStatus, Tenants};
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

impl WorkerReport {
    /// Describes this host.
    pub(crate) fn new(tenants: &dyn Tenants) -> Self {
        let failures = tenants.list().into_iter().filter_map(FailedWorker::last).collect();
        Self { warnings: warnings(&tenants.isolation()), failures }
    }

    pub(crate) fn retain_tenant(&mut self, tenant: &str) {
        self.failures.retain(|failure| failure.tenant == tenant);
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

fn warnings(status: &IsolationStatus) -> Vec<String> {
    if status.isolation == Isolation::None {
        return vec!["isolation is off: handlers run in the host's process".to_owned()];
    }
    status.missing.iter().map(|part| format!("workers are not fully confined ({part})")).collect()
}
