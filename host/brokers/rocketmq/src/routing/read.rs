//! Finds the brokers of a topic that a source reads, and caches the topic's route.

use std::sync::Arc;
use std::time::Duration;

use cheetah_string::CheetahString;
use parking_lot::Mutex;
use pumphouse_broker_common::{ErrorKind, saturating_i32};
use rocketmq_protocol::protocol::route::topic_route_data::TopicRouteData;
use tokio::time::Instant;

use super::{MASTER_ID, MAX_ROUTE_AGE, REFRESH_TIMEOUT, RETRY_DELAY};
use crate::Rocketmq;
use crate::calls::{CallError, fetch_route};
use crate::routing::failed::{FailedBrokers, probe};

/// The bit of a queue's permissions that allows reading.
const READABLE: u32 = 4;

/// One server of a cluster. RocketMQ calls each of them a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BrokerNode {
    pub(crate) name: CheetahString,
    /// `host:port`.
    pub(crate) address: CheetahString,
    /// The number of the topic's queues on this broker.
    pub(crate) queues: i32,
}

/// The brokers of one topic, as last reported by the name server.
pub(crate) struct ReadRoute {
    rocketmq: Rocketmq,
    /// With its namespace.
    topic: CheetahString,
    cache: Mutex<Cache>,
    /// Ensures that only one call at a time asks the name server.
    refresh_lock: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Cache {
    brokers: Arc<[BrokerNode]>,
    /// When to ask the name server again. `None` if it was never asked.
    refresh_at: Option<Instant>,
    /// Whether the next call must ask the name server again, for example because a broker has
    /// failed.
    is_stale: bool,
    failed_brokers: FailedBrokers,
}

impl ReadRoute {
    pub(crate) fn new(rocketmq: &Rocketmq, topic: CheetahString) -> Self {
        Self {
            rocketmq: rocketmq.clone(),
            topic,
            cache: Mutex::default(),
            refresh_lock: tokio::sync::Mutex::default(),
        }
    }

    /// The brokers to read from, at least one. Omits those that failed recently, unless all did.
    ///
    /// # Errors
    /// The name server has no route, and none is known from before.
    pub(crate) async fn readable_brokers(self: &Arc<Self>) -> Result<Vec<BrokerNode>, CallError> {
        let brokers = self.current().await?;
        let cache = self.cache.lock();
        Ok(cache
            .failed_brokers
            .usable(&brokers, |broker| &broker.name)
            .into_iter()
            .cloned()
            .collect())
    }

    /// Finds a broker by name.
    ///
    /// # Errors
    /// The broker isn't in the topic's route.
    pub(crate) async fn broker(self: &Arc<Self>, name: &str) -> Result<BrokerNode, CallError> {
        let find =
            |brokers: &[BrokerNode]| brokers.iter().find(|broker| broker.name == name).cloned();
        let found = find(&self.current().await?);
        if let Some(broker) = found {
            return Ok(broker);
        }
        self.invalidate();
        let unknown = || CallError::unavailable(format!("no route to broker {name}"));
        find(&self.current().await?).ok_or_else(unknown)
    }

    /// If this broker has failed, checks whether it accepts connections again. Otherwise does
    /// nothing.
    ///
    /// # Errors
    /// The broker doesn't accept a connection.
    pub(crate) async fn probe(&self, broker: &BrokerNode) -> Result<(), CallError> {
        let failed = self.cache.lock().failed_brokers.contains(&broker.name);
        if failed { probe(&broker.address).await } else { Ok(()) }
    }

    /// Records that a broker didn't answer. The next call asks the name server again.
    pub(crate) fn record_failure(&self, broker: &BrokerNode) {
        let was_working = {
            let mut cache = self.cache.lock();
            cache.is_stale = true;
            cache.failed_brokers.add(&broker.name)
        };
        if was_working {
            tracing::warn!(topic = %self.topic, broker = %broker.name, "broker not answering");
        }
    }

    pub(crate) fn record_success(&self, broker: &BrokerNode) {
        let had_failed = self.cache.lock().failed_brokers.remove(&broker.name);
        if had_failed {
            tracing::info!(topic = %self.topic, broker = %broker.name, "broker answering again");
        }
    }

    /// Makes the next call ask the name server again.
    pub(crate) fn invalidate(&self) {
        self.cache.lock().is_stale = true;
    }

    /// The current route. If a broker has failed, waits briefly for a new one. If the route is only
    /// old, renews it in the background.
    async fn current(self: &Arc<Self>) -> Result<Arc<[BrokerNode]>, CallError> {
        let (brokers, refresh_at, is_stale) = {
            let cache = self.cache.lock();
            (Arc::clone(&cache.brokers), cache.refresh_at, cache.is_stale)
        };
        if brokers.is_empty() {
            self.refresh(self.rocketmq.timeouts.admin).await?;
            return Ok(Arc::clone(&self.cache.lock().brokers));
        }
        if is_stale {
            let _ = self.refresh(REFRESH_TIMEOUT.min(self.rocketmq.timeouts.admin)).await;
        } else if refresh_at.is_none_or(|refresh_at| refresh_at <= Instant::now()) {
            self.refresh_in_background();
            return Ok(brokers);
        }
        Ok(Arc::clone(&self.cache.lock().brokers))
    }

