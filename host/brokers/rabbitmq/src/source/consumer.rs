//! The deliveries of one connection.
//!
//! A released message waits in a delay queue, and then goes back in one of two ways. Usually we
//! tell RabbitMQ that its delivery failed. Or we *republish* it with its count and its id, and
//! remove the original when the copy is confirmed.
//!
//! If RabbitMQ doesn't take the copy, the next receive gets it from our memory. So the handler
//! still runs and the count still rises, even if the queue is full or the copy is too large.
//!
//! A consumer that stops returns its deferred messages early, each with the time when it is due.
//! The next consumer waits for that time, and then returns the message without counting.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_broker_common::delay_queue::DelayQueue;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use pumphouse_contract::ports::{Action, ReceiveRequest, Settlement};
use pumphouse_contract::{BrokerCount, Count, Delivery, Lease, Receipt, Timestamp};
use tokio::sync::{OwnedMutexGuard, watch};
use tokio_util::sync::CancellationToken;

use super::monitor::Monitor;
use crate::amqp::{DeliveryState, Error, Links, Session, Transfer, queue_address};
use crate::client::Client;
use crate::limit::{self, Limit, REMOVE_LIMIT_ADVICE};
use crate::repair::{self, Repair};
use crate::settings::{Kind, Purpose, SourceSpec};
use crate::sink::Publisher;
use crate::wire::{self, Decoded};

/// If less than this is left of a delay, the message counts as due.
const MIN_REMAINING_DELAY: Duration = Duration::from_millis(500);
/// How far another host's clock may be ahead.
const MAX_CLOCK_SKEW: Duration = Duration::from_mins(1);

/// What a source shares with its consumers.
pub(super) struct Shared {
    pub(super) client: Arc<Client>,
    pub(super) spec: SourceSpec,
    pub(super) max_delay: Duration,
    pub(super) monitor: Monitor,
    /// A consumer locks it until its session ends, so that the next one knows of a crash.
    pub(super) repair: Arc<tokio::sync::Mutex<Repair>>,
    pub(super) publisher: Publisher,
    pub(super) is_paused: watch::Sender<bool>,
    pub(super) closing: CancellationToken,
    pub(super) warned_missing_id: AtomicBool,
}

pub(super) struct Consumer {
    pub(super) session: Session,
    shared: Arc<Shared>,
    /// The prefix of our receipts. Each connection numbers deliveries from 0, so without it an old
    /// receipt could settle another message.
    prefix: String,
    kind: Kind,
    /// The deliveries that the host is working on, by their id in the session.
    unsettled: Mutex<HashMap<u32, Unsettled>>,
    deferred: DelayQueue<Deferred>,
    /// The ids from `make_id` that are in use. Requeuing a dead letter frees its id.
    derived_ids: Mutex<HashSet<String>>,
    has_delivered: AtomicBool,
    stopping: CancellationToken,
}

/// How to settle a delivery that the host is working on.
struct Unsettled {
    on_release: ReleaseMethod,
    on_removal: DeliveryState,
}

/// A delivery that waits for its return to the queue.
struct Deferred {
    id: u32,
    method: ReleaseMethod,
    /// When a handler may get the message again, if it has a delay.
    due: Option<Timestamp>,
}

/// How a message goes back to its queue.
enum ReleaseMethod {
    /// Requeues a message that no handler has seen, with its count and annotations unchanged.
    Uncounted,
    /// Reports a failed delivery. A quorum queue stores `new_id` with a message that had no id.
    Requeue {
        new_id: Option<String>,
        /// Whether it has a due time, which may be forged, and must be replaced.
        has_due: bool,
    },
    Republish {
        payload: Bytes,
        id: String,
        count: u32,
    },
}

impl ReleaseMethod {
    /// The memory that it occupies.
    fn bytes(&self) -> usize {
        if let Self::Republish { payload, .. } = self { payload.len() } else { 0 }
    }
}

impl AsRef<Session> for Consumer {
    fn as_ref(&self) -> &Session {
        &self.session
    }
}

