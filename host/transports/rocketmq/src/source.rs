use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, ReceiveError, ReceiveRequest, SettleError, SettleFailure,
    Settlement, Source,
};
use pumphouse_contract::{Delivery, Receipt};
use tokio::time::Instant;

use crate::attempts::LostAttempts;
use crate::calls::Fault;
use crate::capabilities::{LONGEST_DELAY, LONGEST_WAIT, RECEIVE};
use crate::doubts::Doubts;
use crate::hurry::Hurry;
use crate::incoming::Reading;
use crate::pop::Popper;
use crate::routes::{Broker, Routes};
use crate::settle::Settler;
use crate::{Rocketmq, SourceSpec, capabilities};

/// How long to wait at one broker before trying the next one.
const SLICE: Duration = Duration::from_secs(1);

/// Pause after a broker ended a wait early, to avoid polling it in a tight loop.
const PAUSE: Duration = Duration::from_millis(100);

/// Reads a topic as a consumer group, from all brokers that have it.
///
/// Each receive starts with the next broker. If there is only one, a single pop waits for messages. If there are
/// several, the source first pops from all of them without waiting, and splits the requested number of messages between
/// them. If there are no messages, it waits at one broker after the other, up to a second each. A message may therefore
/// wait a second for each other broker.
pub(crate) struct PopSource {
    popper: Popper,
    routes: Arc<Routes>,
    settler: Settler,
    capabilities: Capabilities,
    turn: AtomicUsize,
    /// A pop can't be cancelled. During a shutdown, new pops don't wait for messages.
    hurry: Hurry,
}

/// The results of several pops.
#[derive(Default)]
struct Caught {
    deliveries: Vec<Delivery>,
    fault: Option<Fault>,
    /// The number of pops that were answered.
    answers: usize,
}

impl Caught {
    fn add(&mut self, result: Result<Vec<Delivery>, Fault>) {
        match result {
            Ok(deliveries) => {
                self.deliveries.extend(deliveries);
                self.answers += 1;
            }
            Err(fault) => self.fault = Some(fault),
        }
    }

    /// Fails only if no broker answered.
    fn into_result(self) -> Result<Vec<Delivery>, Fault> {
        match self.fault {
            Some(fault) if self.answers == 0 => Err(fault),
            _ => Ok(self.deliveries),
        }
    }
}

impl PopSource {
    pub(crate) fn new(rocketmq: &Rocketmq, spec: &SourceSpec) -> Self {
        let (topic, group) = (rocketmq.name(&spec.topic), rocketmq.name(&spec.group));
        let routes = Arc::new(Routes::new(rocketmq, topic.clone().into()));
        let popper = Popper {
            rocketmq: rocketmq.clone(),
            topic: topic.clone().into(),
            group: group.clone().into(),
            tags: spec.tags.as_deref().unwrap_or("*").into(),
            reading: Reading { kind: spec.kind, rejected: spec.rejected },
            lost: LostAttempts::default(),
        };
        let settler = Settler {
            rocketmq: rocketmq.clone(),
            topic,
            group,
            kind: spec.kind,
            routes: Arc::clone(&routes),
            doubts: Doubts::default(),
        };
        Self {
            popper,
            routes,
            settler,
            capabilities: capabilities(spec.kind),
            turn: AtomicUsize::new(0),
            hurry: Hurry::default(),
        }
    }

    async fn poll(&self, ask: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let wait = ask.wait.min(LONGEST_WAIT);
        let (max, lease) = (ask.max.clamp(1, RECEIVE), ask.lease.min(LONGEST_DELAY));
        let until = Instant::now() + wait;
        let result = self.receive_by(until, ReceiveRequest { max, wait, lease }).await;
        let deliveries =
            result.map_err(|fault| fault.kind.receive_error(&*self.popper.topic, fault.text))?;
        if deliveries.is_empty() && !self.hurry.is_on() {
            let left = until.saturating_duration_since(Instant::now());
            tokio::time::sleep(left.min(PAUSE)).await;
        }
        Ok(deliveries)
    }

