//! Receives messages on one connection, and tracks each delivery until it is settled.
//!
//! When the host releases a message for a retry, the message waits in a delay queue in memory. It
//! then goes back to RabbitMQ's queue in one of two ways. Usually we tell RabbitMQ that the
//! delivery failed. Or we republish the message with its count and its id. We remove the original
//! only when RabbitMQ has confirmed the copy.
//!
//! If RabbitMQ doesn't accept the copy, the original stays unsettled, and the next receive gets the
//! copy from our memory. So the handler still runs and the count still rises, even if the queue is
//! full or the copy is too large.
//!
//! A consumer that stops returns its deferred messages early, and writes into each one when it is
//! due. The next consumer that gets such a message holds it until that time. It then returns the
//! message to the queue without raising the count for `max_deliveries`.

mod returns;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::delay_queue::DelayQueue;
use pumphouse_contract::ports::{Action, ReceiveRequest, Settlement};
use pumphouse_contract::{BrokerCount, Count, Delivery, Lease, Receipt, Timestamp};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::{TaskTracker, TaskTrackerToken};

use super::held::{Held, ReleaseMethod};
use super::monitor::{Constraints, MAX_DELAY, Monitor};
use crate::amqp::{DeliveryState, Error, Links, Session, Transfer, queue_address};
use crate::client::Client;
use crate::limit::REMOVE_LIMIT_ADVICE;
use crate::publisher::Publisher;
use crate::repair::{self, Repair};
use crate::settings::{Kind, Purpose, SourceSpec};
use crate::wire::{self, Decoded};

/// If less than this is left of a delay, the message counts as due.
const MIN_REMAINING_DELAY: Duration = Duration::from_millis(500);
/// How far another host's clock may be ahead.
const MAX_CLOCK_SKEW: Duration = Duration::from_mins(1);

/// The state that a source shares with each of its consumers, and that outlasts a connection.
pub(super) struct Shared {
    pub(super) client: Arc<Client>,
    pub(super) spec: SourceSpec,
    pub(super) monitor: Monitor,
    /// A consumer holds this lock until its session has ended and it has recorded why. So the next
    /// consumer always learns whether the session crashed, and whether the queue needs a repair.
    pub(super) repair: Arc<tokio::sync::Mutex<Repair>>,
    pub(super) publisher: Publisher,
    pub(super) is_paused: watch::Sender<bool>,
    pub(super) closing: CancellationToken,
    pub(super) warned_missing_id: AtomicBool,
}

/// How many unsettled dead letters may keep their payload in case they must be republished. A job
/// that lists or redrives dead letters leaves all that it reads unsettled. Without this limit, the
/// whole queue would end up in memory.
const MAX_DEAD_LETTER_FALLBACKS: usize = 32;

pub(super) struct Consumer {
    pub(super) session: Session,
    shared: Arc<Shared>,
    /// A random prefix for this consumer's receipts. Each connection numbers its deliveries from 0.
    /// Without the prefix, a receipt from an old connection could settle another message.
    prefix: String,
    /// The deliveries that the host is working on, by their id in the session.
    unsettled: Mutex<HashMap<u32, Unsettled>>,
    deferred: DelayQueue<Held>,
    /// The messages that arrived before their due time. They are kept apart from `deferred`,
    /// because the source stops receiving when `deferred` is full, and a sender could fill it by
    /// forging due times. If `early` is full, further messages just go to the handler before they
    /// are due.
    early: DelayQueue<Held>,
    /// Has a token for each receive, unsettled delivery and settlement in progress. If the queue
    /// delivers to only one consumer at a time, a paused consumer disconnects to let another take
    /// over. It first waits until no token is left.
    activity: TaskTracker,
    /// The ids that `make_id` has derived from a hash, and that are in use. Requeuing a dead letter
    /// frees its id, so the dead letter can get that id again on its next delivery.
    derived_ids: Mutex<HashSet<String>>,
    has_delivered: AtomicBool,
    stopping: CancellationToken,
}

/// How to settle a delivery that the host is working on.
struct Unsettled {
    held: Held,
    on_removal: DeliveryState,
    _activity: TaskTrackerToken,
}

impl AsRef<Session> for Consumer {
    fn as_ref(&self) -> &Session {
        &self.session
    }
}