impl Consumer {
    pub(super) async fn start(shared: Arc<Shared>) -> Result<Arc<Self>, Error> {
        let Shared { client, spec, monitor, publisher, .. } = &*shared;

        let queue = monitor.refresh(client, spec).await?;
        let refused = |problem| Error::new(ErrorKind::Refused, format!("{problem}"));
        limit::check_queue(&queue, spec).map_err(refused)?;

        // Report a missing permission now, and not when a message needs it.
        if limit::republishes(&queue, spec) {
            let explain = |error: Error| Error {
                text: format!("connecting to republish messages: {}", error.text),
                ..error
            };
            publisher.connect().await.map_err(explain)?;
        }

        let (repair, limit) = (shared.repair.clone().lock_owned().await, Limit::of(&queue, spec));
        let repair = repair::run_if_due(repair, client.clone(), spec.queue.clone(), limit).await?;

        let consumer = Arc::new(Self {
            session: client.connect(Links::Receiver(&queue_address(&spec.queue))).await?,
            stopping: shared.closing.child_token(),
            shared,
            prefix: format!("{:016x}/", rand::random::<u64>()),
            kind: queue.kind,
            unsettled: Mutex::default(),
            deferred: DelayQueue::default(),
            derived_ids: Mutex::default(),
            has_delivered: false.into(),
        });
        tokio::spawn(consumer.clone().run(repair));
        tokio::spawn(consumer.clone().stop_if_unsafe());
        Ok(consumer)
    }

    pub(super) fn is_full(&self) -> bool {
        self.deferred.is_full()
    }

    /// `None` if the receipt is from another connection.
    pub(super) fn delivery_id(&self, receipt: &Receipt) -> Option<u32> {
        receipt.as_text().strip_prefix(&self.prefix)?.parse().ok()
    }

    pub(super) async fn receive(
        &self,
        request: ReceiveRequest,
        deadline: impl Future<Output = ()>,
    ) -> Result<Vec<Delivery>, Error> {
        let transfers = self.session.receive(request.max, deadline).await?;
        let lease = Lease::from(self.shared.client.clock.mono(), request.lease);
        Ok(transfers.into_iter().filter_map(|transfer| self.admit(transfer, lease)).collect())
    }

    /// Returns `None` if the message must go back to its queue before a handler may get it.
    fn admit(&self, transfer: Transfer, lease: Lease) -> Option<Delivery> {
        let Transfer { id, payload, is_local } = transfer;
        let Decoded { mut message, error, counters, due, has_due } =
            wire::decode(&payload, self.shared.spec.purpose);
        let new_id = message.id.is_empty().then(|| self.make_id(&payload));
        if let Some(new_id) = &new_id {
            self.warn_about_missing_id();
            message.id.clone_from(new_id);
        }

        let count = counters.before_republish.saturating_add(counters.failed_deliveries);
        let republish = |count| ReleaseMethod::Republish { payload, id: message.id.clone(), count };
        let limit = self.shared.monitor.limit(&self.shared.spec);
        let is_near_limit = limit.is_near(counters.all_returns.saturating_add(1));
        if is_near_limit && !is_local {
            self.defer(Deferred { id, method: republish(count), due }, Duration::ZERO);
            return None;
        }

        if let Some(delay) = self.remaining_delay(due) {
            // In a classic queue, a requeue would look like a crash, and count.
            let needs_copy = is_local || (self.kind == Kind::Classic && self.shared.spec.republish);
            let method = if needs_copy { republish(count) } else { ReleaseMethod::Uncounted };
            self.release(Deferred { id, method, due }, delay);
            return None;
        }

        let (method, skips_handler) = match self.kind {
            _ if is_local => (republish(count.saturating_add(1)), false),
            // The crash guard needs a stable id (C-17), but a message that kills its host is never
            // released. So a redelivered message without an id is requeued with one first.
            Kind::Quorum => {
                let needs_id = new_id.is_some() && counters.failed_deliveries > 0;
                (ReleaseMethod::Requeue { new_id, has_due }, needs_id)
            }
            // A classic queue has a redelivered flag, but no count. Republishing before the call
            // adds the lost delivery to the count, and clears the flag for the next crash.
            Kind::Classic if self.shared.spec.republish => {
                (republish(count.saturating_add(1)), counters.is_redelivered)
            }
            Kind::Classic => (ReleaseMethod::Requeue { new_id, has_due }, false),
        };
        if skips_handler {
            self.defer(Deferred { id, method, due: None }, Duration::ZERO);
            return None;
        }
        let unsettled = Unsettled { on_release: method, on_removal: DeliveryState::Accepted };
        self.unsettled.lock().insert(id, unsettled);
        self.has_delivered.store(true, Ordering::Relaxed);

        let is_counted = self.kind == Kind::Quorum || self.shared.spec.republish;
        let count = BrokerCount::Approximate(Count(count));
        let receipt = format!("{}{id}", self.prefix);
        Some(Delivery {
            message: Arc::new(message),
            undecodable: error.map(str::to_owned),
            moved_from: None,
            position: Some(receipt.clone()),
            broker_count: if is_counted { count } else { BrokerCount::Unreported },
            first_received_at: None,
            lambda_metadata: None,
            lease,
            receipt: receipt.into(),
        })
    }

