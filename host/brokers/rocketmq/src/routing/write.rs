//! Chooses the queue to which a message is published. A topic has several queues, which can be on
//! different brokers. This module caches the route that lists them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cheetah_string::CheetahString;
use parking_lot::Mutex;
use pumphouse_broker_common::{ErrorKind, saturating_i32};
use rocketmq_client_rust::JavaHashCode;
use rocketmq_protocol::protocol::route::topic_route_data::TopicRouteData;
use tokio::time::Instant;

use super::{MASTER_ID, MAX_ROUTE_AGE, REFRESH_TIMEOUT, RETRY_DELAY};
use crate::Rocketmq;
use crate::calls::{CallError, fetch_brokers, fetch_route};
use crate::routing::failed::{FailedBrokers, probe};

/// The bit of a queue's permissions that allows writing.
const WRITABLE: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Queue {
    pub(crate) broker: CheetahString,
    /// `host:port`.
    pub(crate) address: CheetahString,
    pub(crate) number: i32,
}

/// The writable queues of a topic, as last reported by the name server.
pub(crate) struct WriteRoute {
    rocketmq: Rocketmq,
    /// With its namespace.
    topic: CheetahString,
    cache: Mutex<Cache>,
    /// Ensures that only one call at a time asks the name server.
    refresh_lock: tokio::sync::Mutex<()>,
    next: AtomicUsize,
}

#[derive(Default)]
struct Cache {
    queues: Arc<[Queue]>,
    /// When to ask the name server again. `None` means immediately.
    refresh_at: Option<Instant>,
    failed_brokers: FailedBrokers,
}

impl WriteRoute {
    pub(crate) fn new(rocketmq: &Rocketmq, topic: CheetahString) -> Self {
        Self {
            rocketmq: rocketmq.clone(),
            topic,
            cache: Mutex::default(),
            refresh_lock: tokio::sync::Mutex::default(),
            // Hosts that start together should begin with different queues.
            next: AtomicUsize::new(rand::random::<u16>().into()),
        }
    }

    /// The queue for a message group, which is RocketMQ's ordering key. It is chosen like
    /// `SelectMessageQueueByHash` in the Java client: the group's hash modulo the number of queues.
    /// The group moves to another queue if the number changes, for example because a broker is
    /// down.
    pub(crate) async fn queue_for_group(&self, group: &str) -> Result<Queue, CallError> {
        let queues = self.current().await?;
        let hash = usize::try_from(i64::from(group.java_hash_code()).unsigned_abs());
        let index = hash.unwrap_or_default().checked_rem(queues.len());
        index.and_then(|index| queues.get(index).cloned()).ok_or_else(not_writable_error)
    }

    /// Chooses queues round-robin, over all brokers. Skips brokers that failed recently, unless all
    /// did.
    pub(crate) async fn next(&self) -> Result<Queue, CallError> {
        let queues = self.current().await?;
        let cache = self.cache.lock();
        let usable = cache.failed_brokers.usable(&queues, |queue| &queue.broker);
        let index = self.next.fetch_add(1, Ordering::Relaxed).checked_rem(usable.len());
        index
            .and_then(|index| usable.get(index).map(|&queue| queue.clone()))
            .ok_or_else(not_writable_error)
    }

