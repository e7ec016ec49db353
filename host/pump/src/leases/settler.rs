//! Sends settlements to the broker in batches, and retries those that fail.
//!
//! A batch lingers for more settlements (see `linger.rs`).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::ports::{Ordering, SettleError, SettleFailure, Settlement, Source};
use pumphouse_contract::{Clock, Mono};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::keeper::LeaseSettings;
use crate::linger::{Linger, SHORT_LINGER};

/// Maximum number of queued settlements. If the queue is full, finished messages keep counting
/// towards `concurrency`, so the subscription receives less.
const MAX_QUEUED: usize = 1024;
/// The concurrent requests to the broker have room for this many settlements. With fewer, the
/// network's delay would limit the rate.
const MAX_UNANSWERED: usize = 512;
/// The bounds on the number of those requests.
const MIN_REQUESTS: usize = 8;
const MAX_REQUESTS: usize = 256;
/// Delay before the first retry. Three tries then take more than a second: long enough to
/// reconnect on a busy machine.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(300);
/// Each further delay is longer by this factor.
const RETRY_FACTOR: u32 = 3;

/// Why the broker hasn't confirmed a settlement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unsettled {
    /// How the last try failed.
    pub failure: SettleFailure,
    /// The broker's message.
    pub text: String,
    /// Whether there were earlier tries. One of them may have succeeded, with its answer lost.
    pub was_retried: bool,
}

struct Pending {
    settlement: Settlement,
    /// A retry after this time is useless.
    lease_end: Mono,
    done: oneshot::Sender<Result<(), Unsettled>>,
}

/// Passes settlements to the task of the [`Settler`].
pub(super) struct SettleQueue {
    sender: mpsc::Sender<Pending>,
    settler: Arc<Settler>,
    task: JoinHandle<()>,
}

impl SettleQueue {
    pub(super) fn start(
        source: Arc<dyn Source>,
        clock: Arc<dyn Clock>,
        settings: LeaseSettings,
        linger: Arc<Linger>,
    ) -> Self {
        let (sender, queue) = mpsc::channel(MAX_QUEUED);
        let settler = Arc::new(Settler { source, clock, settings, linger });
        Self { sender, settler: settler.clone(), task: tokio::spawn(settler.run(queue)) }
    }

    pub(super) fn stop(&self) {
        self.task.abort();
    }

    /// Waits for room in the queue, calls `on_queued`, and waits for the broker's answer.
    pub(super) async fn settle(
        &self,
        settlement: Settlement,
        lease_end: Mono,
        on_queued: impl FnOnce(),
    ) -> Result<(), Unsettled> {
        let (done, answer) = oneshot::channel();
        let pending = Pending { settlement, lease_end, done };

        // If the task has stopped, `pending` is dropped here, which makes `answer` fail.
        if let Err(TrySendError::Full(pending)) = self.sender.try_send(pending) {
            let _ = Box::pin(self.sender.send(pending)).await;
        }
        on_queued();

        wait_for_answer(answer).await
    }

    /// Sends one batch immediately, without the queue. Each settlement comes with its lease's end.
    pub(super) async fn settle_now(
        &self,
        settlements: Vec<(Settlement, Mono)>,
    ) -> Vec<Result<(), Unsettled>> {
        let (mut batch, mut answers) = (Vec::new(), Vec::new());
        for (settlement, lease_end) in settlements {
            let (done, answer) = oneshot::channel();
            batch.push(Pending { settlement, lease_end, done });
            answers.push(wait_for_answer(answer));
        }

        self.settler.settle(batch).await;
        join_all(answers).await
    }
}

async fn wait_for_answer(
    answer: oneshot::Receiver<Result<(), Unsettled>>,
) -> Result<(), Unsettled> {
    answer.await.unwrap_or_else(|_| {
        let text = "the subscription stopped before it was settled".to_owned();
        Err(Unsettled { failure: SettleFailure::Retry, text, was_retried: false })
    })
}

struct Settler {
    source: Arc<dyn Source>,
    clock: Arc<dyn Clock>,
    settings: LeaseSettings,
    linger: Arc<Linger>,
}

