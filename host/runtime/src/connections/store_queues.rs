//! Presents the queues in the host's store as a broker. So rejecting, listing, redriving and
//! discarding work as they do for any other destination.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::batch::{BatchLimits, BatchSender, Batcher, SendResult};
use pumphouse_broker_common::{
    CallError, Connection, Endpoint, ErrorKind, OpenError, OpenSource, SourceConfig, Timeouts,
};
use pumphouse_config::Config;
use pumphouse_contract::names::ALL_TENANTS;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Depth, PublishError, ReceiveError, ReceiveRequest,
    SettleError, SettleFailure, Settlement, Sink, Source,
};
use pumphouse_contract::store::StoreError;
use pumphouse_contract::{BrokerCount, Clock, Delivery, Lease, Message, Outgoing, Receipt};
use pumphouse_store::queues::{MAX_QUEUED_BYTES, QueueDepth, QueueName, StoreQueues};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

const FULL: &str = "the store has no more room for this tenant's dead letters, so redrive or \
    discard some, or free space on its disk";

/// The connection to the store's queues.
#[derive(Clone)]
pub(super) struct StoreConnection {
    queues: Arc<dyn StoreQueues>,
    clock: Arc<dyn Clock>,
    last_depths: Arc<Mutex<Option<Measurement>>>,
    /// The tenants whose depths callers are waiting for.
    to_measure: Arc<parking_lot::Mutex<BTreeSet<String>>>,
    /// For each tenant, the subscriptions that use the store in the active configuration.
    users: Arc<parking_lot::Mutex<BTreeMap<String, BTreeSet<String>>>>,
}

struct Measurement {
    started_at: Instant,
    /// Has an entry for each measured tenant.
    depths: BTreeMap<String, Vec<QueueDepth>>,
}

impl StoreConnection {
    pub(super) fn new(queues: Arc<dyn StoreQueues>, clock: Arc<dyn Clock>) -> Self {
        Self {
            queues,
            clock,
            last_depths: Arc::default(),
            to_measure: Arc::default(),
            users: Arc::default(),
        }
    }

    /// Notes which subscriptions use the store from now on.
    pub(super) fn activate(&self, config: &Config) {
        let mut users = self.users.lock();
        users.clear();
        for user in config.subscriptions.iter().filter(|it| it.uses_store_queue()) {
            users.entry(user.tenant.clone()).or_default().insert(user.name.clone());
        }
    }

    /// Whether the messages of `queue` count for the depth of `wanted`. Those that a renamed or
    /// removed subscription has left count for its tenant's first one, so that alerts still see
    /// them.
    fn counts_for(&self, queue: &QueueName, wanted: &QueueName) -> bool {
        let adopts = |users: &BTreeSet<String>| {
            users.first() == Some(&wanted.subscription) && !users.contains(&queue.subscription)
        };
        queue.tenant == wanted.tenant
            && (queue == wanted
                || wanted.subscription.is_empty()
                || self.users.lock().get(&wanted.tenant).is_some_and(adopts))
    }

    /// The depth of one queue, or of all of a tenant's if the subscription is empty. Concurrent
    /// callers share a request, because the operator's summary asks for every tenant.
    async fn depth(&self, wanted: &QueueName) -> Result<Depth, StoreError> {
        let asked_at = Instant::now();
        self.to_measure.lock().insert(wanted.tenant.clone());
        let mut last = self.last_depths.lock().await;
        let is_answer =
            |it: &Measurement| it.started_at >= asked_at && it.depths.contains_key(&wanted.tenant);
        if !last.as_ref().is_some_and(is_answer) {
            *last = Some(self.measure(&wanted.tenant).await?);
        }

        let all = last.iter().filter_map(|last| last.depths.get(&wanted.tenant)).flatten();
        let own = all.filter(|it| self.counts_for(&it.queue, wanted));
        Ok(Depth {
            messages: Some(own.clone().map(|it| it.messages).sum()),
            available: None,
            oldest_age: own.map(|it| self.clock.wall().since(it.oldest)).max(),
        })
    }

    /// Measures this tenant, and all that other callers are waiting for.
    async fn measure(&self, tenant: &str) -> Result<Measurement, StoreError> {
        let started_at = Instant::now();
        let others = std::mem::take(&mut *self.to_measure.lock());
        let tenants = others.into_iter().chain([tenant.to_owned()]);
        let mut depths = BTreeMap::from_iter(tenants.map(|tenant| (tenant, Vec::new())));

        for depth in self.queues.depths_of(depths.keys().cloned().collect()).await? {
            depths.entry(depth.queue.tenant.clone()).or_default().push(depth);
        }
        Ok(Measurement { started_at, depths })
    }
}