    /// Records that a publish failed. The next one asks the name server again.
    pub(crate) fn record_failure(&self, queue: &Queue, error: &CallError) {
        let mut cache = self.cache.lock();
        cache.refresh_at = None;
        if matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Throttled | ErrorKind::Denied) {
            cache.failed_brokers.add(&queue.broker);
        }
    }

    pub(crate) fn record_success(&self, queue: &Queue) {
        self.cache.lock().failed_brokers.remove(&queue.broker);
    }

    /// If the queue's broker has failed, checks whether it accepts connections again. Otherwise
    /// does nothing.
    pub(crate) async fn probe(&self, queue: &Queue) -> Result<(), CallError> {
        let failed = self.cache.lock().failed_brokers.contains(&queue.broker);
        if failed { probe(&queue.address).await } else { Ok(()) }
    }

    async fn current(&self) -> Result<Arc<[Queue]>, CallError> {
        if let Some(queues) = self.cached_if_fresh() {
            return Ok(queues);
        }
        let previous = Arc::clone(&self.cache.lock().queues);
        let full_timeout = self.rocketmq.timeouts.publish;
        let timeout =
            if previous.is_empty() { full_timeout } else { REFRESH_TIMEOUT.min(full_timeout / 2) };
        let Ok(_guard) = tokio::time::timeout(timeout, self.refresh_lock.lock()).await else {
            return Err(CallError::unavailable("the name server does not answer"));
        };
        if let Some(queues) = self.cached_if_fresh() {
            return Ok(queues);
        }
        match self.fetch(timeout, &previous).await {
            Ok(queues) => {
                let queues: Arc<[Queue]> = queues.into();
                let mut cache = self.cache.lock();
                cache.refresh_at = Some(Instant::now() + MAX_ROUTE_AGE);
                cache.queues = Arc::clone(&queues);
                Ok(queues)
            }
            // Keep the old route: a broker may be back at the same address before the name server
            // knows.
            Err(error) if error.kind != ErrorKind::Missing && !previous.is_empty() => {
                self.cache.lock().refresh_at = Some(Instant::now() + RETRY_DELAY);
                Ok(previous)
            }
            Err(error) => {
                self.cache.lock().queues = Arc::default();
                Err(error)
            }
        }
    }

    fn cached_if_fresh(&self) -> Option<Arc<[Queue]>> {
        let cache = self.cache.lock();
        let is_fresh = cache.refresh_at.is_some_and(|refresh_at| refresh_at > Instant::now())
            && !cache.queues.is_empty();
        is_fresh.then(|| Arc::clone(&cache.queues))
    }

    async fn fetch(&self, timeout: Duration, previous: &[Queue]) -> Result<Vec<Queue>, CallError> {
        match fetch_route(&self.rocketmq, &self.topic, timeout).await? {
            Some(route) => writable_queues(&route),
            None => Err(self.explain_missing_route(timeout, previous).await),
        }
    }

    /// Returns the error for a topic without a route. The topic isn't necessarily missing: it may
    /// exist on a broker that is down, because the name server forgets the topics of such a broker.
    async fn explain_missing_route(&self, timeout: Duration, previous: &[Queue]) -> CallError {
        let brokers = match fetch_brokers(&self.rocketmq, timeout).await {
            Ok(brokers) => brokers,
            Err(error) => return error,
        };
        let gone = previous
            .iter()
            .find(|queue| brokers.iter().all(|broker| *broker.broker_name() != queue.broker));
        match gone {
            Some(queue) => {
                CallError::unavailable(format!("broker {} is unavailable", queue.broker))
            }
            None if brokers.is_empty() => {
                CallError::unavailable("the name server knows no brokers")
            }
            None => CallError::new(
                ErrorKind::Missing,
                format!("the name server has no topic {}", self.topic),
            ),
        }
    }
}

/// The writable queues, in the same order as in the Java client.
fn writable_queues(route: &TopicRouteData) -> Result<Vec<Queue>, CallError> {
    let mut data: Vec<_> = route.queue_datas.iter().collect();
    data.retain(|entry| entry.perm() & WRITABLE != 0 && entry.write_queue_nums() > 0);
    if data.is_empty() {
        return Err(not_writable_error());
    }
    data.sort_by(|a, b| a.broker_name().cmp(b.broker_name()));
    let mut queues = Vec::new();
    for entry in data {
        let has_name = |name: &CheetahString| name == entry.broker_name();
        let broker = route.broker_datas.iter().find(|broker| has_name(broker.broker_name()));
        let Some(address) = broker.and_then(|entry| entry.broker_addrs().get(&MASTER_ID)) else {
            continue;
        };
        let count = saturating_i32(entry.write_queue_nums());
        queues.extend((0..count).map(|number| Queue {
            broker: entry.broker_name().clone(),
            address: address.clone(),
            number,
        }));
    }
    if queues.is_empty() {
        return Err(CallError::unavailable("no master broker is available"));
    }
    Ok(queues)
}

fn not_writable_error() -> CallError {
    CallError::new(ErrorKind::Denied, "the topic has no writable queue")
}