impl Settler {
    /// Runs until the [`SettleQueue`] is stopped or dropped.
    async fn run(self: Arc<Self>, mut queue: mpsc::Receiver<Pending>) {
        let max_requests = MAX_UNANSWERED / self.source.capabilities().settle_batch.max(1);
        let requests = Arc::new(Semaphore::new(max_requests.clamp(MIN_REQUESTS, MAX_REQUESTS)));

        while let Some(first) = queue.recv().await {
            let batch = self.collect(first, &mut queue).await;
            let Ok(permit) = requests.clone().acquire_owned().await else { return };

            let settler = self.clone();
            tokio::spawn(async move {
                settler.settle(batch).await;
                drop(permit);
            });
        }
    }

    /// Collects a batch. Lingers while more settlements are expected.
    async fn collect(&self, first: Pending, queue: &mut mpsc::Receiver<Pending>) -> Vec<Pending> {
        let max = self.source.capabilities().settle_batch;
        let linger = self.max_linger();
        let until = Instant::now() + linger;
        let mut batch = Vec::with_capacity(max.min(64));
        batch.push(first);

        // Yield, so that other calls that have just finished can queue their settlements too. A
        // batch that lingers gets those anyway, and the extra yield would cut the throughput on SQS
        // by a tenth.
        if linger.is_zero() {
            yield_now().await;
        }

        while batch.len() < max {
            if let Ok(next) = queue.try_recv() {
                batch.push(next);
            } else if linger.is_zero() || self.linger.expected_settlements() == 0 {
                break;
            } else {
                match timeout_at(until, queue.recv()).await {
                    Ok(Some(next)) => batch.push(next),
                    Ok(None) | Err(_) => break,
                }
            }
        }
        batch
    }

    fn max_linger(&self) -> Duration {
        match self.source.capabilities().ordering {
            // An ordered source delivers the next message of a key only after this settlement, so
            // lingering delays that message. On an unordered source, no message waits for the
            // settlement, so a short linger is always allowed.
            Ordering::Key => self.linger.max_linger(),
            Ordering::None => self.linger.max_linger().max(SHORT_LINGER),
        }
    }

    /// Settles a batch. Retries what may still succeed.
    async fn settle(&self, mut batch: Vec<Pending>) {
        let mut delay = FIRST_RETRY_DELAY;
        for try_number in 1..=self.settings.settle_tries.max(1) {
            batch = self.send(batch, try_number).await;
            if batch.is_empty() {
                return;
            }
            sleep(delay).await;
            delay = delay.saturating_mul(RETRY_FACTOR);
        }
    }

    /// Sends a batch to the broker. Returns the settlements to retry.
    async fn send(&self, batch: Vec<Pending>, try_number: u32) -> Vec<Pending> {
        let settlements: Vec<_> = batch.iter().map(|one| one.settlement.clone()).collect();
        let request = timeout(self.settings.request_timeout, self.source.settle(settlements));
        let mut results = VecDeque::from(request.await.unwrap_or_default());

        let mut retry = Vec::new();
        for pending in batch {
            match results.pop_front().unwrap_or_else(|| Err(no_answer(&pending))) {
                Err(error) if self.can_retry(&error, &pending, try_number) => {
                    retry.push(Pending { settlement: error.settlement, ..pending });
                }
                Err(SettleError { failure, text, .. }) => {
                    let _ = pending.done.send(Err(Unsettled {
                        failure,
                        text,
                        was_retried: try_number > 1,
                    }));
                }
                Ok(()) => _ = pending.done.send(Ok(())),
            }
        }
        retry
    }

    fn can_retry(&self, error: &SettleError, pending: &Pending, try_number: u32) -> bool {
        error.failure == SettleFailure::Retry
            && try_number < self.settings.settle_tries
            && self.clock.mono() < pending.lease_end
    }
}

fn no_answer(pending: &Pending) -> SettleError {
    SettleError {
        settlement: pending.settlement.clone(),
        failure: SettleFailure::Retry,
        text: "no answer in time".to_owned(),
    }
}
