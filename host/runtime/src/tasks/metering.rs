//! Exchanges the tenants' usage with the store.

use std::time::Duration;

use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::services::Services;

/// A crash loses the usage of about this time.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long a start waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// Call this before the subscriptions start, so that a restart doesn't lift a used-up quota.
pub(crate) async fn load(Services { metering, registry, .. }: &Services) {
    metering.collect(&registry.active().config);
    // After a failure, `run` tries again.
    let _ = timeout(STORE_TIMEOUT, metering.read_months()).await;
}

/// Runs until `stop` is cancelled, and then saves the remaining usage.
pub(crate) async fn run(services: Services, stop: CancellationToken) {
    let Services { metering, registry, .. } = &services;
    let exchanges = async {
        let mut has_failed = false;
        loop {
            sleep(INTERVAL).await;
            metering.collect(&registry.active().config);

            // A store that is full or read-only can still report the usage.
            let result = metering.save().await.and(metering.read_months().await);
            if let (Err(error), false) = (&result, has_failed) {
                tracing::warn!(%error, "tenants' usage not exchanged with the store; the host keeps it, and tries again");
            }
            has_failed = result.is_err();
        }
    };
    stop.run_until_cancelled(exchanges).await;

    metering.collect(&registry.active().config);
    if let Err(error) = metering.save().await {
        tracing::warn!(%error, "tenants' latest usage lost");
    }
}