    async fn receive_by(
        &self,
        until: Instant,
        ask: ReceiveRequest,
    ) -> Result<Vec<Delivery>, Fault> {
        let mut brokers = self.hurry.bound(Instant::now(), self.routes.to_read()).await?;
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let first = turn.checked_rem(brokers.len()).unwrap_or(0);
        brokers.rotate_left(first);
        if let [broker] = brokers.as_slice() {
            return self.pop(broker, ask).await;
        }
        let looked = self.look(&brokers, ask).await;
        if !looked.deliveries.is_empty() || ask.wait.is_zero() {
            return looked.into_result();
        }
        self.wait_in_turn(&brokers, until, ask, looked).await
    }

    /// Pops from all brokers without waiting. Asks at most `ask.max` of them concurrently, so that each can return a
    /// message.
    async fn look(&self, brokers: &[Broker], ask: ReceiveRequest) -> Caught {
        let mut caught = Caught::default();
        for some in brokers.chunks(ask.max) {
            let pops = shares(ask.max, some.len()).zip(some).map(|(max, broker)| {
                self.pop(broker, ReceiveRequest { max, wait: Duration::ZERO, ..ask })
            });
            join_all(pops).await.into_iter().for_each(|result| caught.add(result));
            if !caught.deliveries.is_empty() || self.hurry.is_on() {
                break;
            }
        }
        caught
    }

    async fn wait_in_turn(
        &self,
        brokers: &[Broker],
        until: Instant,
        ask: ReceiveRequest,
        mut caught: Caught,
    ) -> Result<Vec<Delivery>, Fault> {
        for broker in brokers.iter().cycle() {
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() || self.hurry.is_on() {
                break;
            }
            let asked = Instant::now();
            caught.add(self.pop(broker, ReceiveRequest { wait: left.min(SLICE), ..ask }).await);
            if !caught.deliveries.is_empty() || caught.answers == 0 {
                break;
            }
            let early = left.min(PAUSE).saturating_sub(asked.elapsed());
            tokio::time::sleep(early).await;
        }
        caught.into_result()
    }

    async fn pop(&self, broker: &Broker, ask: ReceiveRequest) -> Result<Vec<Delivery>, Fault> {
        let wait = if self.hurry.is_on() { Duration::ZERO } else { ask.wait };
        let request = async {
            self.routes.reach(broker).await?;
            self.popper.pop(broker, ReceiveRequest { wait, ..ask }).await
        };
        let result = self.hurry.bound(Instant::now() + wait, request).await;
        match &result {
            Err(fault) if fault.code.is_none() => self.routes.failed(broker),
            Err(_) => self.routes.doubt(),
            Ok(_) => self.routes.answered(broker),
        }
        result
    }
}

/// Splits a number of messages into parts that differ by at most one.
fn shares(messages: usize, parts: usize) -> impl Iterator<Item = usize> {
    let each = messages.checked_div(parts).unwrap_or(0);
    let more = messages.checked_rem(parts).unwrap_or(0);
    (0..parts).map(move |part| each + usize::from(part < more))
}

impl Source for PopSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn receive(&self, ask: ReceiveRequest) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.poll(ask))
    }

    /// Always fails, because the broker counts an extension as a delivery.
    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let settlement = Settlement { receipt, action: Action::Release(lease) };
        let text = "RocketMQ counts an extension as a delivery".to_owned();
        let refused = SettleError { settlement, failure: SettleFailure::Refused, text };
        Box::pin(std::future::ready(Err(refused)))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(self.settler.settle(batch))
    }

    /// Lets a pop in progress finish its wait, and gives it one more second. If it were dropped earlier, it could still
    /// lease messages. If there is no answer by then, its messages come back when their lease ends, with a higher
    /// count.
    fn interrupt(&self) {
        self.hurry.begin();
    }

    /// Does nothing, because other subscriptions share the connections.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}

#[cfg(test)]
#[path = "source_tests.rs"]
mod tests;
