//! Receives from a queue.
//!
//! A delivery belongs to the [`Consumer`] that received it, and its lease lasts as long as that
//! consumer's connection. The next receive replaces a consumer whose connection has ended.

mod consumer;
mod held;
mod monitor;

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::delay_queue::{MAX_BYTES, MAX_MESSAGES};
use pumphouse_broker_common::{ErrorKind, Provision, with_timeout};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    SettleFailure, Settlement, Source,
};
use pumphouse_contract::{Delivery, Receipt};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::{CancellationToken, DropGuard};

use self::consumer::{Consumer, Shared};
use self::monitor::{Constraints, Monitor};
use crate::amqp::{Error, INTERNAL_ERROR, queue_address};
use crate::client::{Client, Reconnecting};
use crate::management::Queue;
use crate::publisher::Publisher;
use crate::settings::{Kind, SourceSpec};
use crate::sink::SYSTEM;

const MAX_BATCH: usize = 256;
const LOST: &str = "the connection that delivered it has ended";

/// Describes what a source on this queue can do. `queue` has the settings that the server has
/// reported, if any. They take priority over `spec`.
pub(crate) fn capabilities(spec: &SourceSpec, queue: Option<&Queue>) -> Capabilities {
    let Constraints { kind, max_delay, copies_retries, .. } = Constraints::new(queue, spec);
    Capabilities {
        system: SYSTEM,
        receive_batch: MAX_BATCH,
        settle_batch: MAX_BATCH,
        max_wait: Duration::from_secs(20),
        max_delay,
        delay_counts_from_receive: false,
        max_lease: Duration::MAX,
        extends_lease: true,
        // A lost connection counts as a delivery for all messages that RabbitMQ had assigned to it,
        // even for those that never reached the host.
        counter: Counter::Approximate,
        count_advances: kind == Kind::Quorum || copies_retries,
        ordering: Ordering::None,
        batch_may_share_key: false,
    }
}

pub(crate) struct QueueSource {
    capabilities: Capabilities,
    shared: Arc<Shared>,
    consumer: Reconnecting<Consumer>,
    _close_on_drop: DropGuard,
}

impl QueueSource {
    pub(crate) fn new(
        client: Arc<Client>,
        spec: SourceSpec,
        provision: Provision,
        queue: Option<Queue>,
    ) -> Self {
        let closing = CancellationToken::new();
        let capabilities = capabilities(&spec, queue.as_ref());
        Self {
            capabilities,
            consumer: Reconnecting::default(),
            _close_on_drop: closing.clone().drop_guard(),
            shared: Arc::new(Shared {
                // Republish straight to the queue, because the source's exchange could send copies
                // to other queues too.
                publisher: Publisher::new(client.clone(), queue_address(&spec.queue)),
                monitor: Monitor::new(queue, &spec, provision),
                client,
                spec,
                repair: Arc::default(),
                is_paused: watch::Sender::new(false),
                closing,
                warned_missing_id: false.into(),
            }),
        }
    }

    async fn try_receive(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, Error> {
        let deadline = Instant::now() + request.wait;
        loop {
            let consumer =
                self.consumer.get_or_connect(|| Consumer::start(self.shared.clone())).await?;
            match self.receive_from(&consumer, request, deadline).await {
                // RabbitMQ's session has crashed, probably on a message that it can't convert. Try
                // again: the next consumer first repairs the queue, or reports why it can't.
                Err(error) if error.status == Some(INTERNAL_ERROR) => {}
                // The consumer has held back every message that it received, for example because
                // none was due yet. The queue may have more, so receive again.
                Ok(deliveries)
                    if deliveries.is_empty()
                        && Instant::now() < deadline
                        && !*self.shared.is_paused.borrow() => {}
                result => return result,
            }
        }
    }

    async fn receive_from(
        &self,
        consumer: &Consumer,
        request: ReceiveRequest,
        deadline: Instant,
    ) -> Result<Vec<Delivery>, Error> {
        let mut constraints = self.shared.monitor.subscribe();
        constraints.borrow().check()?;
        if consumer.is_full() {
            let text = format!(
                "receiving paused: too many deferred messages (limit {MAX_MESSAGES} or {} MiB)",
                MAX_BYTES >> 20
            );
            return Err(Error::new(ErrorKind::Refused, text));
        }

        let mut is_paused = self.shared.is_paused.subscribe();
        let deadline = async {
            tokio::select! {
                () = sleep_until(deadline) => {}
                _ = is_paused.wait_for(|is_paused| *is_paused) => {}
                _ = constraints.wait_for(|it| it.refusal.is_some()) => {}
            }
        };
        consumer.receive(request, deadline).await
    }

    /// The consumer that delivered a message, if its connection is still open.
    fn consumer_of(&self, receipt: &Receipt) -> Option<Arc<Consumer>> {
        self.consumer.current().filter(|consumer| consumer.delivery_id(receipt).is_some())
    }
}

fn gone(settlement: Settlement) -> SettleError {
    SettleError { settlement, failure: SettleFailure::Gone, text: LOST.to_owned() }
}

impl Source for QueueSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn topic(&self) -> Option<&str> {
        self.shared.spec.bindings.first().map(|route| route.exchange.as_str())
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let result = self.try_receive(request).await;
            result.map_err(|error| error.into_receive_error(&self.shared.spec.queue))
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let Some(consumer) = self.consumer.current() else {
                return batch.into_iter().map(gone).map(Err).collect();
            };
            let (receipt_is_valid, removals) = consumer.begin_settling(&batch);
            let removed = with_timeout(self.shared.client.timeouts.settle, removals).await;

            let result = |(settlement, is_valid): (Settlement, bool)| match &removed {
                _ if !is_valid => Err(gone(settlement)),
                // Report the delivery as gone, so that the host doesn't retry the removal. Either
                // our frame still reaches RabbitMQ, or the connection ends and RabbitMQ requeues
                // the message.
                Err(error) if settlement.action == Action::Remove => {
                    Err(SettleError { text: error.text.clone(), ..gone(settlement) })
                }
                _ => Ok(()),
            };
            batch.into_iter().zip(receipt_is_valid).map(result).collect()
        })
    }

    /// Always true, because a policy can set a dead-letter exchange that the host doesn't see.
    fn routes_rejections(&self) -> bool {
        true
    }

    fn mark_rejected(&self, receipt: &Receipt) {
        if let Some(consumer) = self.consumer.current() {
            consumer.mark_rejected(receipt);
        }
    }

    /// A lease lasts as long as its connection, so this only checks that the connection is still
    /// open. The session sends heartbeats, and ends the connection if RabbitMQ is silent.
    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let result = match self.consumer_of(&receipt) {
            Some(_) => Ok(()),
            None => Err(gone(Settlement { receipt, action: Action::Release(lease) })),
        };
        Box::pin(std::future::ready(result))
    }

    fn wait_until_lost<'a>(&'a self, receipt: &'a Receipt) -> BoxFuture<'a, ()> {
        Box::pin(async {
            if let Some(consumer) = self.consumer_of(receipt) {
                consumer.session.ended().cancelled().await;
            }
        })
    }

    fn interrupt(&self) {
        self.set_paused(true);
    }

    fn set_paused(&self, is_paused: bool) {
        self.shared.is_paused.send_replace(is_paused);
    }

    fn buffered(&self) -> usize {
        self.consumer.current().map_or(0, |consumer| consumer.session.buffered())
    }

    fn problem(&self) -> Option<String> {
        self.shared.monitor.problem()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.shared.closing.cancel();
            if let Some(consumer) = self.consumer.current() {
                consumer.session.ended().cancelled().await;
            }
        })
    }
}
