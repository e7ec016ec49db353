//! Settles the messages of a pump in batches, with one background task.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{
    Action, Event, Observer, SettleError, SettleFailure, Settlement, Source,
};
use pumphouse_contract::{Clock, Lease, LeaseBudget, Mono};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::progress::Progress;
use crate::received::Received;
use crate::settings::Subscription;

/// Maximum number of queued settlements. If the queue is full, messages keep their slots, so the
/// pump receives less.
const MAX_QUEUED: usize = 1024;
/// Maximum number of concurrent requests to the broker.
const MAX_REQUESTS: usize = 8;
/// Delay before the first retry. Three attempts then take more than a second: long enough to
/// reconnect on a busy machine.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(300);
/// Each further delay is longer by this factor.
const RETRY_FACTOR: u32 = 3;

struct Pending {
    settlement: Settlement,
    lease: Lease,
    queued: Mono,
    done: oneshot::Sender<Result<(), SettleError>>,
}

/// Passes settlements to the [`Settler`].
pub(crate) struct SettleQueue {
    queue: mpsc::Sender<Pending>,
    clock: Arc<dyn Clock>,
}

impl SettleQueue {
    /// Waits until the queue has room and adds a settlement. Await the returned receiver for the
    /// result.
    pub(crate) async fn enqueue(
        &self,
        message: &Received<'_>,
        action: Action,
    ) -> oneshot::Receiver<Result<(), SettleError>> {
        let (done, result) = oneshot::channel();
        let pending = Pending {
            settlement: Settlement { receipt: message.delivery().receipt.clone(), action },
            lease: message.delivery().lease,
            queued: self.clock.mono(),
            done,
        };

        // Boxed, because the queue is rarely full. If the settler has ended, the receiver returns
        // an error.
        let waiting = match self.queue.try_send(pending) {
            Err(TrySendError::Full(pending)) => Some(Box::pin(self.queue.send(pending))),
            Ok(()) | Err(TrySendError::Closed(_)) => None,
        };
        if let Some(waiting) = waiting {
            let _ = waiting.await;
        }
        result
    }
}

/// Collects settlements into batches and sends them to the broker.
pub(crate) struct Settler {
    queue: mpsc::Receiver<Pending>,
    worker: Worker,
    progress: Arc<Progress>,
    requests: Arc<Semaphore>,
}

#[derive(Clone)]
struct Worker {
    source: Arc<dyn Source>,
    observer: Arc<dyn Observer>,
    clock: Arc<dyn Clock>,
    lease: LeaseBudget,
}

impl Settler {
    pub(crate) fn new(subscription: &Subscription, progress: Arc<Progress>) -> (SettleQueue, Self) {
        let (sender, queue) = mpsc::channel(MAX_QUEUED);
        let clock = subscription.clock.clone();
        let worker = Worker {
            source: subscription.source.clone(),
            observer: subscription.observer.clone(),
            clock: clock.clone(),
            lease: subscription.settings.lease,
        };

        let requests = Arc::new(Semaphore::new(MAX_REQUESTS));
        (SettleQueue { queue: sender, clock }, Self { queue, worker, progress, requests })
    }

    /// Runs until the [`SettleQueue`] is dropped.
    pub(crate) async fn run(mut self) {
        while let Some(first) = self.queue.recv().await {
            let batch = self.collect(first).await;
            let Ok(permit) = self.requests.clone().acquire_owned().await else { return };

            let worker = self.worker.clone();
            tokio::spawn(async move {
                worker.settle(batch).await;
                drop(permit);
            });
        }
    }

    /// Collects a batch. Waits briefly for more settlements while messages are still undecided.
    async fn collect(&mut self, first: Pending) -> Vec<Pending> {
        let capabilities = *self.worker.source.capabilities();
        let until = Instant::now() + capabilities.settle_linger;
        let mut batch = Vec::with_capacity(capabilities.settle_batch.min(64));
        batch.push(first);

        // Yield, so that finished calls are collected together. With a linger, the wait below does
        // that, and yielding here too would cost about a tenth of the rate on SQS.
        if capabilities.settle_linger.is_zero() {
            yield_now().await;
        }

        while batch.len() < capabilities.settle_batch {
            if let Ok(next) = self.queue.try_recv() {
                batch.push(next);
            } else if capabilities.settle_linger.is_zero() || self.progress.undecided() == 0 {
                break;
            } else {
                match timeout_at(until, self.queue.recv()).await {
                    Ok(Some(next)) => batch.push(next),
                    Ok(None) | Err(_) => break,
                }
                yield_now().await;
            }
        }
        batch
    }
}

impl Worker {
    /// Settles a batch. Retries what may still succeed.
    async fn settle(&self, mut batch: Vec<Pending>) {
        let mut delay = FIRST_RETRY_DELAY;
        for attempt in 1..=self.lease.settle_tries.max(1) {
            batch = self.attempt(batch, attempt).await;
            if batch.is_empty() {
                return;
            }
            sleep(delay).await;
            delay = delay.saturating_mul(RETRY_FACTOR);
        }
    }

    /// Sends a batch to the broker. Returns the settlements to retry.
    async fn attempt(&self, batch: Vec<Pending>, attempt: u32) -> Vec<Pending> {
        let settlements: Vec<_> = batch.iter().map(|one| one.settlement.clone()).collect();
        let request = timeout(self.lease.settle_timeout, self.source.settle(settlements));
        let mut results = VecDeque::from(request.await.unwrap_or_default());

        let mut retry = Vec::new();
        for pending in batch {
            match results.pop_front().unwrap_or_else(|| Err(no_answer(&pending))) {
                Err(error) if self.can_retry(&error, &pending, attempt) => {
                    retry.push(Pending { settlement: error.settlement, ..pending });
                }
                result => self.finish(pending, result),
            }
        }
        retry
    }

    fn can_retry(&self, error: &SettleError, pending: &Pending, attempt: u32) -> bool {
        error.failure == SettleFailure::Retry
            && attempt < self.lease.settle_tries
            && !pending.lease.left(self.clock.mono()).is_zero()
    }

    fn finish(&self, pending: Pending, result: Result<(), SettleError>) {
        self.observer.record(Event::Settled {
            action: pending.settlement.action.label(),
            failure: result.as_ref().err().map(|error| error.failure),
            took: self.clock.mono().since(pending.queued),
        });
        // Fails if the message's task has been dropped, which is fine.
        let _ = pending.done.send(result);
    }
}

fn no_answer(pending: &Pending) -> SettleError {
    SettleError {
        settlement: pending.settlement.clone(),
        failure: SettleFailure::Retry,
        text: "no answer in time".to_owned(),
    }
}
