//! Receives messages with `StreamingPull`. The service pushes them, and a buffer keeps them until the pump asks for
//! them.
//!
//! - [`lane`] and [`shelf`] are the buffer. They decide which message is next, and which must be released together.
//!   They make no calls.
//! - [`session`] keeps the stream open.
//! - [`keep`] extends the leases of buffered messages, and releases messages that can't stay.

mod keep;
mod lane;
mod session;
mod shelf;
#[cfg(test)]
mod shelf_tests;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, ReceiveError, ReceiveRequest, SettleError, SettleFailure,
    Settlement, Source,
};
use pumphouse_contract::{Delivery, Lease, Mono, Receipt};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use self::lane::Pushed;
use self::shelf::{Left, Lost, Shelf};
use crate::incoming::{Reading, delivery};
use crate::provision::Channelled;
use crate::pull::in_order;
use crate::settle::{BATCH, LONGEST_DELAY, Settler, ack_id};
use crate::{Pubsub, SourceSpec, capabilities};

/// How much longer a stream's lease is than handlers need, at least. Messages can stay in the buffer for that long
/// without an extension.
const SLACK: Duration = Duration::from_secs(30);

/// How much shorter a lease may be than handlers need, if Pub/Sub allows no longer one.
const TOLERANCE: Duration = Duration::from_secs(2);

pub(crate) struct StreamSource {
    stream: Arc<Stream>,
    capabilities: Capabilities,
    started: AtomicBool,
}

/// The state of the stream.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Link {
    /// The stream is being opened for the first time, or after the service's regular disconnect.
    Opening,
    /// The service is available.
    Up,
    /// The last attempt failed.
    Down(ReceiveError),
    /// The source was closed.
    Closed,
}

struct State {
    shelf: Shelf,
    link: Link,
}

/// Shared by a source and its background task.
struct Stream {
    settler: Settler,
    /// Lets the service transfer the state of a lost stream to the next one.
    client: String,
    /// The maximum number of messages that the service should have outstanding.
    outstanding: usize,
    /// The lease of pushed messages.
    lease: Duration,
    /// Buffered messages are extended when less than this remains of their leases.
    need: Duration,
    reading: Reading,
    state: Mutex<State>,
    /// Notified if a message can be delivered or the link changed.
    changed: Notify,
    /// Allows one request at a time to release messages, to keep their order.
    returning: tokio::sync::Mutex<()>,
    stop: CancellationToken,
    stopped: CancellationToken,
    duplicates: std::sync::atomic::AtomicU64,
}

impl StreamSource {
    pub(crate) fn new(pubsub: &Pubsub, spec: &SourceSpec, found: Channelled) -> Self {
        let capabilities = capabilities(spec.mode, spec.ordered);
        let settler = Settler {
            subscription: pubsub.subscription(&spec.subscription),
            pubsub: pubsub.clone(),
        };
        Self {
            stream: Arc::new(Stream::new(settler, spec)),
            capabilities: Capabilities { count_advances: found.counts, ..capabilities },
            started: AtomicBool::new(false),
        }
    }

    /// Starts the stream with the first receive. A source that is only created must not take messages.
    fn start(&self) {
        if !self.started.swap(true, Ordering::Relaxed) {
            tokio::spawn(self.stream.clone().run());
        }
    }
}

enum Look {
    Found(Vec<Pushed>),
    Nothing { up: bool },
    Failed(ReceiveError),
}

