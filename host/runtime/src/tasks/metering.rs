//! Exchanges the tenants' usage with the store.

use std::time::Duration;

use futures_util::future::join;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::services::Services;

/// How often the meters are emptied, and how often their usage is saved. So a crash loses the usage
/// of up to twice this time.
const INTERVAL: Duration = Duration::from_secs(1);
/// How often a host reads what the others have used of a quota, if the tenant is idle here.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);
/// How long a start waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// Call this before the subscriptions start, so that a restart doesn't lift a used-up quota.
pub(crate) async fn load(Services { metering, registry, .. }: &Services) {
    metering.collect(&registry.active());
    // After a failure, `run` tries again.
    let _ = timeout(STORE_TIMEOUT, metering.read_months()).await;
}

/// Runs until `stop` is cancelled, and then saves the remaining usage.
pub(crate) async fn run(services: Services, stop: CancellationToken) {
    let collect = || services.metering.collect(&services.registry.active());
    // A separate loop, so that a store that hangs doesn't move usage to the next day.
    let collecting = async {
        loop {
            sleep(INTERVAL).await;
            collect();
        }
    };
    stop.run_until_cancelled(join(collecting, exchange(&services))).await;

    collect();
    if let Err(error) = services.metering.save().await {
        tracing::warn!(%error, "tenants' latest usage lost");
    }
}

/// Never returns.
async fn exchange(Services { metering, store, .. }: &Services) {
    let (mut has_failed, mut all_read_at) = (false, Instant::now());
    loop {
        sleep(INTERVAL).await;
        if store.cluster.is_some() && all_read_at.elapsed() >= IDLE_INTERVAL {
            metering.mark_all_outdated();
            all_read_at = Instant::now();
        }

        // A store that is full or read-only can still report the usage.
        let result = metering.save().await.and(metering.read_months().await);
        if let (Err(error), false) = (&result, has_failed) {
            tracing::warn!(%error, "tenants' usage not saved or read; the host tries again");
        }
        has_failed = result.is_err();
    }
}
