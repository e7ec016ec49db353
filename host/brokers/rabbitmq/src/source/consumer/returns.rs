//! The background tasks of a consumer. They return messages to the queue: deferred messages, and
//! messages that RabbitMQ has sent but that no receive has taken.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_broker_common::with_timeout;
use pumphouse_contract::{Lease, Timestamp};
use tokio::sync::OwnedMutexGuard;

use super::{Consumer, Shared};
use crate::amqp::{DeliveryState, Error, Transfer};
use crate::limit::Limit;
use crate::repair::Repair;
use crate::source::held::{Held, ReleaseMethod};
use crate::source::monitor::{Constraints, MAX_DELAY};
use crate::wire;

impl Consumer {
    /// Returns messages to the queue, until the consumer stops or the connection ends.
    pub(super) async fn run(self: Arc<Self>, mut repair: OwnedMutexGuard<Repair>) {
        let work = async {
            self.return_until_stopped().await?;
            // Closing the connection would return the deferred messages too, but without the ids,
            // counts and due times that we must write into them.
            with_timeout(self.shared.client.timeouts.publish, self.return_everything()).await
        };

        // If `work` fails, we end the session, and RabbitMQ requeues all unsettled messages. We
        // ignore the error here: a receive reports it, or reconnects.
        self.session.ended().run_until_cancelled(work).await;
        self.session.ended().cancel();
        let error = self.session.wait_for_end().await;
        repair.on_session_end(error, self.has_delivered.load(Ordering::Relaxed));
    }

    async fn return_until_stopped(&self) -> Result<(), Error> {
        let mut pauses = self.shared.is_paused.subscribe();
        let mut changes = self.shared.monitor.subscribe();
        loop {
            // Return no due messages while the queue's delivery limit is unknown, because that
            // limit could drop a message when it returns.
            let Constraints { knows_settings, leaves_on_pause, .. } = *changes.borrow();
            let must_leave = leaves_on_pause && *pauses.borrow();
            tokio::select! {
                due = self.deferred.take_due(), if knows_settings => self.return_all(due).await?,
                due = self.early.take_due(), if knows_settings => self.return_all(due).await?,
                // The constraints have changed, so the messages that we hold may exceed a new
                // delivery limit or consumer timeout. Return them all now.
                Ok(()) = changes.changed() => self.return_everything().await?,
                Ok(()) = pauses.changed() => {
                    if *pauses.borrow() {
                        self.return_surplus().await?;
                    }
                }
                () = self.activity.wait(), if must_leave => break,
                () = self.stopping.cancelled() => break,
            }
        }
        self.stopping.cancel();
        Ok(())
    }

    pub(super) async fn monitor(self: Arc<Self>) {
        let Shared { client, spec, monitor, .. } = &*self.shared;
        self.session.ended().run_until_cancelled(monitor.run(client, spec)).await;
    }

    /// Returns all buffered and deferred messages, even those that aren't due. First withdraws our
    /// open requests for messages, so that RabbitMQ doesn't immediately deliver these to us again.
    async fn return_everything(&self) -> Result<(), Error> {
        self.return_surplus().await?;
        let mut messages = self.deferred.take_all();
        messages.extend(self.early.take_all());
        self.return_all(messages).await
    }

    /// Requeues the buffered messages that no receive is waiting for, so other hosts can get them.
    async fn return_surplus(&self) -> Result<(), Error> {
        loop {
            let (surplus, is_complete) = self.session.take_surplus().await?;
            self.requeue_unseen(surplus).await?;
            if is_complete {
                return Ok(());
            }
        }
    }

    async fn requeue_unseen(&self, surplus: Vec<Transfer>) -> Result<(), Error> {
        let Shared { spec, monitor, client, .. } = &*self.shared;
        if !surplus.is_empty() {
            monitor.refresh_limit(client, spec, &self.stopping).await;
        }
        let (constraints, mut released) = (monitor.constraints(), Vec::new());

        for transfer in surplus {
            let returns = wire::decode(&transfer.payload, spec.purpose).counters.all_returns;
            if transfer.is_local {
                // We failed to republish this message, so its current count is only in our copy in
                // memory. Requeuing the original would lose that count, so keep the copy for the
                // next receive.
                self.session.redeliver(transfer.id, transfer.payload);
            } else if constraints.limit.is_near(returns.saturating_add(1)) {
                // A requeue would bring the message too close to the delivery limit.
                // `deliver_or_hold_back` sees that too, and schedules the message for republishing.
                self.deliver_or_hold_back(
                    transfer,
                    Lease::from(client.clock.mono(), Duration::ZERO),
                    &constraints,
                );
            } else {
                released.push((transfer.id, DeliveryState::Released));
            }
        }
        self.session.settle(released).await
    }

    async fn return_all(&self, mut messages: Vec<Held>) -> Result<(), Error> {
        let Shared { spec, monitor, client, .. } = &*self.shared;
        if !messages.is_empty() {
            monitor.refresh_limit(client, spec, &self.stopping).await;
        }
        let Constraints { limit, drops_at_limit, .. } = monitor.constraints();

        let must_stay = |message: &mut Held| drops_at_limit && message.would_be_dropped(limit);
        let kept = Vec::from_iter(messages.extract_if(.., must_stay));
        if !kept.is_empty() {
            tracing::error!(
                queue = spec.queue,
                messages = kept.len(),
                "messages are over the queue's new delivery limit; raise it now, or RabbitMQ drops them at its consumer timeout or when this host disconnects"
            );
        }
        for message in kept {
            // Keep the message unsettled. We try again when the constraints change, or after
            // `MAX_DELAY` at the latest.
            message.wait_in(&self.deferred, MAX_DELAY);
        }

        let states = messages.into_iter().map(|message| self.prepare_return(message, limit));
        self.session.settle(join_all(states).await.into_iter().flatten().collect()).await
    }

    /// Republishes the message if its `method` says so, and returns how to settle the original.
    /// Returns `None` if republishing failed. The original then stays unsettled, and the next
    /// receive gets the copy from memory.
    async fn prepare_return(
        &self,
        mut message: Held,
        limit: Limit,
    ) -> Option<(u32, DeliveryState)> {
        message.adapt_to(limit);
        let Held { id, method, due, .. } = message;
        let due = self.remaining_delay(due).and(due);

        let copy = match method {
            ReleaseMethod::Uncounted => return Some((id, DeliveryState::Released)),
            ReleaseMethod::Requeue { new_id, has_due } => {
                if let Some(new_id) = &new_id {
                    self.derived_ids.lock().remove(new_id);
                }
                let mut annotations = Vec::new();
                annotations.extend(new_id.map(|new_id| (wire::ID_ANNOTATION, new_id)));
                // If the message needs no delay but arrived with a due time, that time is old or
                // forged. Overwrite it with one in the past, so that no host waits for it.
                let due = if due.is_none() && has_due { Some(Timestamp(0)) } else { due };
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