    fn refresh_in_background(self: &Arc<Self>) {
        // Postpone the next refresh first, so that the following calls don't each start one too.
        self.cache.lock().refresh_at = Some(Instant::now() + RETRY_DELAY);
        let route = Arc::clone(self);
        tokio::spawn(async move { route.refresh(route.rocketmq.timeouts.admin).await });
    }

    /// Asks the name server, or waits for a call that is already asking.
    async fn refresh(&self, timeout: Duration) -> Result<(), CallError> {
        let before = self.cache.lock().refresh_at;
        let refresh_lock = tokio::time::timeout(timeout, self.refresh_lock.lock()).await;
        let Ok(_guard) = refresh_lock else {
            return Err(CallError::unavailable("the name server does not answer"));
        };
        // Another call has asked the name server while we waited for the lock.
        if self.cache.lock().refresh_at != before && !self.cache.lock().brokers.is_empty() {
            return Ok(());
        }
        let response = self.fetch(timeout).await;
        let mut cache = self.cache.lock();
        cache.refresh_at =
            Some(Instant::now() + if response.is_ok() { MAX_ROUTE_AGE } else { RETRY_DELAY });
        cache.is_stale = false;
        match response {
            Ok(brokers) if !brokers.is_empty() => cache.brokers = brokers.into(),
            // Keep the old route. The name server forgets a broker when their connection ends, but
            // the broker may come back at the same address.
            Ok(_) if !cache.brokers.is_empty() => {}
            Ok(_) => return Err(self.missing_error()),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn fetch(&self, timeout: Duration) -> Result<Vec<BrokerNode>, CallError> {
        let route = fetch_route(&self.rocketmq, &self.topic, timeout).await?;
        Ok(route.map(|route| readable_masters(&route)).unwrap_or_default())
    }

    fn missing_error(&self) -> CallError {
        let text = format!("the name server has no readable queue of topic {}", self.topic);
        CallError::new(ErrorKind::Missing, text)
    }
}

/// The master brokers that have readable queues. The host can't receive from replicas, because its
/// POP requests also write to the broker.
fn readable_masters(route: &TopicRouteData) -> Vec<BrokerNode> {
    let queues = route.queue_datas.iter();
    let readable: Vec<_> =
        queues.filter(|data| data.perm() & READABLE != 0 && data.read_queue_nums() > 0).collect();
    let mut brokers: Vec<BrokerNode> = route
        .broker_datas
        .iter()
        .filter_map(|broker| {
            let queue =
                readable.iter().find(|queue| queue.broker_name() == broker.broker_name())?;
            Some(BrokerNode {
                name: broker.broker_name().clone(),
                address: broker.broker_addrs().get(&MASTER_ID)?.clone(),
                queues: saturating_i32(queue.read_queue_nums()),
            })
        })
        .collect();
    brokers.sort_by(|a, b| a.name.cmp(&b.name));
    brokers.dedup_by(|a, b| a.name == b.name);
    brokers
}

#[cfg(test)]
mod tests {
    use rocketmq_protocol::protocol::route::route_data_view::{BrokerData, QueueData};

    use super::*;

    fn queues(name: &str, readable: u32, perm: u32) -> QueueData {
        QueueData::new(name.into(), readable, 8, perm, 0)
    }

    fn broker(name: &str, ids: &[u64]) -> BrokerData {
        let addresses = ids.iter().map(|id| (*id, format!("{name}:{id}").into())).collect();
        BrokerData::new("cluster".into(), name.into(), addresses, None)
    }

    /// Only masters with readable queues, sorted by name.
    #[test]
    fn a_route_names_the_brokers_to_read_from() {
        let route = TopicRouteData {
            queue_datas: vec![
                queues("b", 8, 6),
                queues("a", 1, 4),
                queues("write-only", 8, 2),
                queues("no-queue", 0, 6),
                queues("copy-only", 8, 6),
            ],
            broker_datas: vec![
                broker("b", &[0, 1]),
                broker("a", &[0]),
                broker("write-only", &[0]),
                broker("no-queue", &[0]),
                broker("copy-only", &[1]),
                broker("elsewhere", &[0]),
            ],
            ..TopicRouteData::default()
        };
        let brokers = readable_masters(&route);
        let brokers: Vec<_> = brokers
            .iter()
            .map(|broker| (broker.name.as_str(), broker.address.as_str(), broker.queues))
            .collect();
        assert_eq!(brokers, [("a", "a:0", 1), ("b", "b:0", 8)]);
        assert!(readable_masters(&TopicRouteData::default()).is_empty());
    }
}
