//! A source in memory, with leases and ordering keys.
//!
//! A message's id can ask for special treatment:
//!
//! - `unreadable…` has a delivery counter that can't be parsed, on its first delivery.
//! - `uncounted…` has no delivery count.
//! - `copy from NAME` has the headers of a dead letter from the source `NAME`.
//! - `KIND no. 1` has the header `type` with the value `KIND`.
//! - `TEXT as bytes` has the binary header `bytes` with the value `TEXT`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    SettleFailure, Settlement, Source,
};
use pumphouse_contract::{
    BrokerCount, Clock, Count, Delivery, HeaderValue, Headers, Lease, Message, Receipt, Timestamp,
};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

pub const CAPABILITIES: Capabilities = Capabilities {
    system: "fake",
    receive_batch: 10,
    settle_batch: 10,
    max_wait: Duration::from_secs(20),
    max_delay: Duration::from_secs(43_200),
    delay_counts_from_receive: true,
    max_lease: Duration::from_secs(43_200),
    extends_lease: true,
    counter: Counter::Exact,
    count_advances: true,
    ordering: Ordering::Key,
    batch_may_share_key: false,
};

#[derive(Default)]
struct Queue {
    /// Messages that can be received, in order: id and ordering key.
    ready: VecDeque<(String, Option<String>)>,
    /// Messages in progress, by receipt.
    leased: BTreeMap<String, (String, Option<String>)>,
    deliveries: BTreeMap<String, u32>,
    receipts: u64,
    /// The keys of released messages whose delays haven't passed.
    delayed: Vec<Option<String>>,
}

pub struct FakeSource {
    capabilities: Capabilities,
    queue: Arc<Mutex<Queue>>,
    pub arrived: Arc<Notify>,
    /// The results of the next settlements, by message id.
    settle_failures: Mutex<BTreeMap<String, VecDeque<SettleFailure>>>,
    /// All settlements: the message id, the action, and whether it succeeded.
    pub settled: Mutex<Vec<(String, Action, bool)>>,
    pub settle_requests: Mutex<usize>,
    /// For each call of `mark_rejected`, the message's id and the number of its delivery, from 1.
    pub marked_rejected: Mutex<Vec<(String, u32)>>,
    /// The time between a settlement and its confirmation.
    pub settle_delay: Mutex<Duration>,
    /// The time that closing takes.
    pub close_delay: Mutex<Duration>,
    /// The time that a receive needs to reach the source.
    pub receive_delay: Mutex<Duration>,
    /// The number of receives that will hang.
    pub hang: Mutex<u32>,
    pub receive_errors: Mutex<VecDeque<ReceiveError>>,
    pub receives: Mutex<Vec<(Instant, ReceiveRequest)>>,
    /// The message id of each extension.
    pub extended: Mutex<Vec<String>>,
    /// The time between an extension and its confirmation.
    pub extend_delay: Mutex<Duration>,
    /// The receipt of a delivery that the source has lost.
    pub lost: watch::Sender<String>,
    /// Extensions fail until this time.
    pub unavailable_until: Mutex<Option<Instant>>,
    /// How long before its delivery a message was published.
    pub backlog_time: Mutex<Duration>,
    pub problem: Mutex<Option<String>>,
    pub notice: Mutex<Option<String>>,
    pub can_undo_count: Mutex<bool>,
    clock: Arc<dyn Clock>,
}

