//! Receives messages with `StreamingPull`. The service pushes them, and a buffer keeps them until
//! the host asks for them.
//!
//! - [`lane`] and [`backlog`] are the buffer. They decide which message is next, and which must be
//!   released together. They make no calls.
//! - [`session`] keeps the stream open. It pulls instead while [`deferrals`] clog the stream.
//! - [`leases`] extends the leases of buffered messages, and releases messages that can't stay.

mod backlog;
#[cfg(test)]
mod backlog_tests;
mod deferrals;
mod lane;
mod leases;
mod session;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, ReceiveError, ReceiveRequest, SettleError, SettleFailure,
    Settlement, Source,
};
use pumphouse_contract::{Delivery, Lease, Mono, Receipt};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use self::backlog::{Backlog, LeaseState, ReleaseOutcome};
use self::deferrals::Deferrals;
use self::lane::PushedMessage;
use crate::SourceSpec;
use crate::incoming::to_delivery;
use crate::settle::{MAX_BATCH, MAX_DELAY, Settler, ack_id, with_min_delay};

/// A stream asks for a longer lease than handlers need, so that messages can wait in the buffer
/// without an extension. It doubles the lease, but adds at least this much: 10 s becomes 40 s, and
/// 60 s becomes 120 s. The result is capped at Pub/Sub's maximum.
const MIN_LEASE_SLACK: Duration = Duration::from_secs(30);

/// A lease that began at most this long ago is never extended before delivery. That matters if a
/// handler needs Pub/Sub's longest lease, 600 s. A pushed message always has slightly less left, so
/// every message would otherwise need an extension.
const LEASE_TOLERANCE: Duration = Duration::from_secs(2);

pub(crate) struct StreamSource {
    stream: Arc<Stream>,
    capabilities: Capabilities,
    topic: Option<String>,
    event_source: Arc<EventSource>,
    started: AtomicBool,
}

/// The state of the stream.
#[derive(Debug, Clone, PartialEq, Eq)]
enum StreamStatus {
    /// The stream is being opened for the first time, or again after the service has ended it, as
    /// it regularly does.
    Opening,
    /// The service is available.
    Connected,
    /// The last attempt failed.
    Failed(ReceiveError),
    /// The subscription is paused, so there is no stream.
    Paused,
    /// The source was closed.
    Closed,
}

struct StreamState {
    backlog: Backlog,
    /// The maximum number of messages that the service should have outstanding.
    max_outstanding: usize,
    deferrals: Deferrals,
    /// How long the host's last receive was willing to wait.
    receive_wait: Duration,
    status: StreamStatus,
    /// Cancelled to end the current stream, for a pause or permanently.
    stop: CancellationToken,
}

/// Shared by a source and its background task.
struct Stream {
    settler: Settler,
    /// Lets the service transfer the state of a lost stream to the next one.
    client_id: String,
    /// The lease of pushed messages.
    lease: Duration,
    /// The lease of pulled messages, which is the subscription's acknowledgement deadline.
    pull_lease: Duration,
    /// A buffered message's lease is extended when less than this remains.
    min_remaining: Duration,
    state: Mutex<StreamState>,
    /// Notified if a message can be delivered or the status changed.
    changed: Notify,
    /// Allows one request at a time to release messages, to keep their order.
    release_lock: tokio::sync::Mutex<()>,
    stopped: CancellationToken,
    duplicates: AtomicU64,
}

impl StreamSource {
    pub(crate) fn new(
        settler: Settler,
        spec: &SourceSpec,
        pull_lease: Duration,
        capabilities: Capabilities,
        topic: Option<String>,
        event_source: Arc<EventSource>,
    ) -> Self {
        Self {
            stream: Arc::new(Stream::new(settler, spec, pull_lease)),
            capabilities,
            topic,
            event_source,
            started: AtomicBool::new(false),
        }
    }

    /// Opens the stream at the first receive. The service pushes messages as soon as the stream is
    /// open, and a source that nobody reads must not take any from the subscription.
    fn start(&self) {
        if !self.started.swap(true, Ordering::Relaxed) {
            tokio::spawn(self.stream.clone().run());
        }
    }
}

enum PollResult {
    Ready(Vec<PushedMessage>),
    Empty { is_connected: bool },
    Failed(ReceiveError),
}

impl Stream {
    fn new(settler: Settler, spec: &SourceSpec, pull_lease: Duration) -> Self {
        let lease = spec.lease.saturating_add(spec.lease.max(MIN_LEASE_SLACK));
        let lease = lease.clamp(Duration::from_secs(10), MAX_DELAY);
        let max_outstanding = spec.concurrency.max(1);
        Self {
            client_id: format!("pumphouse-{:016x}", rand::random::<u64>()),
            lease,
            pull_lease,
            min_remaining: spec.lease.saturating_add(settler.pubsub.timeouts.settle),
            state: Mutex::new(StreamState {
                backlog: Backlog::new(
                    spec.max_buffered,
                    spec.ordered,
                    settler.pubsub.message_memory.add_holder(),
                ),
                max_outstanding,
                deferrals: Deferrals::new(max_outstanding),
                receive_wait: Duration::ZERO,
                status: StreamStatus::Opening,
                stop: CancellationToken::new(),
            }),
            changed: Notify::new(),
            release_lock: tokio::sync::Mutex::new(()),
            stopped: CancellationToken::new(),
            duplicates: 0.into(),
            settler,
        }
    }

