//! The background tasks of a consumer, which return its deferred and unused messages to the queue.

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
            // Closing would also return the deferred messages, but lose their ids and counts.
            with_timeout(self.shared.client.timeouts.publish, self.return_everything()).await
        };

        // An error ends the session, which returns all its messages. The next receive reports it.
        self.session.ended().run_until_cancelled(work).await;
        self.session.ended().cancel();
        let error = self.session.wait_for_end().await;
        repair.on_session_end(error, self.has_delivered.load(Ordering::Relaxed));
    }

    async fn return_until_stopped(&self) -> Result<(), Error> {
        let mut pauses = self.shared.is_paused.subscribe();
        let mut changes = self.shared.monitor.subscribe();
        loop {
            // An unknown limit could drop a message that returns.
            let Constraints { are_known, leaves_on_pause, .. } = *changes.borrow();
            let must_leave = leaves_on_pause && *pauses.borrow();
            tokio::select! {
                due = self.deferred.take_due(), if are_known => self.return_all(due).await?,
                due = self.early.take_due(), if are_known => self.return_all(due).await?,
                // The held messages may be over a new limit or timeout.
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

    /// Revokes the credit first, so that RabbitMQ doesn't deliver the messages to us again.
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
                // A message that we retry from memory would lose its count.
                self.session.redeliver(transfer.id, transfer.payload);
            } else if constraints.limit.is_near(returns.saturating_add(1)) {
                // This republishes it.
                self.admit(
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
            // The next change of the policy ends this wait.
            message.wait_in(&self.deferred, MAX_DELAY);
        }

        let states = messages.into_iter().map(|message| self.prepare_return(message, limit));
        self.session.settle(join_all(states).await.into_iter().flatten().collect()).await
    }

    /// Republishes the message if its method says so, and returns how to settle the original. `None`
    /// if republishing failed, and the host retries the message from memory.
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