impl Consumer {
    pub(super) async fn start(shared: Arc<Shared>) -> Result<Arc<Self>, Error> {
        let Shared { client, spec, monitor, publisher, .. } = &*shared;

        monitor.refresh(client, spec).await?;
        let constraints = monitor.constraints();
        constraints.check()?;

        // Connect the publisher now, so that a missing permission shows at the start, and not only
        // when a message must be republished.
        if constraints.republishes {
            let explain = |error: Error| Error {
                text: format!("connecting to republish messages: {}", error.text),
                ..error
            };
            publisher.connect().await.map_err(explain)?;
        }

        let (repair, limit) = (shared.repair.clone().lock_owned().await, constraints.limit);
        let repair = repair::run_if_due(repair, client.clone(), spec.queue.clone(), limit).await?;

        let consumer = Arc::new(Self {
            session: client.connect(Links::Receiver(&queue_address(&spec.queue))).await?,
            stopping: shared.closing.child_token(),
            deferred: DelayQueue::new(&shared.client.message_memory),
            early: DelayQueue::new(&shared.client.message_memory),
            shared,
            prefix: format!("{:016x}/", rand::random::<u64>()),
            unsettled: Mutex::default(),
            activity: TaskTracker::new(),
            derived_ids: Mutex::default(),
            has_delivered: false.into(),
        });
        // `TaskTracker::wait` returns only if the tracker is both empty and closed. A closed
        // tracker still hands out tokens.
        consumer.activity.close();
        tokio::spawn(consumer.clone().run(repair));
        tokio::spawn(consumer.clone().monitor());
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
        let _activity = self.activity.token();
        // This consumer is disconnecting because of a pause, but the host already receives again.
        // Wait until the session has ended, so that the next receive starts a new consumer.
        if self.stopping.is_cancelled() && !self.shared.closing.is_cancelled() {
            self.session.ended().cancelled().await;
            return Ok(Vec::new());
        }

        let transfers = self.session.receive(request.max, deadline).await?;
        let lease = Lease::from(self.shared.client.clock.mono(), request.lease);
        let constraints = self.shared.monitor.constraints();
        Ok(transfers
            .into_iter()
            .filter_map(|transfer| self.deliver_or_hold_back(transfer, lease, &constraints))
            .collect())
    }