    fn now(&self) -> Mono {
        self.settler.pubsub.clock.mono()
    }

    fn name(&self) -> &str {
        &self.settler.subscription
    }

    fn set_status(&self, status: StreamStatus) {
        let mut state = self.state.lock();
        let is_stopped = matches!(state.status, StreamStatus::Paused | StreamStatus::Closed);
        if !is_stopped && state.status != status {
            state.status = status;
            drop(state);
            self.changed.notify_waiters();
        }
    }

    /// Ends the current stream. The background task then releases all buffered messages.
    fn stop(&self, status: StreamStatus) {
        let mut state = self.state.lock();
        if state.status != StreamStatus::Closed {
            state.status = status;
        }
        state.stop.cancel();
        drop(state);
        self.changed.notify_waiters();
    }

    fn resume(&self) {
        let mut state = self.state.lock();
        if state.status == StreamStatus::Paused {
            state.status = StreamStatus::Opening;
        }
        drop(state);
        self.changed.notify_waiters();
    }

    fn poll_backlog(&self, max: usize) -> PollResult {
        let mut state = self.state.lock();
        match &state.status {
            StreamStatus::Failed(error) => return PollResult::Failed(error.clone()),
            StreamStatus::Paused | StreamStatus::Closed => return PollResult::Ready(Vec::new()),
            StreamStatus::Opening | StreamStatus::Connected => {}
        }
        let messages = state.backlog.take(max, self.now());
        match messages.is_empty() {
            true => PollResult::Empty { is_connected: state.status == StreamStatus::Connected },
            false => PollResult::Ready(messages),
        }
    }

    /// Returns buffered messages, or waits for some. Until the service has answered, an empty
    /// buffer may mean that the service is unavailable. So in that state, this waits for at least
    /// the timeout `poll_margin`. If there is still no answer, it fails instead of returning
    /// nothing.
    async fn receive(
        &self,
        request: ReceiveRequest,
        wait: Duration,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        self.state.lock().receive_wait = wait;
        let wait_deadline = Instant::now() + wait;
        let connect_deadline = Instant::now() + self.settler.pubsub.timeouts.poll_margin;
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            let is_connected = match self.poll_backlog(request.max) {
                PollResult::Ready(messages) => {
                    return Ok(self.to_deliveries(messages, request.lease).await);
                }
                PollResult::Failed(error) => return Err(error),
                PollResult::Empty { is_connected } => is_connected,
            };
            let until =
                if is_connected { wait_deadline } else { wait_deadline.max(connect_deadline) };
            if timeout_at(until, changed).await.is_err() {
                let text = "the stream was not opened in time".to_owned();
                let error = ReceiveError::Unavailable(self.name().to_owned(), text);
                return if is_connected { Ok(Vec::new()) } else { Err(error) };
            }
        }
    }

    /// Converts messages to deliveries, after extending the leases that are shorter than `lease`. A
    /// message whose extension fails isn't delivered.
    async fn to_deliveries(
        &self,
        mut messages: Vec<PushedMessage>,
        lease: Duration,
    ) -> Vec<Delivery> {
        let min_lease = lease.min(self.lease.saturating_sub(LEASE_TOLERANCE));
        let now = self.now();
        let is_too_short = |pushed: &PushedMessage| pushed.lease_end.since(now) < min_lease;
        let ids: Vec<String> = messages
            .iter()
            .filter(|message| is_too_short(message))
            .map(|message| message.ack_id().to_owned())
            .collect();
        if !ids.is_empty() {
            let (extensions, until) = self.extend(ids).await;
            messages.retain(|message| extensions.get(message.ack_id()) != Some(&false));
            for message in
                messages.iter_mut().filter(|message| extensions.contains_key(message.ack_id()))
            {
                message.lease_end = until;
            }
            let failed = extensions.into_iter().filter(|(_, extended)| !extended).map(|(id, _)| id);
            let failed: Vec<String> = failed.collect();
            self.abandon(&failed, LeaseState::Active).await;
        }
        let deliver = |message: PushedMessage| {
            let lease = Lease { received: message.received_at, until: message.lease_end };
            to_delivery(message.received, lease)
        };
        messages.into_iter().map(deliver).collect()
    }

    /// Acknowledges or releases messages. A release includes the *followers*: the buffered messages
    /// with the same key.
    ///
    /// Run this in a separate task. The caller may stop waiting, but the buffer must still learn
    /// the result, or it couldn't keep the key's order.
    async fn settle(self: Arc<Self>, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let (mut with_followers, mut follower_counts) = (Vec::new(), Vec::new());
        for settlement in batch {
            let followers = self.take_followers(&settlement);
            follower_counts.push(followers.len());
            with_followers.push(settlement);
            with_followers.extend(followers);
        }
        let mut results = Vec::with_capacity(with_followers.len());
        // Send one request after the other, to keep the order.
        for chunk in with_followers.chunks(MAX_BATCH) {
            results.extend(self.settler.settle(chunk.to_vec()).await);
        }
        for (settlement, result) in with_followers.iter().zip(&results) {
            if let (Action::Release(delay), Ok(())) = (settlement.action, result) {
                self.note_releases(1, delay);
            }
        }
        let mut results = with_followers.into_iter().zip(results);
        let mut batch_results = Vec::with_capacity(follower_counts.len());
        for followers in follower_counts {
            let Some((settlement, result)) = results.next() else { break };
            self.record_settlement(&settlement, result.as_ref().err().map(|error| error.failure))
                .await;
            let failed =
                results.by_ref().take(followers).filter(|(_, result)| result.is_err()).count();
            self.log_failed_releases(failed);
            batch_results.push(result);
        }
        self.changed.notify_waiters();
        batch_results
    }

    /// The buffered messages that must be released together with this one.
    fn take_followers(&self, settlement: &Settlement) -> Vec<Settlement> {
        let Action::Release(delay) = settlement.action else { return Vec::new() };
        let ids = self.state.lock().backlog.begin_release(&ack_id(&settlement.receipt), delay);
        let action = settlement.action;
        ids.into_iter().map(|id| Settlement { receipt: id.into(), action }).collect()
    }

    async fn record_settlement(&self, settlement: &Settlement, failure: Option<SettleFailure>) {
        let id = ack_id(&settlement.receipt);
        match (settlement.action, failure) {
            (Action::Remove, None) => self.state.lock().backlog.acknowledge(&id, self.now()),
            (Action::Remove, Some(SettleFailure::Retry)) => {}
            (Action::Remove, Some(SettleFailure::Gone)) => {
                self.abandon(&[id], LeaseState::Expired).await
            }
            (Action::Remove, Some(SettleFailure::Refused)) => {
                self.abandon(&[id], LeaseState::Active).await
            }
            (Action::Release(_), Some(SettleFailure::Retry)) => {
                self.finish_release(&id, ReleaseOutcome::Retry).await
            }
            (Action::Release(_), None | Some(SettleFailure::Gone | SettleFailure::Refused)) => {
                self.finish_release(&id, ReleaseOutcome::Done).await;
            }
        }
    }
}