    /// How long to wait until a message is due. Ignores a time that no host can have chosen, so
    /// that a forged one doesn't hold the message forever.
    fn remaining_delay(&self, due: Option<Timestamp>) -> Option<Duration> {
        let Shared { client, spec, max_delay, .. } = &*self.shared;
        let delay = due?.since(client.clock.wall());
        let is_plausible = (MIN_REMAINING_DELAY..*max_delay + MAX_CLOCK_SKEW).contains(&delay);
        (is_plausible && spec.purpose != Purpose::DeadLetters).then_some(delay.min(*max_delay))
    }

    /// Returns a random id, except for a dead letter in a classic queue. That queue can't store an
    /// id, but a redrive must find the message again. So it gets a hash and a serial number.
    fn make_id(&self, payload: &[u8]) -> String {
        if self.kind == Kind::Quorum || self.shared.spec.purpose != Purpose::DeadLetters {
            return wire::new_id();
        }
        let (hash, mut taken) = (wire::hash(payload), self.derived_ids.lock());
        let mut ids = (1..=u32::MAX).map(|number| format!("{hash}-{number}"));
        ids.find(|id| taken.insert(id.clone())).unwrap_or_default()
    }

    fn warn_about_missing_id(&self) {
        let Shared { spec, warned_missing_id, .. } = &*self.shared;
        if let Purpose::Subscription { needs_ids: true, .. } = spec.purpose
            && !warned_missing_id.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(
                queue = spec.queue,
                "message has no id, so the host may not recognize it again; let its sender set `message_id`"
            );
        }
    }

    pub(super) fn mark_rejected(&self, receipt: &Receipt) {
        if let Some(id) = self.delivery_id(receipt)
            && let Some(unsettled) = self.unsettled.lock().get_mut(&id)
        {
            unsettled.on_removal = DeliveryState::Rejected;
        }
    }

    /// Defers the releases. Returns whether each receipt was valid, and a future that sends the
    /// removals and waits for their confirmation.
    pub(super) fn begin_settling(
        &self,
        batch: &[Settlement],
    ) -> (Vec<bool>, impl Future<Output = Result<(), Error>> + use<'_>) {
        let (mut are_known, mut removals) = (Vec::new(), Vec::new());
        for Settlement { receipt, action } in batch {
            let id = self.delivery_id(receipt);
            let delivery = id.and_then(|id| self.unsettled.lock().remove_entry(&id));
            are_known.push(delivery.is_some());

            let Some((id, Unsettled { on_release, on_removal })) = delivery else { continue };
            match *action {
                Action::Remove => removals.push((id, on_removal)),
                Action::Release(delay) => {
                    let now = self.shared.client.clock.wall();
                    let due = Some(Timestamp(now.0.saturating_add(delay.as_millis() as u64)));
                    self.release(Deferred { id, method: on_release, due }, delay);
                }
            }
        }
        (are_known, self.session.settle(removals))
    }

    /// Defers a message. If the delay queue has no room for its payload, drops the payload if
    /// possible, because a full delay queue stops receiving.
    fn release(&self, message: Deferred, delay: Duration) {
        let Shared { spec, publisher, .. } = &*self.shared;
        let bytes = message.method.bytes();
        let is_too_large = || publisher.max_message_bytes().is_some_and(|max| bytes > max);

        match self.kind {
            _ if self.deferred.has_room_for(bytes) => self.defer(message, delay),
            // It comes back as a redelivery, and is republished then.
            Kind::Classic => {
                let method = ReleaseMethod::Requeue { new_id: None, has_due: false };
                self.defer(Deferred { method, ..message }, delay);
            }
            // RabbitMQ would refuse a copy, and drop the original after a few more requeues.
            Kind::Quorum if is_too_large() => tracing::error!(
                queue = spec.queue,
                advice = REMOVE_LIMIT_ADVICE,
                "message is too large to republish; it stays unsettled until the host reconnects"
            ),
            Kind::Quorum => self.defer(message, delay),
        }
    }

    fn defer(&self, message: Deferred, delay: Duration) {
        let bytes = message.method.bytes();
        self.deferred.insert(message, bytes, delay);
    }

    /// Returns messages to the queue, until the consumer stops or the connection ends.
    async fn run(self: Arc<Self>, mut repair: OwnedMutexGuard<Repair>) {
        let Shared { is_paused, client, .. } = &*self.shared;
        let mut is_paused = is_paused.subscribe();

        let work = async {
            loop {
                tokio::select! {
                    due = self.deferred.take_due() => self.return_all(due).await?,
                    Ok(()) = is_paused.changed() => {
                        if *is_paused.borrow() {
                            self.return_surplus().await?;
                        }
                    }
                    () = self.stopping.cancelled() => break,
                }
            }

            // Closing would also return the deferred messages, but lose their ids and counts. The
            // credit is revoked first, so that RabbitMQ doesn't deliver them to us again.
            let finish = async {
                self.return_surplus().await?;
                self.return_all(self.deferred.take_all()).await
            };
            with_timeout(client.timeouts.publish, finish).await
        };

        // An error ends the session, which returns all its messages. The next receive reports it.
        self.session.ended().run_until_cancelled(work).await;
        self.session.ended().cancel();
        let error = self.session.wait_for_end().await;
        repair.on_session_end(error, self.has_delivered.load(Ordering::Relaxed));
    }

    /// Stops this consumer if a new policy could drop messages. The next receive then reports why.
    async fn stop_if_unsafe(self: Arc<Self>) {
        let Shared { client, spec, monitor, .. } = &*self.shared;
        let monitoring = monitor.wait_until_unsafe(client, spec);
        self.session.ended().run_until_cancelled(monitoring).await;
        self.stopping.cancel();
    }

    /// Requeues the buffered messages that no receive is waiting for, so other hosts can get them.
    async fn return_surplus(&self) -> Result<(), Error> {
        let surplus = self.session.take_surplus().await?;

        // A message that we retry from memory would lose its count.
        let (local, surplus): (Vec<_>, Vec<_>) = surplus.into_iter().partition(|it| it.is_local);
        local.into_iter().for_each(|it| self.session.redeliver(it.id, it.payload));
        self.session
            .settle(surplus.iter().map(|it| (it.id, DeliveryState::Released)).collect())
            .await
    }

    async fn return_all(&self, messages: Vec<Deferred>) -> Result<(), Error> {
        let states = messages.into_iter().map(|message| self.prepare_return(message));
        self.session.settle(join_all(states).await.into_iter().flatten().collect()).await
    }

    /// Republishes the message if its method says so, and returns how to settle the original. `None`
    /// if republishing failed, and the host retries the message from memory.
    async fn prepare_return(&self, message: Deferred) -> Option<(u32, DeliveryState)> {
        let Deferred { id, method, due } = message;
        let due = due.filter(|_| self.remaining_delay(due).is_some());

        let copy = match method {
            ReleaseMethod::Uncounted => return Some((id, DeliveryState::Released)),
            ReleaseMethod::Requeue { new_id, has_due } => {
                if let Some(new_id) = &new_id {
                    self.derived_ids.lock().remove(new_id);
                }
                let mut annotations = Vec::new();
                annotations.extend(new_id.map(|new_id| (wire::ID_ANNOTATION, new_id)));
                let due = due.or(has_due.then_some(Timestamp(0)));
                annotations.extend(due.map(|due| (wire::DUE_ANNOTATION, due.0.to_string())));
                return Some((id, DeliveryState::Failed(annotations)));
            }
            ReleaseMethod::Republish { payload, id, count } => {
                wire::encode_again(&payload, &id, count, due)
            }
        };

        let Err(error) = self.shared.publisher.publish(copy.clone()).await else {
            return Some((id, DeliveryState::Accepted));
        };
        tracing::warn!(
            queue = self.shared.spec.queue,
            error = error.text,
            "message not republished; the host retries it from memory"
        );
        self.session.redeliver(id, copy);
        None
    }
}
