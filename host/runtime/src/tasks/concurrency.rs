//! Finds the subscriptions that a higher `concurrency` would make faster: their messages wait
//! because of that limit, while processors are idle. `pumphouse status` and the web UI name these
//! subscriptions.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_sandbox::ProcessorTimes;
use tokio::time::sleep;

use crate::subscriptions::registry::Registry;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// If a smaller share of the processors' time is idle, more concurrent calls would gain little.
const MIN_IDLE_SHARE: f64 = 0.25;

/// Once a second, records for each subscription whether its `concurrency` is the bottleneck. Never
/// returns.
pub(crate) async fn watch(registry: Arc<Registry>) {
    let mut earlier_times = None;
    loop {
        sleep(SAMPLE_INTERVAL).await;
        let times = ProcessorTimes::read();
        let idle_share = times.zip(earlier_times).map(|(now, then)| now.idle_share_since(&then));
        let has_idle_processors = idle_share.is_some_and(|share| share >= MIN_IDLE_SHARE);
        earlier_times = times;

        for subscription in registry.all() {
            let lacks_slots = subscription.pump().is_some_and(|pump| pump.lacks_slots());
            subscription.concurrency_samples.add(lacks_slots && has_idle_processors);
        }
    }
}