    /// Turns a received message into a delivery for the host. Returns `None` if the message must go
    /// back to its queue before a handler may get it. The message then waits in a delay queue.
    fn deliver_or_hold_back(
        &self,
        transfer: Transfer,
        lease: Lease,
        constraints: &Constraints,
    ) -> Option<Delivery> {
        let Constraints { knows_settings, kind, limit, .. } = *constraints;
        let Transfer { id, payload, is_local } = transfer;
        let Decoded { mut message, error, counters, due, has_due, expires } =
            wire::decode(&payload, self.shared.spec.purpose);
        let copies_retries =
            if expires { constraints.copies_expiring_retries } else { constraints.copies_retries };
        let new_id = message.id.is_empty().then(|| self.make_id(&payload, kind));
        if let Some(new_id) = &new_id {
            self.warn_about_missing_id();
            message.id.clone_from(new_id);
        }

        let count = counters.before_republish.saturating_add(counters.failed_deliveries);
        let deliveries = counters.all_returns.saturating_add(1);
        let republish = |count| ReleaseMethod::Republish {
            payload: payload.clone(),
            id: message.id.clone(),
            count,
        };
        // If the delivery limit is unknown or can change, keep the payload as a *fallback*. We can
        // then still republish the message if the limit turns out to be too low for a requeue.
        let needs_fallback = !knows_settings
            || (kind == Kind::Quorum && constraints.can_change(&self.shared.client));
        let has_room = || {
            self.shared.spec.purpose != Purpose::DeadLetters
                || self.unsettled.lock().len() < MAX_DEAD_LETTER_FALLBACKS
        };
        let hold = |method, count, due| {
            let fallback = (needs_fallback && has_room()).then(|| republish(count));
            Held { id, method, fallback, deliveries, due }
        };

        // The queue's delivery limit could soon drop this message. Republish it before any call, so
        // that the queue counts its deliveries from zero again.
        if limit.is_near(deliveries) && !is_local {
            hold(republish(count), count, due).wait_in(&self.deferred, Duration::ZERO);
            return None;
        }

        if let Some(delay) = self.remaining_delay(due)
            && !self.early.is_full()
        {
            // A classic queue marks a requeued message as redelivered. With `republish`, we would
            // take that mark for a crash, and raise the count. So republish the message instead.
            let needs_copy = is_local || copies_retries;
            let method = if needs_copy { republish(count) } else { ReleaseMethod::Uncounted };
            hold(method, count, due).wait_in(&self.early, delay.min(constraints.max_delay));
            return None;
        }

        let (method, skips_handler) = match kind {
            _ if is_local => (republish(count.saturating_add(1)), false),
            Kind::Quorum if copies_retries => (
                republish(count.saturating_add(1)),
                new_id.is_some() && counters.failed_deliveries > 0,
            ),
            // To stop a message that keeps killing its host, the host counts its unfinished calls
            // by message id (C-17). An id that we made up is stored in the queue only when we
            // requeue the message, and a killed host never does that. So if a redelivered message
            // has no id, requeue it with one before the call.
            Kind::Quorum => {
                let needs_id = new_id.is_some() && counters.failed_deliveries > 0;
                (ReleaseMethod::Requeue { new_id, has_due }, needs_id)
            }
            // A classic queue has a redelivered flag, but no count. The flag means that an earlier
            // delivery was lost, perhaps in a crash. So republish the message before the call: the
            // copy's count includes the lost delivery, and its flag is clear, so it can show the
            // next crash.
            Kind::Classic if copies_retries => {
                (republish(count.saturating_add(1)), counters.is_redelivered)
            }
            Kind::Classic => (ReleaseMethod::Requeue { new_id, has_due }, false),
        };
        let held = hold(method, count.saturating_add(1), None);
        // If the host has started during a memory or disk alarm, it can't read the queue's
        // settings. Until it can, it returns no messages to the queue. This message would be stuck,
        // so give it to the handler instead.
        if skips_handler && knows_settings {
            held.wait_in(&self.deferred, Duration::ZERO);
            return None;
        }
        let unsettled = Unsettled {
            held,
            on_removal: DeliveryState::Accepted,
            _activity: self.activity.token(),
        };
        self.unsettled.lock().insert(id, unsettled);
        self.has_delivered.store(true, Ordering::Relaxed);

        let is_counted = kind == Kind::Quorum || copies_retries;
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

    /// How long to wait until a message is due. Ignores a due time that is further away than any
    /// delay that a host chooses, so that a forged time can't hold the message forever.
    fn remaining_delay(&self, due: Option<Timestamp>) -> Option<Duration> {
        let Shared { client, spec, .. } = &*self.shared;
        let delay = due?.since(client.clock.wall());
        let is_plausible = (MIN_REMAINING_DELAY..MAX_DELAY + MAX_CLOCK_SKEW).contains(&delay);
        (is_plausible && spec.purpose != Purpose::DeadLetters).then_some(delay)
    }

    /// Makes an id for a message that has none. The id is random, except for a dead letter in a
    /// classic queue. A classic queue can't store an id with a requeued message, but a redrive must
    /// find the dead letter again by its id. So that id is a hash of the message, plus a serial
    /// number that tells equal messages apart.
    fn make_id(&self, payload: &[u8], kind: Kind) -> String {
        if kind == Kind::Quorum || self.shared.spec.purpose != Purpose::DeadLetters {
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

    /// Puts the batch's released messages into the delay queue. Returns whether each receipt was
    /// valid, and a future that sends the batch's removals and waits until RabbitMQ confirms them.
    pub(super) fn begin_settling(
        &self,
        batch: &[Settlement],
    ) -> (Vec<bool>, impl Future<Output = Result<(), Error>> + use<'_>) {
        let activity = self.activity.token();
        let (mut receipt_is_valid, mut removals) = (Vec::new(), Vec::new());
        for Settlement { receipt, action } in batch {
            let id = self.delivery_id(receipt);
            let delivery = id.and_then(|id| self.unsettled.lock().remove_entry(&id));
            receipt_is_valid.push(delivery.is_some());

            let Some((id, Unsettled { held, on_removal, .. })) = delivery else { continue };
            match *action {
                Action::Remove => removals.push((id, on_removal)),
                Action::Release(delay) => {
                    let now = self.shared.client.clock.wall();
                    let due = Some(Timestamp(now.0.saturating_add(delay.as_millis() as u64)));
                    self.release(Held { due, ..held }, delay);
                }
            }
        }
        let remove = async move {
            let _activity = activity;
            self.session.settle(removals).await
        };
        (receipt_is_valid, remove)
    }

    /// Puts a message into the delay queue until its retry. A message that will be republished
    /// keeps its payload there, and a full delay queue stops receiving. So if the payload doesn't
    /// fit, a message from a classic queue is kept without its payload, and is requeued instead of
    /// republished.
    fn release(&self, mut message: Held, delay: Duration) {
        let Shared { spec, publisher, monitor, .. } = &*self.shared;
        let Constraints { kind, limit, max_delay, .. } = monitor.constraints();
        message.adapt_to(limit);
        // `max_delay` is at most half of RabbitMQ's consumer timeout, which a new policy may have
        // lowered. The message then returns to the queue early, and carries its due time so that
        // the delay continues.
        let defer = |message: Held| message.wait_in(&self.deferred, delay.min(max_delay));
        let (bytes, needs_payload) =
            (message.bytes(), matches!(message.method, ReleaseMethod::Republish { .. }));
        let is_too_large = || publisher.max_message_bytes().is_some_and(|max| bytes > max);

        match kind {
            _ if !needs_payload || self.deferred.has_room_for(bytes) => defer(message),
            // The requeued message comes back marked as redelivered, and `deliver_or_hold_back`
            // republishes it then.
            Kind::Classic => {
                let method = ReleaseMethod::Requeue { new_id: None, has_due: false };
                defer(Held { method, ..message });
            }
            // RabbitMQ would refuse a copy. Requeuing isn't safe either, because the delivery limit
            // would soon drop the original. So leave the message unsettled.
            Kind::Quorum if is_too_large() => tracing::error!(
                queue = spec.queue,
                advice = REMOVE_LIMIT_ADVICE,
                "message is too large to republish; it stays unsettled until the host reconnects"
            ),
            Kind::Quorum => defer(message),
        }
    }
}
