//! Presents the backlog of one tenant on a plan as a broker, so that an ordinary pump reads it.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{Connection, Endpoint, OpenError, OpenSource, SourceConfig};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Depth, PublishError, ReceiveError, ReceiveRequest,
    SettleError, SettleFailure, Settlement, Sink, Source,
};
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::{BrokerCount, Clock, Count, Delivery, Lease, Message, Outgoing, Receipt};
use pumphouse_store::backlogs::{
    BacklogReceipt, BacklogSettlement, Backlogs, Push, PushResult, Received, TenantQueue,
};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// The backlog of a tenant that this host has loaded.
pub(crate) struct Backlog {
    pub(crate) store: Arc<dyn Backlogs>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The tenant's queues, by the name of their shared subscription.
    pub(crate) queues: BTreeMap<String, TenantQueue>,
    /// The limit of the tenant's plan, by the plan's name.
    pub(crate) plan: Arc<BTreeMap<String, Option<BacklogLimit>>>,
    pub(crate) signals: Arc<BacklogSignals>,
}

/// Connects the readers of a backlog with the rest of the host.
pub(crate) struct BacklogSignals {
    /// Readers get messages only while this host has leased the tenant.
    is_open: AtomicBool,
    /// False once a reader has found nothing since the last notification.
    may_have_messages: AtomicBool,
    changed: Notify,
    /// When a message was last received or settled.
    used_at: Mutex<Instant>,
}

impl BacklogSignals {
    pub(crate) fn new() -> Self {
        Self {
            is_open: false.into(),
            may_have_messages: false.into(),
            changed: Notify::new(),
            used_at: Mutex::new(Instant::now()),
        }
    }

    pub(crate) fn set_open(&self, is_open: bool) {
        if self.is_open.swap(is_open, Ordering::SeqCst) != is_open {
            self.notify();
        }
    }

    /// Makes the waiting readers look for messages.
    pub(crate) fn notify(&self) {
        self.may_have_messages.store(true, Ordering::SeqCst);
        self.changed.notify_waiters();
    }

    /// Whether this host has leased the tenant, and hasn't yet found its backlog empty.
    pub(crate) fn may_have_messages(&self) -> bool {
        self.is_open.load(Ordering::SeqCst) && self.may_have_messages.load(Ordering::SeqCst)
    }

    pub(crate) fn mark_used(&self) {
        *self.used_at.lock() = Instant::now();
    }

    pub(crate) fn idle_time(&self) -> Duration {
        self.used_at.lock().elapsed()
    }
}

pub(super) struct BacklogConnection(pub(super) Arc<Backlog>);

impl BacklogConnection {
    fn queue(&self, endpoint: &Endpoint) -> Result<TenantQueue, OpenError> {
        let queue = self.0.queues.get(&endpoint.short_name).cloned();
        queue.ok_or_else(|| OpenError::fatal(format!("{endpoint} is not configured")))
    }
}

impl Connection for BacklogConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            Ok(OpenSource::new(Arc::new(Reader {
                backlog: self.0.clone(),
                queue: self.queue(&source.endpoint)?,
                capabilities: source.capabilities,
                is_paused: false.into(),
                is_interrupted: false.into(),
                uncounted: Mutex::default(),
            })))
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let (backlog, queue) = (self.0.clone(), self.queue(sink)?);
            Ok(Arc::new(Writer { name: sink.to_string(), backlog, queue }) as _)
        })
    }
}

struct Reader {
    backlog: Arc<Backlog>,
    queue: TenantQueue,
    capabilities: Capabilities,
    is_paused: AtomicBool,
    is_interrupted: AtomicBool,
    /// The deliveries that won't count if they are released.
    uncounted: Mutex<HashSet<Receipt>>,
}

impl Reader {
    fn must_return(&self) -> bool {
        self.is_paused.load(Ordering::SeqCst) || self.is_interrupted.load(Ordering::SeqCst)
    }

    async fn receive_due(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let Backlog { store, clock, signals, .. } = &*self.backlog;
        if !signals.is_open.load(Ordering::SeqCst) {
            return Ok(Vec::new());
        }

        let lease = Lease::from(clock.mono(), request.lease);
        let received = store.receive(self.queue.clone(), request.max, request.lease).await;
        let received = received
            .map_err(|it| ReceiveError::Unavailable(self.queue.name.clone(), it.to_string()))?;
        if received.is_empty() {
            signals.may_have_messages.store(false, Ordering::SeqCst);
        } else {
            signals.mark_used();
        }
        Ok(received.into_iter().map(|it| to_delivery(it, lease)).collect())
    }

