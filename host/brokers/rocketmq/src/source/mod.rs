//! Receives, acknowledges and releases the messages of a topic.

mod attempts;
mod pop;
mod settle;
mod shutdown;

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

use crate::calls::CallError;
use crate::capabilities::{MAX_DELAY, MAX_RECEIVE_BATCH, MAX_WAIT};
use crate::names::TAGS;
use crate::routing::read::{BrokerNode, ReadRoute};
use crate::settings::{RETRY_PREFIX, split_tags};
use crate::source::attempts::LostAttempts;
use crate::source::pop::Popper;
use crate::source::settle::{Settler, UnconfirmedReleases};
use crate::source::shutdown::ShutdownDeadline;
use crate::{Kind, Rocketmq, SourceSpec, capabilities};

/// How long to wait at one broker before trying the next one.
const MAX_WAIT_PER_BROKER: Duration = Duration::from_secs(1);

/// Pause after a broker ended a wait early, to avoid polling it in a tight loop.
const EMPTY_POLL_PAUSE: Duration = Duration::from_millis(100);

/// How long a receive waits for the acks of messages with unwanted tags, before it returns the
/// wanted messages.
const SKIP_TIMEOUT: Duration = Duration::from_secs(1);

/// Reads a topic as a consumer group, from all brokers that have it.
///
/// If there is only one broker, a single pop waits for messages. If there are several, they take
/// turns at being asked first. The source pops from all of them without waiting, and splits the
/// requested number of messages between them. If it gets none, it waits at one broker after the
/// other, up to a second each. With three brokers, a new message may therefore wait two seconds.
pub(crate) struct PopSource {
    popper: Popper,
    route: Arc<ReadRoute>,
    settler: Settler,
    capabilities: Capabilities,
    next_broker: AtomicUsize,
    /// A pop can't be cancelled. During a shutdown, new pops don't wait for messages.
    shutdown: ShutdownDeadline,
}

/// The results of several pops.
#[derive(Default)]
struct PopResults {
    deliveries: Vec<Delivery>,
    error: Option<CallError>,
    /// The number of pops that were answered.
    responses: usize,
}

impl PopResults {
    fn add(&mut self, result: Result<Vec<Delivery>, CallError>) {
        match result {
            Ok(deliveries) => {
                self.deliveries.extend(deliveries);
                self.responses += 1;
            }
            Err(error) => self.error = Some(error),
        }
    }

    /// Fails only if no broker answered.
    fn into_result(self) -> Result<Vec<Delivery>, CallError> {
        match self.error {
            Some(error) if self.responses == 0 => Err(error),
            _ => Ok(self.deliveries),
        }
    }
}

impl PopSource {
    pub(crate) fn new(rocketmq: &Rocketmq, spec: &SourceSpec) -> Self {
        let (topic, group) = (rocketmq.namespaced(&spec.topic), rocketmq.namespaced(&spec.group));
        let route = Arc::new(ReadRoute::new(rocketmq, topic.clone().into()));
        // Pop from a group's `%RETRY%` topic as from a FIFO topic. If the pop were unordered, the
        // broker would fail to parse that topic's name when it redelivers a message. The message
        // would never return, and the error would also stop redeliveries for other groups.
        let kind = if topic.starts_with(RETRY_PREFIX) { Kind::Fifo } else { spec.kind };
        let popper = Popper {
            rocketmq: rocketmq.clone(),
            topic: topic.clone().into(),
            group: group.clone().into(),
            tags: spec.tags.as_deref().unwrap_or("*").into(),
            kind,
            lost: LostAttempts::default(),
        };
        let settler = Settler {
            rocketmq: rocketmq.clone(),
            topic,
            group,
            kind,
            route: Arc::clone(&route),
            unconfirmed: UnconfirmedReleases::default(),
        };
        Self {
            popper,
            route,
            settler,
            capabilities: capabilities(kind),
            next_broker: AtomicUsize::new(0),
            shutdown: ShutdownDeadline::default(),
        }
    }