impl FakeSource {
    pub fn new(capabilities: Capabilities, clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self {
            capabilities,
            queue: Arc::default(),
            arrived: Arc::default(),
            settle_failures: Mutex::default(),
            settled: Mutex::default(),
            settle_requests: Mutex::default(),
            marked_rejected: Mutex::default(),
            settle_delay: Mutex::default(),
            close_delay: Mutex::default(),
            receive_delay: Mutex::default(),
            hang: Mutex::default(),
            receive_errors: Mutex::default(),
            receives: Mutex::default(),
            extended: Mutex::default(),
            extend_delay: Mutex::default(),
            lost: watch::Sender::default(),
            unavailable_until: Mutex::default(),
            backlog_time: Mutex::default(),
            problem: Mutex::default(),
            notice: Mutex::default(),
            can_undo_count: Mutex::default(),
            clock,
        })
    }

    pub fn publish(&self, id: &str, key: Option<&str>) {
        let message = (id.to_owned(), key.map(str::to_owned));
        self.queue.lock().unwrap().ready.push_back(message);
        self.arrived.notify_one();
    }

    /// Makes the next settlements of a message fail.
    pub fn fail(&self, id: &str, failures: &[SettleFailure]) {
        self.settle_failures
            .lock()
            .unwrap()
            .insert(id.to_owned(), failures.iter().copied().collect());
    }

    /// Raises a message's delivery count, as if it had been delivered `times` times to hosts that
    /// never answered.
    pub fn add_lost_deliveries(&self, id: &str, times: u32) {
        *self.queue.lock().unwrap().deliveries.entry(id.to_owned()).or_default() += times;
    }

    /// Makes the next delivery of a message its first.
    pub fn forget_deliveries(&self, id: &str) {
        self.queue.lock().unwrap().deliveries.remove(id);
    }

    /// Reports that the lease of a message in progress is lost.
    pub fn lose(&self, id: &str) {
        let queue = self.queue.lock().unwrap();
        let (receipt, _) = queue.leased.iter().find(|(_, (leased, _))| leased == id).unwrap();
        self.lost.send_replace(receipt.clone());
    }

    /// Deletes a message in progress, as a purge does.
    pub fn delete(&self, id: &str) {
        self.queue.lock().unwrap().leased.retain(|_, (leased, _)| leased != id);
        self.arrived.notify_one();
    }

    pub fn counted_deliveries(&self, id: &str) -> u32 {
        self.queue.lock().unwrap().deliveries[id]
    }

    pub fn left(&self) -> usize {
        let queue = self.queue.lock().unwrap();
        queue.ready.len() + queue.leased.len() + queue.delayed.len()
    }

    pub fn ready(&self) -> Vec<String> {
        self.queue.lock().unwrap().ready.iter().map(|(id, _)| id.clone()).collect()
    }

    fn take(&self, request: ReceiveRequest) -> Vec<Delivery> {
        let mut queue = self.queue.lock().unwrap();
        let mut taken = Vec::new();
        // As in an SQS FIFO queue, a key is blocked while one of its messages is leased or delayed.
        // But one receive may return several messages with the same key.
        let locked: Vec<String> = queue
            .leased
            .values()
            .map(|(_, key)| key)
            .chain(&queue.delayed)
            .flatten()
            .cloned()
            .collect();
        let mut rest = VecDeque::new();
        while let Some((id, key)) = queue.ready.pop_front() {
            let free = key.as_ref().is_none_or(|key| !locked.contains(key));
            if taken.len() < request.max && free {
                taken.push(self.deliver(&mut queue, id, key, request.lease));
            } else {
                rest.push_back((id, key));
            }
        }
        queue.ready = rest;
        taken
    }

    fn deliver(
        &self,
        queue: &mut Queue,
        id: String,
        key: Option<String>,
        lease: Duration,
    ) -> Delivery {
        queue.receipts += 1;
        let receipt = format!("{id}#{}", queue.receipts);
        queue.leased.insert(receipt.clone(), (id.clone(), key.clone()));
        let deliveries = queue.deliveries.entry(id.clone()).or_default();
        let count = Count(*deliveries);
        *deliveries += 1;
        let backlog_millis = self.backlog_time.lock().unwrap().as_millis() as u64;
        let is_unreadable = count == Count(0) && id.starts_with("unreadable");
        let is_uncounted = id.starts_with("uncounted");
        let published_at = Timestamp(self.clock.wall().0 - backlog_millis);
        let rejected_at = published_at.rfc3339();
        let mut headers = vec![("empty", "")];
        if let Some(origin) = id.strip_prefix("copy from ") {
            headers.extend([("rejectionReason", "None"), ("originalTopic", origin)]);
            headers.push(("rejectionTimestamp", &rejected_at));
        }
        if let Some((kind, _)) = id.split_once(" no. ") {
            headers.push(("type", kind));
        }
        let mut headers: Headers = headers.into_iter().collect();
        if let Some((bytes, _)) = id.split_once(" as bytes") {
            headers.set("bytes", HeaderValue::Binary(bytes.to_owned().into()));
        }
        Delivery {
            message: Arc::new(Message {
                id,
                ordering_key: key,
                headers,
                published_at: Some(published_at),
                body: Bytes::from_static(b"body"),
                ..Message::default()
            }),
            undecodable: None,
            moved_from: None,
            lambda_metadata: None,
            position: None,
            broker_count: if is_unreadable {
                BrokerCount::Unreadable("many".into())
            } else if is_uncounted {
                BrokerCount::Unreported
            } else {
                BrokerCount::Exact(count)
            },
            first_received_at: None,
            lease: Lease::from(self.clock.mono(), lease),
            receipt: Receipt::from(receipt),
        }
    }

    fn settle_one(&self, settlement: Settlement) -> Result<(), SettleError> {
        let receipt = settlement.receipt.as_text().into_owned();
        let id = receipt.split('#').next().unwrap().to_owned();
        let failure =
            self.settle_failures.lock().unwrap().get_mut(&id).and_then(VecDeque::pop_front);
        self.settled.lock().unwrap().push((id, settlement.action, failure.is_none()));
        if let Some(failure) = failure {
            return Err(SettleError { settlement, failure, text: "scripted".into() });
        }
        let mut queue = self.queue.lock().unwrap();
        let Some(message) = queue.leased.remove(&receipt) else {
            return Err(SettleError {
                settlement,
                failure: SettleFailure::Gone,
                text: "unknown".into(),
            });
        };
        if let Action::Release(after) = settlement.action {
            queue.delayed.push(message.1.clone());
            let (queue, arrived) = (self.queue.clone(), self.arrived.clone());
            let back = move || {
                // A released message returns to its place before later ones. The order is that of
                // the ids, so tests name their messages in ascending order.
                let mut queue = queue.lock().unwrap();
                let index = queue.delayed.iter().position(|key| *key == message.1).unwrap();
                queue.delayed.remove(index);
                let place = queue.ready.iter().position(|(id, _)| *id > message.0);
                let place = place.unwrap_or(queue.ready.len());
                queue.ready.insert(place, message);
                arrived.notify_one();
            };
            tokio::spawn(async move {
                sleep(after).await;
                back();
            });
        } else {
            // The next message of its key can now be received.
            self.arrived.notify_one();
        }
        Ok(())
    }
}

