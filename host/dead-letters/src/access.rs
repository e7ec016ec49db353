//! Stops a tenant's dead-letter job if the tenant loses access while the job runs: its API token is
//! revoked, or one of the job's destinations is no longer the tenant's alone.

use std::time::Duration;

use tokio::time::sleep;

use crate::catalog::DestinationInfo;
use crate::context::Context;
use crate::job::Job;

const INTERVAL: Duration = Duration::from_secs(1);

/// Stops the job if its token is revoked, or if a reload takes one of `destinations` away from its
/// tenant. Returns immediately for a job of the operator.
pub(crate) async fn watch(context: &Context, job: &Job, destinations: &[DestinationInfo]) {
    let (Some(owner), Some(name)) = (&job.request.filter.owner, &job.request.token) else { return };
    // Compare hashes, because a new token may reuse the name of a revoked one.
    let mut first_hash = None;

    loop {
        // An error of the store is ignored here. If it lasts, the job stops at its next write.
        if let Ok(tokens) = context.tokens.list_of(owner.tenant.clone()).await {
            let hash = tokens.into_iter().find(|token| token.name == *name).map(|token| token.hash);
            if hash.is_none_or(|hash| *first_hash.get_or_insert_with(|| hash.clone()) != hash) {
                return job.progress.stop("its token was revoked or has expired");
            }
        }

        sleep(INTERVAL).await;
        let owned = context.owner(&owner.tenant).destinations;
        if destinations.iter().any(|destination| !owned.contains(&destination.name)) {
            return job.progress.stop("one of its destinations was removed or is now shared");
        }
    }
}