impl Stream {
    fn new(settler: Settler, spec: &SourceSpec) -> Self {
        let lease = spec.lease.saturating_add(spec.lease.max(SLACK));
        let lease = lease.clamp(Duration::from_secs(10), LONGEST_DELAY);
        Self {
            client: format!("pumphouse-{:016x}", rand::random::<u64>()),
            outstanding: spec.concurrency.max(1),
            lease,
            need: spec.lease.saturating_add(settler.pubsub.timeouts.settle),
            reading: Reading { rejected: spec.rejected },
            state: Mutex::new(State {
                shelf: Shelf::new(spec.held, spec.ordered),
                link: Link::Opening,
            }),
            changed: Notify::new(),
            returning: tokio::sync::Mutex::new(()),
            stop: CancellationToken::new(),
            stopped: CancellationToken::new(),
            duplicates: 0.into(),
            settler,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Mono {
        self.settler.pubsub.clock.mono()
    }

    fn name(&self) -> &str {
        &self.settler.subscription
    }

    fn set(&self, link: Link) {
        let mut state = self.state();
        if state.link != Link::Closed && state.link != link {
            state.link = link;
            drop(state);
            self.changed.notify_waiters();
        }
    }

    fn look(&self, max: usize) -> Look {
        let mut state = self.state();
        match &state.link {
            Link::Down(error) => return Look::Failed(error.clone()),
            Link::Closed => return Look::Found(Vec::new()),
            Link::Opening | Link::Up => {}
        }
        let found = state.shelf.take(max, self.now());
        match found.is_empty() {
            true => Look::Nothing { up: state.link == Link::Up },
            false => Look::Found(found),
        }
    }

    /// Returns buffered messages, or waits for some. Until the service has answered, an empty buffer may mean that it
    /// is unavailable. This therefore waits for as long as a request may take.
    async fn receive(
        &self,
        ask: ReceiveRequest,
        wait: Duration,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        let quiet = Instant::now() + wait;
        let answered = Instant::now() + self.settler.pubsub.timeouts.poll_margin;
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            let up = match self.look(ask.max) {
                Look::Found(found) => return Ok(self.hand_over(found, ask.lease).await),
                Look::Failed(error) => return Err(error),
                Look::Nothing { up } => up,
            };
            let until = if up { quiet } else { quiet.max(answered) };
            if timeout_at(until, changed).await.is_err() {
                let text = "the stream was not opened in time".to_owned();
                let late = ReceiveError::Unavailable(self.name().to_owned(), text);
                return if up { Ok(Vec::new()) } else { Err(late) };
            }
        }
    }

    /// Extends leases that are shorter than requested, before it creates the deliveries.
    async fn hand_over(&self, mut found: Vec<Pushed>, lease: Duration) -> Vec<Delivery> {
        let least = lease.min(self.lease.saturating_sub(TOLERANCE));
        let now = self.now();
        let short = |pushed: &Pushed| pushed.until.since(now) < least;
        let ids: Vec<String> =
            found.iter().filter(|one| short(one)).map(|one| one.ack_id().to_owned()).collect();
        if !ids.is_empty() {
            let (tried, until) = self.extend(ids).await;
            found.retain(|one| tried.get(one.ack_id()) != Some(&false));
            for one in found.iter_mut().filter(|one| tried.contains_key(one.ack_id())) {
                one.until = until;
            }
            let lost = tried.into_iter().filter(|(_, extended)| !extended).map(|(id, _)| id);
            let lost: Vec<String> = lost.collect();
            self.give_up(&lost, Lost::Leased).await;
        }
        let deliver = |one: Pushed| {
            let lease = Lease { received: one.at, until: one.until };
            delivery(one.received, lease, self.reading)
        };
        found.into_iter().map(deliver).collect()
    }

    /// Settles messages, and also releases the buffered messages that follow a released one. Needs a separate task:
    /// the caller may give up, but the order of a key depends on the result.
    async fn settle(self: Arc<Self>, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let (mut whole, mut spans) = (Vec::new(), Vec::new());
        for settlement in batch {
            let followers = self.followers(&settlement);
            spans.push(followers.len());
            whole.push(settlement);
            whole.extend(followers);
        }
        let mut answers = Vec::with_capacity(whole.len());
        // Send one request after the other, to keep the order.
        for piece in whole.chunks(BATCH) {
            answers.extend(self.settler.settle(piece.to_vec()).await);
        }
        let mut answers = whole.into_iter().zip(answers);
        let mut heads = Vec::with_capacity(spans.len());
        for followers in spans {
            let Some((settlement, answer)) = answers.next() else { break };
            self.settled(&settlement, answer.as_ref().err().map(|it| it.failure)).await;
            let failed =
                answers.by_ref().take(followers).filter(|(_, answer)| answer.is_err()).count();
            self.say_unreturned(failed);
            heads.push(answer);
        }
        self.changed.notify_waiters();
        heads
    }

    /// The buffered messages that must be released together with this one.
    fn followers(&self, settlement: &Settlement) -> Vec<Settlement> {
        let Action::Release(delay) = settlement.action else { return Vec::new() };
        let ids = self.state().shelf.releasing(&ack_id(&settlement.receipt), delay);
        let action = settlement.action;
        ids.into_iter().map(|id| Settlement { receipt: id.into(), action }).collect()
    }

    async fn settled(&self, settlement: &Settlement, failure: Option<SettleFailure>) {
        let id = ack_id(&settlement.receipt);
        match (settlement.action, failure) {
            (Action::Ack, None) => self.state().shelf.acknowledged(&id, self.now()),
            (Action::Ack, Some(SettleFailure::Retry)) => {}
            (Action::Ack, Some(SettleFailure::Gone)) => self.give_up(&[id], Lost::Free).await,
            (Action::Ack, Some(SettleFailure::Refused)) => self.give_up(&[id], Lost::Leased).await,
            (Action::Release(_), Some(SettleFailure::Retry)) => {
                self.went_back(&id, Left::Still).await
            }
            (Action::Release(_), None | Some(SettleFailure::Gone | SettleFailure::Refused)) => {
                self.went_back(&id, Left::Gone).await;
            }
        }
    }
}

/// The runtime shut down before the settlement ended.
fn unknown(settlement: Settlement) -> Result<(), SettleError> {
    let text = "the host ends".to_owned();
    Err(SettleError { settlement, failure: SettleFailure::Retry, text })
}

impl Source for StreamSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn receive(&self, ask: ReceiveRequest) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        self.start();
        let wait = ask.wait.min(self.capabilities.max_wait);
        Box::pin(self.stream.receive(ask, wait))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        // The emulator would put a message that is released without a delay behind all others of its key.
        let ordered = self.capabilities.ordering == pumphouse_contract::ports::Ordering::Key;
        let batch: Vec<_> = if ordered { batch.into_iter().map(in_order).collect() } else { batch };
        Box::pin(async move {
            let task = tokio::spawn(self.stream.clone().settle(batch.clone()));
            task.await.unwrap_or_else(|_| batch.into_iter().map(unknown).collect())
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(async move {
            let id = ack_id(&receipt);
            let (tried, _) = self.stream.extend(vec![id.clone()]).await;
            if tried.get(&id) == Some(&true) {
                return Ok(());
            }
            let settlement = Settlement { receipt, action: Action::Release(lease) };
            let text = "the lease could not be extended".to_owned();
            Err(SettleError { settlement, failure: SettleFailure::Retry, text })
        })
    }

    /// Stops delivering, and releases buffered messages immediately.
    fn interrupt(&self) {
        self.stream.set(Link::Closed);
        self.stream.stop.cancel();
    }

    fn held(&self) -> usize {
        self.stream.state().shelf.held()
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
