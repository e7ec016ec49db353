//! The queues of the example broker `tiny`. They are unordered and in memory, with leases and a
//! delivery counter.

use std::collections::HashMap;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::extend_by_release;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Depth, Ordering, PublishError, ReceiveError,
    ReceiveRequest, SettleError, SettleFailure, Settlement, Sink, Source,
};
use pumphouse_contract::{
    BrokerCount, Clock, Count, Delivery, Lease, Message, Outgoing, Receipt, Timestamp,
};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) const CAPABILITIES: Capabilities = Capabilities {
    system: "tiny",
    receive_batch: 10,
    settle_batch: 10,
    max_wait: Duration::from_secs(20),
    max_delay: Duration::from_hours(12),
    delay_counts_from_receive: false,
    max_lease: Duration::from_hours(12),
    extends_lease: true,
    counter: Counter::Exact,
    count_advances: true,
    ordering: Ordering::None,
    batch_may_share_key: false,
};

/// The messages of each queue.
pub(crate) type Server = Arc<Mutex<HashMap<String, Vec<Stored>>>>;

pub(crate) struct Stored {
    message: Arc<Message>,
    visible_at: Instant,
    deliveries: u32,
    first_received_at: Option<Timestamp>,
}

impl Stored {
    /// Returns the receipt of the latest delivery. It contains the number of deliveries, so the
    /// receipt of an earlier delivery no longer matches.
    fn receipt(&self) -> Receipt {
        format!("{}/{}", self.message.id, self.deliveries).into()
    }

    fn deliver(&mut self, lease: Duration, clock: &dyn Clock) -> Delivery {
        let count = Count(self.deliveries);
        self.deliveries += 1;
        self.visible_at = Instant::now() + lease;

        Delivery {
            message: self.message.clone(),
            undecodable: None,
            moved_from: None,
            lambda_metadata: None,
            position: None,
            broker_count: BrokerCount::Exact(count),
            first_received_at: Some(*self.first_received_at.get_or_insert(clock.wall())),
            lease: Lease::from(clock.mono(), lease),
            receipt: self.receipt(),
        }
    }
}

/// A client of one queue.
pub(crate) struct Queue {
    server: Server,
    name: String,
    clock: Arc<dyn Clock>,
}

impl Queue {
    pub(crate) fn open(server: &Server, name: &str, clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { server: server.clone(), name: name.to_owned(), clock })
    }

    fn receive_now(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let mut server = self.server.lock();
        let Some(queue) = server.get_mut(&self.name) else {
            return Err(ReceiveError::Missing(self.name.clone(), "no such queue".to_owned()));
        };

        let now = Instant::now();
        let visible = queue.iter_mut().filter(|stored| stored.visible_at <= now).take(request.max);
        Ok(visible.map(|stored| stored.deliver(request.lease, &*self.clock)).collect())
    }

    fn settle_now(&self, settlement: Settlement) -> Result<(), SettleError> {
        let mut server = self.server.lock();
        let is_settled = |stored: &Stored| stored.receipt() == settlement.receipt;
        if let Some(queue) = server.get_mut(&self.name)
            && let Some(stored) = queue.iter_mut().find(|stored| is_settled(stored))
        {
            match settlement.action {
                Action::Remove => queue.retain(|stored| !is_settled(stored)),
                Action::Release(delay) => stored.visible_at = Instant::now() + delay,
            }
            return Ok(());
        }
        Err(SettleError {
            settlement,
            failure: SettleFailure::Gone,
            text: "old receipt".to_owned(),
        })
    }

    fn publish_now(&self, outgoing: Outgoing) -> Result<String, PublishError> {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);

        let mut server = self.server.lock();
        let Some(queue) = server.get_mut(&self.name) else {
            return Err(PublishError::Missing(self.name.clone(), "no such queue".to_owned()));
        };

        let Outgoing { mut headers, content_type, ordering_key, body, rejection, .. } = outgoing;
        for (name, value) in rejection.map(|rejection| rejection.pairs()).unwrap_or_default() {
            headers.set(name, value);
        }

        let id = NEXT_ID.fetch_add(1, Relaxed).to_string();
        let published_at = Some(self.clock.wall());
        let message =
            Message { id: id.clone(), headers, content_type, ordering_key, published_at, body };
        queue.push(Stored {
            message: Arc::new(message),
            visible_at: Instant::now(),
            deliveries: 0,
            first_received_at: None,
        });
        Ok(id)
    }
}

impl Source for Queue {
    fn capabilities(&self) -> &Capabilities {
        &CAPABILITIES
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let deadline = Instant::now() + request.wait;
            loop {
                let deliveries = self.receive_now(request)?;
                if !deliveries.is_empty() || Instant::now() >= deadline {
                    return Ok(deliveries);
                }
                sleep(POLL_INTERVAL).await;
            }
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(ready(batch.into_iter().map(|settlement| self.settle_now(settlement)).collect()))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(extend_by_release(self, receipt, lease))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}

impl Sink for Queue {
    fn name(&self) -> &str {
        &self.name
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(ready(self.publish_now(message)))
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(ready(Ok(Depth::default())))
    }
}