impl Connection for StoreConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        let reader = Reader {
            store: self.clone(),
            tenant: source.endpoint.name.clone(),
            capabilities: source.capabilities,
            position: Mutex::new(0),
        };
        Box::pin(async { Ok(OpenSource::new(Arc::new(reader))) })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        let (tenant, subscription) = sink.name.split_once('/').unwrap_or((&sink.name, ""));
        let queue = QueueName { tenant: tenant.to_owned(), subscription: subscription.to_owned() };
        let writer = Writer { store: self.clone(), queue };
        let batcher = Batcher::new(writer, Timeouts::default().publish);
        Box::pin(async { Ok(Arc::new(QueueSink { name: sink.to_string(), batcher }) as _) })
    }
}

struct Writer {
    store: StoreConnection,
    queue: QueueName,
}

impl BatchSender for Writer {
    type Message = Message;
    type Status = ();

    const LIMITS: BatchLimits =
        BatchLimits { max_messages: 128, max_bytes: 4 << 20, max_requests: 1 };

    fn size(message: &Message) -> usize {
        message.footprint()
    }

    async fn send(&self, messages: &[Message]) -> Result<Vec<SendResult<()>>, CallError<()>> {
        // All tenants wait if a shared subscription can't reject, so they can't take its room.
        let max_bytes = MAX_QUEUED_BYTES * if self.queue.tenant == ALL_TENANTS { 2 } else { 1 };
        match self.store.queues.push(self.queue.clone(), messages.to_vec(), max_bytes).await {
            Ok(true) => Ok(messages.iter().map(|message| Ok(message.id.clone())).collect()),
            Ok(false) => Err(CallError::new(ErrorKind::Throttled, FULL)),
            Err(error) => Err(CallError::unavailable(error.to_string())),
        }
    }
}

struct QueueSink {
    name: String,
    batcher: Batcher<Writer>,
}

impl Sink for QueueSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        "pumphouse"
    }

    fn publish(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        let Outgoing { mut headers, content_type, ordering_key, body, rejection, .. } = outgoing;
        if let Some(metadata) = rejection {
            metadata.add_all_to(&mut headers);
        }
        let id = format!("{:032x}", rand::random::<u128>());
        let published_at = Some(self.batcher.sender().store.clock.wall());
        let message = Message { id, headers, content_type, ordering_key, published_at, body };

        Box::pin(async {
            self.batcher.publish(message).await.map_err(|error| match error.kind {
                ErrorKind::Throttled => PublishError::Full(self.name.clone(), error.text),
                _ => error.into_publish_error(&self.name, false),
            })
        })
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        let Writer { store, queue } = self.batcher.sender();
        Box::pin(async {
            let depth = store.depth(queue).await;
            depth.map_err(|error| PublishError::Unavailable(self.name.clone(), error.to_string()))
        })
    }
}

/// Reads through a tenant's queues once, for one pass of a job. It hides no message from the next
/// pass, so releasing and extending have nothing to do.
struct Reader {
    store: StoreConnection,
    tenant: String,
    capabilities: Capabilities,
    /// The position of the last message that was read.
    position: Mutex<i64>,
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
            let StoreConnection { queues, clock, .. } = &self.store;
            let mut position = self.position.lock().await;
            let page = queues.page(self.tenant.clone(), *position, request.max).await;
            let page =
                page.map_err(|it| ReceiveError::Unavailable(self.tenant.clone(), it.to_string()))?;
            match page.last() {
                Some(last) => *position = last.position,
                None => sleep(request.wait).await,
            }

            let lease = Lease::from(clock.mono(), request.lease);
            Ok(page.into_iter().map(|queued| to_delivery(queued.message, lease)).collect())
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let removals = batch.iter().filter(|it| it.action == Action::Remove);
            let ids = Vec::from_iter(removals.map(|it| it.receipt.as_text().into_owned()));
            let error = if ids.is_empty() {
                None
            } else {
                self.store.queues.remove(self.tenant.clone(), ids).await.err()
            };

            let to_result = |settlement: Settlement| match (&error, settlement.action) {
                (Some(error), Action::Remove) => {
                    let (failure, text) = (SettleFailure::Retry, error.to_string());
                    Err(SettleError { settlement, failure, text })
                }
                _ => Ok(()),
            };
            batch.into_iter().map(to_result).collect()
        })
    }

    fn extend(&self, _: Receipt, _: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(async { Ok(()) })
    }
}

fn to_delivery(message: Message, lease: Lease) -> Delivery {
    Delivery {
        receipt: message.id.clone().into(),
        message: Arc::new(message),
        undecodable: None,
        moved_from: None,
        lambda_metadata: None,
        position: None,
        broker_count: BrokerCount::Unreported,
        first_received_at: None,
        lease,
    }
}