    async fn poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let wait = request.wait.min(MAX_WAIT);
        let (max, lease) = (request.max.clamp(1, MAX_RECEIVE_BATCH), request.lease.min(MAX_DELAY));
        let deadline = Instant::now() + wait;
        let result = self.receive_until(deadline, ReceiveRequest { max, wait, lease }).await;
        let deliveries = result.map_err(|error| error.into_receive_error(&self.popper.topic))?;
        if deliveries.is_empty() && !self.shutdown.has_begun() {
            let remaining = deadline.saturating_duration_since(Instant::now());
            tokio::time::sleep(remaining.min(EMPTY_POLL_PAUSE)).await;
        }
        Ok(self.skip_other_tags(deliveries).await)
    }

    /// Acknowledges the messages with a tag that the source doesn't read, and returns the others.
    /// The broker compares only the hashes of tags. For example, `Aa` and `BB` have the same hash,
    /// so a group that reads `Aa` also gets `BB`.
    async fn skip_other_tags(&self, deliveries: Vec<Delivery>) -> Vec<Delivery> {
        let tags = split_tags(&self.popper.tags);
        if tags.is_empty() {
            return deliveries;
        }

        let (selected, others): (Vec<_>, Vec<_>) = deliveries.into_iter().partition(|delivery| {
            delivery.message.headers.text(TAGS).is_none_or(|tag| tags.contains(tag))
        });
        let acks =
            others.into_iter().map(|it| Settlement { receipt: it.receipt, action: Action::Remove });
        // If an acknowledgement fails or takes too long, the message comes back and is skipped
        // again.
        let _ = tokio::time::timeout(SKIP_TIMEOUT, self.settler.settle(acks.collect())).await;
        selected
    }

    async fn receive_until(
        &self,
        deadline: Instant,
        request: ReceiveRequest,
    ) -> Result<Vec<Delivery>, CallError> {
        let mut brokers =
            self.shutdown.limit(Instant::now(), self.route.readable_brokers()).await?;
        let next_broker = self.next_broker.fetch_add(1, Ordering::Relaxed);
        let first = next_broker.checked_rem(brokers.len()).unwrap_or(0);
        brokers.rotate_left(first);
        if let [broker] = brokers.as_slice() {
            return self.pop(broker, request).await;
        }
        let results = self.pop_all(&brokers, request).await;
        if !results.deliveries.is_empty() || request.wait.is_zero() {
            return results.into_result();
        }
        self.poll_round_robin(&brokers, deadline, request, results).await
    }

    /// Pops from the brokers without waiting, until some return messages. Asks at most
    /// `request.max` brokers concurrently, so that each may return at least one message.
    async fn pop_all(&self, brokers: &[BrokerNode], request: ReceiveRequest) -> PopResults {
        let mut results = PopResults::default();
        for chunk in brokers.chunks(request.max) {
            let pops = split_evenly(request.max, chunk.len()).zip(chunk).map(|(max, broker)| {
                self.pop(broker, ReceiveRequest { max, wait: Duration::ZERO, ..request })
            });
            join_all(pops).await.into_iter().for_each(|result| results.add(result));
            if !results.deliveries.is_empty() || self.shutdown.has_begun() {
                break;
            }
        }
        results
    }

    async fn poll_round_robin(
        &self,
        brokers: &[BrokerNode],
        deadline: Instant,
        request: ReceiveRequest,
        mut results: PopResults,
    ) -> Result<Vec<Delivery>, CallError> {
        for broker in brokers.iter().cycle() {
            let remaining = deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() || self.shutdown.has_begun() {
                break;
            }
            let start = Instant::now();
            results.add(
                self.pop(
                    broker,
                    ReceiveRequest { wait: remaining.min(MAX_WAIT_PER_BROKER), ..request },
                )
                .await,
            );
            if !results.deliveries.is_empty() || results.responses == 0 {
                break;
            }
            let pause = remaining.min(EMPTY_POLL_PAUSE).saturating_sub(start.elapsed());
            tokio::time::sleep(pause).await;
        }
        results.into_result()
    }

    async fn pop(
        &self,
        broker: &BrokerNode,
        request: ReceiveRequest,
    ) -> Result<Vec<Delivery>, CallError> {
        let wait = if self.shutdown.has_begun() { Duration::ZERO } else { request.wait };
        let pop = async {
            self.route.probe(broker).await?;
            self.popper.pop(broker, ReceiveRequest { wait, ..request }).await
        };
        let result = self.shutdown.limit(Instant::now() + wait, pop).await;
        match &result {
            Err(error) if error.status.is_none() => self.route.record_failure(broker),
            Err(_) => self.route.invalidate(),
            Ok(_) => self.route.record_success(broker),
        }
        result
    }
}

/// Splits a number of messages into parts that differ by at most one.
fn split_evenly(messages: usize, parts: usize) -> impl Iterator<Item = usize> {
    let each = messages.checked_div(parts).unwrap_or(0);
    let remainder = messages.checked_rem(parts).unwrap_or(0);
    (0..parts).map(move |part| each + usize::from(part < remainder))
}

impl Source for PopSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.poll(request))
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

    /// Begins a shutdown. Lets a pop in progress finish its wait, and gives it one more second. If
    /// we dropped the pop earlier, the broker could still lease messages to it. If there is no
    /// response by then, any such messages come back when their lease ends, with a higher count.
    fn interrupt(&self) {
        self.shutdown.begin();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_split_evenly_between_brokers() {
        for (messages, parts, expected) in
            [(32, 1, vec![32]), (32, 3, vec![11, 11, 10]), (1, 1, vec![1]), (3, 2, vec![2, 1])]
        {
            assert_eq!(split_evenly(messages, parts).collect::<Vec<_>>(), expected);
        }
        assert_eq!(split_evenly(3, 0).count(), 0);
    }

    #[test]
    fn a_receive_fails_only_if_all_brokers_fail() {
        let failed = || Err(CallError::unavailable("unavailable"));
        let mut results = PopResults::default();
        results.add(failed());
        assert!(results.into_result().is_err());
        let mut results = PopResults::default();
        results.add(Ok(Vec::new()));
        results.add(failed());
        assert_eq!(results.into_result().map(|deliveries| deliveries.len()), Ok(0));
    }
}
