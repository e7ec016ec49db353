//! Finds the brokers of a topic that a source reads.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cheetah_string::CheetahString;
use rocketmq_protocol::protocol::route::topic_route_data::TopicRouteData;
use tokio::time::Instant;

use pumphouse_transport::ErrorKind;

use crate::calls::Fault;
use crate::resting::{Resting, reach};
use crate::{Rocketmq, request};

/// Maximum age of a route before the name server is asked again.
pub(crate) const FRESH: Duration = Duration::from_secs(30);

/// How soon the name server is asked again after a failure.
pub(crate) const AGAIN: Duration = Duration::from_secs(5);

/// How long a call waits for a new route if it has an old one.
pub(crate) const PATIENCE: Duration = Duration::from_secs(2);

/// The id of a master. Replicas have higher ids.
pub(crate) const MASTER: u64 = 0;

const READABLE: u32 = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Broker {
    pub(crate) name: CheetahString,
    /// `host:port`.
    pub(crate) address: CheetahString,
    /// The number of the topic's queues on this broker.
    pub(crate) queues: i32,
}

/// The brokers of one topic, as last reported by the name server.
pub(crate) struct Routes {
    rocketmq: Rocketmq,
    /// With its namespace.
    topic: CheetahString,
    known: Mutex<Known>,
    /// Ensures that only one call at a time asks the name server.
    asking: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Known {
    brokers: Arc<[Broker]>,
    /// When to ask the name server again. `None` if it was never asked.
    due: Option<Instant>,
    /// Whether a broker has failed since the last answer.
    doubted: bool,
    resting: Resting,
}

impl Routes {
    pub(crate) fn new(rocketmq: &Rocketmq, topic: CheetahString) -> Self {
        Self {
            rocketmq: rocketmq.clone(),
            topic,
            known: Mutex::default(),
            asking: tokio::sync::Mutex::default(),
        }
    }

    /// The brokers to read from, at least one. Omits those that failed recently, unless all did.
    ///
    /// # Errors
    /// The name server has no route, and none is known from before.
    pub(crate) async fn to_read(self: &Arc<Self>) -> Result<Vec<Broker>, Fault> {
        let brokers = self.current().await?;
        let known = self.known();
        Ok(known.resting.awake(&brokers, |it| &it.name).into_iter().cloned().collect())
    }

    /// Finds a broker by name.
    ///
    /// # Errors
    /// The broker isn't in the topic's route.
    pub(crate) async fn broker(self: &Arc<Self>, name: &str) -> Result<Broker, Fault> {
        let find = |brokers: &[Broker]| brokers.iter().find(|it| it.name == name).cloned();
        let found = find(&self.current().await?);
        if let Some(broker) = found {
            return Ok(broker);
        }
        self.doubt();
        let unknown = || Fault::unavailable(format!("no route leads to broker {name}"));
        find(&self.current().await?).ok_or_else(unknown)
    }

    /// Checks whether a broker that failed accepts connections again. Doesn't check other brokers.
    ///
    /// # Errors
    /// The broker doesn't accept a connection.
    pub(crate) async fn reach(&self, broker: &Broker) -> Result<(), Fault> {
        let failed = self.known().resting.has(&broker.name);
        if failed { reach(&broker.address).await } else { Ok(()) }
    }

    /// Records that a broker didn't answer. The next call asks the name server again.
    pub(crate) fn failed(&self, broker: &Broker) {
        let new = {
            let mut known = self.known();
            known.doubted = true;
            known.resting.add(&broker.name)
        };
        if new {
            tracing::warn!(topic = %self.topic, broker = %broker.name, "broker not answering");
        }
    }

    pub(crate) fn answered(&self, broker: &Broker) {
        let again = self.known().resting.remove(&broker.name);
        if again {
            tracing::info!(topic = %self.topic, broker = %broker.name, "broker answering again");
        }
    }

    /// Makes the next call ask the name server again.
    pub(crate) fn doubt(&self) {
        self.known().doubted = true;
    }

    /// The current route. If a broker has failed, waits briefly for a new one. If the route is only old, renews it in
    /// the background.
    async fn current(self: &Arc<Self>) -> Result<Arc<[Broker]>, Fault> {
        let (brokers, due, doubted) = {
            let known = self.known();
            (Arc::clone(&known.brokers), known.due, known.doubted)
        };
        if brokers.is_empty() {
            self.ask(self.rocketmq.timeouts.admin).await?;
            return Ok(Arc::clone(&self.known().brokers));
        }
        if doubted {
            let _ = self.ask(PATIENCE.min(self.rocketmq.timeouts.admin)).await;
        } else if due.is_none_or(|due| due <= Instant::now()) {
            self.ask_meanwhile();
            return Ok(brokers);
        }
        Ok(Arc::clone(&self.known().brokers))
    }

    fn ask_meanwhile(self: &Arc<Self>) {
        // Later calls must not ask too.
        self.known().due = Some(Instant::now() + AGAIN);
        let routes = Arc::clone(self);
        tokio::spawn(async move { routes.ask(routes.rocketmq.timeouts.admin).await });
    }

    /// Asks the name server, or waits for a call that is already asking.
    async fn ask(&self, limit: Duration) -> Result<(), Fault> {
        let before = self.known().due;
        let asking = tokio::time::timeout(limit, self.asking.lock()).await;
        let Ok(_asking) = asking else {
            return Err(Fault::unavailable("the name server does not answer"));
        };
        let known = || self.known();
        if known().due != before && !known().brokers.is_empty() {
            return Ok(());
        }
        let answer = self.question(limit).await;
        let mut known = self.known();
        known.due = Some(Instant::now() + if answer.is_ok() { FRESH } else { AGAIN });
        known.doubted = false;
        match answer {
            Ok(brokers) if !brokers.is_empty() => known.brokers = brokers.into(),
            // The name server forgets a broker when their connection ends. The broker may come back at the same
            // address.
            Ok(_) if !known.brokers.is_empty() => {}
            Ok(_) => return Err(self.missing()),
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    async fn question(&self, limit: Duration) -> Result<Vec<Broker>, Fault> {
        let route = request::route(&self.rocketmq, &self.topic, limit).await?;
        Ok(route.map(|route| readable(&route)).unwrap_or_default())
    }

    fn missing(&self) -> Fault {
        Fault {
            kind: ErrorKind::Missing,
            text: format!("the name server has no readable queue of topic {}", self.topic),
            code: None,
        }
    }

    fn known(&self) -> std::sync::MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The masters that have readable queues. Replicas can't serve a pop, because it also writes.
fn readable(route: &TopicRouteData) -> Vec<Broker> {
    let queues = route.queue_datas.iter();
    let read: Vec<_> =
        queues.filter(|it| it.perm() & READABLE != 0 && it.read_queue_nums() > 0).collect();
    let mut brokers: Vec<Broker> = route
        .broker_datas
        .iter()
        .filter_map(|it| {
            let queue = read.iter().find(|queue| queue.broker_name() == it.broker_name())?;
            Some(Broker {
                name: it.broker_name().clone(),
                address: it.broker_addrs().get(&MASTER)?.clone(),
                queues: i32::try_from(queue.read_queue_nums()).unwrap_or(i32::MAX),
            })
        })
        .collect();
    brokers.sort_by(|one, other| one.name.cmp(&other.name));
    brokers.dedup_by(|one, other| one.name == other.name);
    brokers
}

#[cfg(test)]
#[path = "routes_tests.rs"]
mod tests;