impl Source for FakeSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn routes_rejections(&self) -> bool {
        true
    }

    fn mark_rejected(&self, receipt: &Receipt) {
        let queue = self.queue.lock().unwrap();
        if let Some((id, _)) = queue.leased.get(&*receipt.as_text()) {
            self.marked_rejected.lock().unwrap().push((id.clone(), queue.deliveries[id]));
        }
    }

    fn can_undo_count(&self) -> bool {
        *self.can_undo_count.lock().unwrap()
    }

    fn undo_count(&self, receipt: &Receipt) {
        let Queue { leased, deliveries, .. } = &mut *self.queue.lock().unwrap();
        if self.can_undo_count() {
            *deliveries.get_mut(&leased[&*receipt.as_text()].0).unwrap() -= 1;
        }
    }

    fn notice(&self) -> Option<String> {
        self.notice.lock().unwrap().clone()
    }

    fn problem(&self) -> Option<String> {
        self.problem.lock().unwrap().clone()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            self.receives.lock().unwrap().push((Instant::now(), request));
            let hangs = {
                let mut hang = self.hang.lock().unwrap();
                let hangs = *hang > 0;
                *hang = hang.saturating_sub(1);
                hangs
            };
            if hangs {
                std::future::pending::<()>().await;
            }
            if let Some(error) = self.receive_errors.lock().unwrap().pop_front() {
                return Err(error);
            }
            let delay = *self.receive_delay.lock().unwrap();
            if !delay.is_zero() {
                sleep(delay).await;
            }
            let until = Instant::now() + request.wait;
            loop {
                let taken = self.take(request);
                if !taken.is_empty() || Instant::now() >= until {
                    return Ok(taken);
                }
                let _ = tokio::time::timeout_at(until, self.arrived.notified()).await;
            }
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let id = receipt.as_text().split('#').next().unwrap().to_owned();
        let held = self.queue.lock().unwrap().leased.contains_key(&*receipt.as_text());
        self.extended.lock().unwrap().push(id);
        let settlement = Settlement { receipt, action: Action::Release(lease) };
        if self.unavailable_until.lock().unwrap().is_some_and(|until| Instant::now() < until) {
            let error =
                SettleError { settlement, failure: SettleFailure::Retry, text: "down".into() };
            return Box::pin(std::future::ready(Err(error)));
        }
        let gone = SettleError { settlement, failure: SettleFailure::Gone, text: "unknown".into() };
        let delay = *self.extend_delay.lock().unwrap();
        Box::pin(async move {
            sleep(delay).await;
            if held { Ok(()) } else { Err(gone) }
        })
    }

    fn wait_until_lost<'a>(&'a self, receipt: &'a Receipt) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.lost.subscribe().wait_for(|lost| *lost == receipt.as_text()).await.unwrap();
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        *self.settle_requests.lock().unwrap() += 1;
        Box::pin(async move {
            let answers = batch.into_iter().map(|one| self.settle_one(one)).collect();
            let late = *self.settle_delay.lock().unwrap();
            sleep(late).await;
            answers
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        let delay = *self.close_delay.lock().unwrap();
        Box::pin(sleep(delay))
    }
}
