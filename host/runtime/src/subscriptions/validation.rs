//! Repeats the startup checks, because a deleted or changed queue doesn't always cause an error.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::active::ActiveConfig;
use super::subscription::SubscriptionState;
use crate::connections::{Connections, Validity};

const MIN_INTERVAL: Duration = Duration::from_secs(15);
/// Many subscriptions are checked less often, because brokers limit the rate of these requests.
const INTERVAL_PER_SUBSCRIPTION: Duration = Duration::from_millis(250);

/// Shows the result of each check as the subscription's problem, until the subscription stops.
pub(crate) fn spawn(state: &Arc<SubscriptionState>, active: &ActiveConfig) {
    let subscriptions = u32::try_from(active.config.subscriptions.len()).unwrap_or(u32::MAX);
    let interval = INTERVAL_PER_SUBSCRIPTION.saturating_mul(subscriptions).max(MIN_INTERVAL);
    let checks = repeat(state.clone(), active.connections.clone(), interval);
    tokio::spawn(state.stopping.clone().run_until_cancelled_owned(checks));
}

async fn repeat(state: Arc<SubscriptionState>, connections: Connections, interval: Duration) {
    let name = state.name();
    loop {
        // The jitter spreads the requests of subscriptions that started together.
        sleep(interval.mul_f64(1.0 + rand::random::<f64>() / 2.0)).await;

        // Subscriptions share destinations. `validate` reuses a destination's result if it is newer
        // than `interval`.
        match Box::pin(connections.validate(&state.config, interval)).await {
            Validity::Invalid(problem) => {
                if state.set_broker_problem(Some(problem.clone())) {
                    tracing::warn!(subscription = name, problem, "source or destination changed");
                }
            }
            Validity::Valid => {
                if state.set_broker_problem(None) {
                    tracing::info!(subscription = name, "source and destinations are valid again");
                }
            }
            Validity::Unknown => {}
        }
    }
}
