//! Takes a message through several bindings, one after another.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Decision;
use pumphouse_contract::ports::{Action, Version};
use pumphouse_contract::routing::BindingState;
use tokio::time::sleep;

use super::Processor;
use super::schedule::Schedule;
use crate::binding::Binding;
use crate::record::log;
use crate::waiter::{Recalled, Until, Waiter};

/// If a message has several bindings, the host's store records when each one's retry is due. The
/// broker may redeliver the message slightly before that time, because its clock never agrees
/// exactly with the store's. A message that is at most this early waits in the host. Releasing it
/// again would use up one of its `max_deliveries`.
const MAX_EARLY_WAIT: Duration = Duration::from_millis(250);

impl Processor<'_> {
    /// Processes a message for several bindings (C-20). It stays at its source until all are done.
    /// Between deliveries, the store keeps its schedule: which bindings are done, and when the
    /// others are due.
    pub(super) async fn process_with_several(
        &self,
        bindings: &[&Binding],
        waiter: &mut Waiter<'_>,
    ) -> bool {
        let schedule = Schedule::load(self.context, bindings, &self.incoming, waiter).await;
        let Ok(mut schedule) = schedule else {
            self.release_without_call(Duration::ZERO, waiter).await;
            return false;
        };

        if schedule.was_rejected {
            self.context.subscription.source.mark_rejected(&self.leased.delivery().receipt);
        }

        let last = self.call_due_bindings(bindings, &mut schedule, waiter).await;
        let action = match schedule.action() {
            Action::Release(delay) => Action::Release(delay.min(self.leased.max_delay())),
            Action::Remove => Action::Remove,
        };

        let decided_by = last.as_ref().map(|(binding, ..)| binding.recorder());
        let is_removed = self.settle(action, decided_by, None, waiter).await;
        if is_removed {
            schedule.forget();
            if let Some((binding, decision, called)) = last {
                binding.recorder().confirmed(&self.incoming, &decision, called.as_ref());
            }
        }
        is_removed
    }

    /// Calls the bindings that are due, one after another. Saves each one's result before it goes
    /// on, so that a crash repeats only the call that it interrupts.
    ///
    /// The result of the last binding to finish isn't saved, because the message is then removed.
    /// Returns that binding, its decision and its version, to be counted after the removal.
    async fn call_due_bindings<'a>(
        &self,
        bindings: &[&'a Binding],
        schedule: &mut Schedule<'a>,
        waiter: &mut Waiter<'_>,
    ) -> Option<(&'a Binding, Decision, Option<Arc<dyn Version>>)> {
        for &binding in bindings {
            let wait = match schedule.state(binding) {
                BindingState::DueIn(wait) if wait <= MAX_EARLY_WAIT => wait,
                BindingState::DueIn(_) | BindingState::Done => continue,
            };
            if self.wait_until_due(wait, waiter).await.is_err() {
                self.count_release_without_outcome();
                break;
            }

            let mut attempt = binding.new_attempt(&self.incoming, waiter);
            let decision = self.decide(binding, &mut attempt).await;
            let record = &mut attempt.record;
            let action =
                self.end_attempt(binding.recorder(), record, &decision, &mut attempt.waiter).await;

            match decision {
                // Bindings that back off share one delay, so that one redelivery serves them all.
                Decision::Release { delay, .. } if record.uses_backoff() => {
                    schedule.back_off(binding, delay)
                }
                _ => schedule.set(binding, action.into()),
            }
            let called = record.called_version().cloned();
            waiter.slot.end_call();

            if schedule.action() == Action::Remove {
                return Some((binding, decision, called));
            }
            if self.save_result(binding, &decision, schedule, waiter).await.is_err() {
                log::state_not_saved(self.context.name(), binding.name(), self.leased.message());
                break;
            }
            if action == Action::Remove {
                binding.recorder().confirmed(&self.incoming, &decision, called.as_ref());
            }
        }
        None
    }

    /// Saves one binding's result in the store.
    ///
    /// If a rejected message has no destination, some brokers can route it themselves, as RabbitMQ
    /// does with a dead-letter exchange (C-12). The host asks for that when it removes the message,
    /// which may be several deliveries later. So the rejection is saved too. It is saved first,
    /// because once the binding is saved as done, no later delivery calls it and learns of the
    /// rejection.
    async fn save_result<'a>(
        &self,
        binding: &'a Binding,
        decision: &Decision,
        schedule: &mut Schedule<'a>,
        waiter: &mut Waiter<'_>,
    ) -> Result<(), Recalled> {
        let subscription = &self.context.subscription;
        if let Decision::Reject(reason, _) = decision
            && subscription.sinks.for_reason(*reason).is_none()
            && subscription.source.routes_rejections()
        {
            Box::pin(schedule.save_rejection(waiter)).await?;
        }
        schedule.save(binding, waiter).await
    }

    /// Waits before the call of one of several bindings. Fails if the pump is paused or drains.
    async fn wait_until_due(
        &self,
        wait: Duration,
        waiter: &mut Waiter<'_>,
    ) -> Result<(), Recalled> {
        if !wait.is_zero() {
            waiter.idle(Until::Abort, sleep(wait)).await?;
        }
        if self.must_release(waiter).await { Err(Recalled) } else { Ok(()) }
    }
}
