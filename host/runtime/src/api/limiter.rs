//! Limits each tenant's deployments on this host, so that no tenant can occupy the compiler, the
//! disk or the store.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_admin::DeploymentError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const MAX_IN_PROGRESS: usize = 4;
const MAX_PER_MINUTE: usize = 30;

#[derive(Default)]
pub(super) struct DeploymentLimiter(Mutex<HashMap<String, TenantDeployments>>);

struct TenantDeployments {
    in_progress: Arc<Semaphore>,
    /// When each deployment of the last minute started, oldest first.
    started: VecDeque<Instant>,
}

impl DeploymentLimiter {
    /// Counts a deployment, even if it fails later. It is in progress until the permit is dropped.
    pub(super) fn acquire(&self, tenant: &str) -> Result<OwnedSemaphorePermit, DeploymentError> {
        let mut tenants = self.0.lock();
        let own = tenants.entry(tenant.to_owned()).or_insert_with(|| TenantDeployments {
            in_progress: Arc::new(Semaphore::new(MAX_IN_PROGRESS)),
            started: VecDeque::new(),
        });

        own.started.retain(|start| start.elapsed() < Duration::from_mins(1));
        if own.started.len() >= MAX_PER_MINUTE {
            return Err(DeploymentError::TooFrequent(MAX_PER_MINUTE));
        }

        let permit = own.in_progress.clone().try_acquire_owned();
        let permit = permit.map_err(|_| DeploymentError::TooManyInProgress(MAX_IN_PROGRESS))?;
        own.started.push_back(Instant::now());
        Ok(permit)
    }
}