/// The result of a settlement whose task was ended by the runtime's shutdown.
fn aborted_result(settlement: Settlement) -> Result<(), SettleError> {
    let text = "the host is shutting down".to_owned();
    Err(SettleError { settlement, failure: SettleFailure::Retry, text })
}

impl Source for StreamSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    fn event_source(&self) -> Option<Arc<EventSource>> {
        Some(self.event_source.clone())
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        self.start();
        let wait = request.wait.min(self.capabilities.max_wait);
        Box::pin(self.stream.receive(request, wait))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        // On an ordered subscription, each release gets a delay. Without one, Google's emulator
        // would put the message behind all others of its key.
        let ordered = self.capabilities.ordering == pumphouse_contract::ports::Ordering::Key;
        let batch: Vec<_> =
            if ordered { batch.into_iter().map(with_min_delay).collect() } else { batch };
        Box::pin(async move {
            let task = tokio::spawn(self.stream.clone().settle(batch.clone()));
            task.await.unwrap_or_else(|_| batch.into_iter().map(aborted_result).collect())
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(async move {
            let id = ack_id(&receipt);
            let (extensions, _) = self.stream.extend(vec![id.clone()]).await;
            if extensions.get(&id) == Some(&true) {
                return Ok(());
            }
            let settlement = Settlement { receipt, action: Action::Release(lease) };
            let text = "the lease could not be extended".to_owned();
            Err(SettleError { settlement, failure: SettleFailure::Retry, text })
        })
    }

    /// Stops delivering, and releases buffered messages immediately.
    fn interrupt(&self) {
        self.stream.stop(StreamStatus::Closed);
    }

    fn set_paused(&self, is_paused: bool) {
        if is_paused { self.stream.stop(StreamStatus::Paused) } else { self.stream.resume() }
    }

    /// Another limit needs another stream, so it changes only in large steps.
    fn set_concurrency(&self, messages: usize) {
        let mut state = self.stream.state.lock();
        if messages > state.max_outstanding || messages * 2 < state.max_outstanding {
            state.max_outstanding = messages.next_power_of_two();
            state.deferrals.set_max(messages.next_power_of_two());
            drop(state);
            self.stream.changed.notify_waiters();
        }
    }

    fn buffered(&self) -> usize {
        self.stream.state.lock().backlog.len()
    }

    fn duplicates(&self) -> u64 {
        self.stream.duplicates.load(Ordering::Relaxed)
    }

    /// Returns when all buffered messages are released.
    fn close(&self) -> BoxFuture<'_, ()> {
        self.interrupt();
        Box::pin(async {
            if self.started.swap(true, Ordering::Relaxed) {
                self.stream.stopped.cancelled().await;
            }
        })
    }
}

impl Drop for StreamSource {
    fn drop(&mut self) {
        self.interrupt();
    }
}
