//! Receives messages from a queue, and settles them: removes them, or releases them for another
//! delivery.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    SettleFailure, Settlement, Source,
};
use pumphouse_contract::{BrokerCount, Count, Delivery, Receipt};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::backend::Backend;
use crate::error::{NO_SUCH_QUEUE, StorageError};
use crate::limits::{MAX_BATCH, MAX_DELAY, MAX_LEASE, MAX_WAIT};
use crate::queue::Queue;
use crate::queue::index::TakenMessage;
use crate::queue::settle::{DeliveryId, Failure, SettleResult};

/// The capabilities of the embedded broker's queues.
pub const CAPABILITIES: Capabilities = Capabilities {
    system: "pumphouse",
    receive_batch: MAX_BATCH,
    settle_batch: MAX_BATCH,
    max_wait: MAX_WAIT,
    max_delay: MAX_DELAY,
    delay_counts_from_receive: false,
    max_lease: MAX_LEASE,
    extends_lease: true,
    counter: Counter::Exact,
    count_advances: true,
    ordering: Ordering::Key,
    batch_may_share_key: false,
};

pub(crate) struct QueueSource {
    backend: Arc<Backend>,
    name: String,
    queue: OnceLock<Arc<Queue>>,
    interrupted: CancellationToken,
    is_paused: watch::Sender<bool>,
}

impl QueueSource {
    pub(crate) fn new(backend: Arc<Backend>, name: &str) -> Self {
        Self {
            backend,
            name: name.to_owned(),
            queue: OnceLock::new(),
            interrupted: CancellationToken::new(),
            is_paused: watch::Sender::new(false),
        }
    }

    fn queue(&self) -> Option<&Arc<Queue>> {
        match self.queue.get() {
            Some(queue) => Some(queue),
            None => {
                let queue = self.backend.queues.get(&self.name)?;
                Some(self.queue.get_or_init(|| queue))
            }
        }
    }

    fn unavailable(&self, error: &StorageError) -> ReceiveError {
        ReceiveError::Unavailable(self.name.clone(), error.to_string())
    }

    async fn long_poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let missing = || ReceiveError::Missing(self.name.clone(), NO_SUCH_QUEUE.into());
        let queue = self.queue().ok_or_else(missing)?;
        if request.lease > MAX_LEASE {
            let text = format!("a lease of {:?} is longer than 12 hours", request.lease);
            return Err(ReceiveError::Other(self.name.clone(), text));
        }

        let request = ReceiveRequest { max: request.max.clamp(1, MAX_BATCH), ..request };
        let clock = self.backend.clock.as_ref();
        let deadline = clock.mono().plus(request.wait.min(MAX_WAIT));
        let mut is_paused = self.is_paused.subscribe();

        loop {
            if *is_paused.borrow_and_update() {
                return Ok(Vec::new());
            }

            // Register for the signal before checking the queue, so that no change in between goes
            // unnoticed.
            let mut changed = pin!(queue.changed());
            changed.as_mut().enable();
            let taken = self
                .backend
                .take(queue, request)
                .await
                .map_err(|error| self.unavailable(&error))?;

            let now = clock.mono();
            if !taken.is_empty() || now >= deadline || self.interrupted.is_cancelled() {
                return Ok(taken.into_iter().map(|taken| self.to_delivery(taken)).collect());
            }

            let due = queue.read(|index| index.next_due());
            let pause = due.map_or(deadline, |due| due.min(deadline)).since(now);
            tokio::select! {
                () = changed => {}
                () = self.interrupted.cancelled() => {}
                _ = is_paused.changed() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    fn to_delivery(&self, taken: TakenMessage) -> Delivery {
        let TakenMessage { sequence, count, .. } = taken;
        Delivery {
            message: taken.message.unwrap_or_default(),
            undecodable: taken.undecodable,
            moved_from: None,
            lambda_metadata: None,
            position: None,
            broker_count: Count::before(count.into())
                .map_or(BrokerCount::Unreported, BrokerCount::Exact),
            first_received_at: Some(taken.first_received_at),
            lease: taken.lease,
            receipt: DeliveryId { sequence, count }.to_receipt(self.backend.run_id),
        }
    }

    /// Returns the result of each settlement, or one error that applies to the whole batch.
    async fn try_settle(&self, batch: &[Settlement]) -> Result<Vec<SettleResult>, Failure> {
        self.backend.ensure_open()?;
        Ok(self.backend.settle(self.queue().ok_or_else(no_such_queue)?, batch).await?)
    }

    /// Extends a lease. Writes nothing to the disk, because no lease survives a restart.
    fn try_extend(&self, receipt: &Receipt, lease: Duration) -> Result<(), Failure> {
        let queue = self.queue().ok_or_else(no_such_queue)?;
        let id = DeliveryId::from_receipt(receipt, self.backend.run_id)?;
        let now = self.backend.clock.mono();
        Ok(queue.update(|index| index.extend(id.sequence, id.count, now, now.plus(lease)))?)
    }
}

fn no_such_queue() -> Failure {
    Failure(SettleFailure::Gone, NO_SUCH_QUEUE.into())
}

impl Source for QueueSource {
    fn capabilities(&self) -> &Capabilities {
        &CAPABILITIES
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.long_poll(request))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let results = self.try_settle(&batch).await;
            let results = results.unwrap_or_else(|failure| vec![Err(failure); batch.len()]);
            let results = batch.into_iter().zip(results).map(|(settlement, result)| match result {
                Ok(_) => Ok(()),
                Err(Failure(failure, text)) => Err(SettleError { settlement, failure, text }),
            });
            results.collect()
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let extended = self.try_extend(&receipt, lease).map_err(|Failure(_, text)| SettleError {
            settlement: Settlement { receipt, action: Action::Release(lease) },
            failure: SettleFailure::Gone,
            text,
        });
        Box::pin(std::future::ready(extended))
    }

    /// Wakes the waiting receivers. Nothing needs to be cancelled, because no message is ever in
    /// transit from this broker.
    fn interrupt(&self) {
        self.interrupted.cancel();
    }

    fn set_paused(&self, is_paused: bool) {
        self.is_paused.send_replace(is_paused);
    }
}