    async fn apply(&self, batch: Vec<Settlement>, is_final: bool) -> Vec<Result<(), SettleError>> {
        let to_stored = |Settlement { receipt, action }: &Settlement| BacklogSettlement {
            receipt: decode(receipt),
            action: *action,
            undoes_count: is_final && self.uncounted.lock().remove(receipt),
        };
        let settlements = batch.iter().map(to_stored).collect();
        let answer = self.backlog.store.settle(self.queue.clone(), settlements).await;

        let to_result = |(index, settlement): (usize, Settlement)| {
            let (failure, text) = match answer.as_ref().map(|applied| applied.get(index)) {
                Ok(Some(true)) => return Ok(()),
                Ok(_) => (SettleFailure::Gone, "the message was delivered again".to_owned()),
                Err(error) => (SettleFailure::Retry, error.to_string()),
            };
            Err(SettleError { settlement, failure, text })
        };
        batch.into_iter().enumerate().map(to_result).collect()
    }
}

impl Source for Reader {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let deadline = Instant::now() + request.wait;
            loop {
                // Created first, so that it also notices a change during the request.
                let changed = self.backlog.signals.changed.notified();
                if self.must_return() {
                    return Ok(Vec::new());
                }
                let deliveries = self.receive_due(request).await?;
                if !deliveries.is_empty() || timeout_at(deadline, changed).await.is_err() {
                    return Ok(deliveries);
                }
            }
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async {
            let results = self.apply(batch, true).await;
            // The next message with the same key may be due now.
            self.backlog.signals.mark_used();
            self.backlog.signals.notify();
            results
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let settlement = Settlement { receipt, action: Action::Release(lease) };
        Box::pin(async { self.apply(vec![settlement], false).await.into_iter().collect() })
    }

    fn can_undo_count(&self) -> bool {
        true
    }

    fn undo_count(&self, receipt: &Receipt) {
        self.uncounted.lock().insert(receipt.clone());
    }

    fn interrupt(&self) {
        self.is_interrupted.store(true, Ordering::SeqCst);
        self.backlog.signals.notify();
    }

    fn set_paused(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::SeqCst);
        self.backlog.signals.notify();
    }
}

fn to_delivery(received: Received, lease: Lease) -> Delivery {
    let Received { receipt, deliveries, first_received_at, message } = received;
    let count = Count::before(deliveries.into());
    Delivery {
        receipt: format!("{} {}", receipt.position, receipt.token).into(),
        message: Arc::new(message),
        undecodable: None,
        moved_from: None,
        lambda_metadata: None,
        // Senders choose the ids on some brokers, so two messages may have the same one.
        position: Some(receipt.position.to_string()),
        broker_count: count.map_or(BrokerCount::Unreported, BrokerCount::Exact),
        first_received_at: Some(first_received_at),
        lease,
    }
}

/// A receipt that `to_delivery` hasn't made matches no message.
fn decode(receipt: &Receipt) -> BacklogReceipt {
    let text = receipt.as_text();
    let mut numbers = text.split(' ').map(|number| number.parse().unwrap_or(-1));
    BacklogReceipt { position: numbers.next().unwrap_or(-1), token: numbers.next().unwrap_or(-1) }
}

/// Adds test messages, and the dead letters that are redriven to the source.
struct Writer {
    name: String,
    backlog: Arc<Backlog>,
    queue: TenantQueue,
}

impl Sink for Writer {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        "pumphouse"
    }

    fn publish(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        let Backlog { store, clock, plan, signals, .. } = &*self.backlog;
        let Outgoing { headers, content_type, ordering_key, body, .. } = outgoing;
        let (id, published_at) = (format!("{:032x}", rand::random::<u128>()), Some(clock.wall()));
        let message =
            Message { id: id.clone(), headers, content_type, ordering_key, published_at, body };
        let push = Push {
            queue: self.queue.name.clone(),
            messages: vec![(self.queue.tenant.clone(), Arc::new(message))],
            is_ordered: true,
            plans: plan.clone(),
        };

        Box::pin(async move {
            let name = self.name.clone();
            match store.push(push).await.as_deref() {
                Ok([PushResult::Added]) => signals.notify(),
                Ok([PushResult::Full]) => {
                    return Err(PublishError::Full(name, "it has reached limits.backlog".into()));
                }
                Ok(_) => return Err(PublishError::Missing(name, "its tenant has changed".into())),
                Err(error) => return Err(PublishError::Unavailable(name, error.to_string())),
            }
            Ok(id)
        })
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            let depth = self.backlog.store.depth(self.queue.clone()).await;
            depth.map_err(|error| PublishError::Unavailable(self.name.clone(), error.to_string()))
        })
    }
}
