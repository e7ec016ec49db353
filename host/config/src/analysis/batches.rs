//! Works out how `batch` affects a subscription's handler and lease, and reports the keys that
//! can't be combined with it.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_reader::{Code, Problem, Report};

use super::concurrency::max_calls;
use super::effective::EffectiveSubscription;
use crate::sections::root::Config;

impl Config {
    /// Sets the fields that follow from each subscription's `batch`.
    pub(crate) fn apply_batches(&mut self) {
        let lease = |effective: EffectiveSubscription<'_>| {
            Some((effective.subscription.name.clone(), lease_for_batches(self, effective)?))
        };
        let leases: BTreeMap<_, _> =
            self.effective_subscriptions().into_iter().filter_map(lease).collect();

        for subscription in &mut self.subscriptions {
            let Some(lease) = leases.get(&subscription.name) else { continue };
            subscription.lease_for_batches = *lease;
            for name in subscription.handlers() {
                self.handlers.entry(name.clone()).and_modify(|it| it.needs_batches = true);
            }
        }
    }
}

/// The time that `batch` adds to a message's lease, for which the broker hides the message from
/// other readers (B-8). `None` if the subscription has no `batch`.
fn lease_for_batches(config: &Config, effective: EffectiveSubscription<'_>) -> Option<Duration> {
    let subscription = effective.subscription;
    let batch = subscription.batch?;
    if subscription.source.capabilities.extends_lease {
        return Some(Duration::ZERO);
    }

    // In the worst case, all batches fail, and each of their messages then gets a separate call.
    // For example, 40 messages with 4 concurrent calls then need 10 rounds, and each round may take
    // the handler's whole deadline.
    let calls = max_calls(config, effective);
    let messages = subscription.concurrency.min(calls.saturating_mul(batch.size));
    let rounds = u32::try_from(messages.div_ceil(calls)).unwrap_or(u32::MAX);
    Some(batch.wait + effective.handlers().next()?.limits.deadline.saturating_mul(rounds))
}

pub(super) fn check(effective: EffectiveSubscription<'_>, report: &Report<'_>) {
    let subscription = effective.subscription;
    let Some(batch) = subscription.batch else { return };
    let refuse = |key, message: String| {
        report.error(&subscription.key_path(key), Problem::new(Code::Contradiction, message));
    };

    if subscription.bindings.len() > 1 {
        let message = "`batch` needs a single handler; give each handler a separate subscription, or remove `batch`";
        refuse("batch", message.to_owned());
    }
    for handler in effective.handlers().filter(|it| it.lambda_trigger == LambdaTrigger::Sns) {
        let name = &handler.name;
        let message = format!(
            "handler {name} is a function for SNS, whose events have only one message; remove `batch`"
        );
        refuse("batch", message);
    }
    if subscription.concurrency < batch.size {
        let (concurrency, size) = (subscription.concurrency, batch.size);
        let message = format!(
            "concurrency = {concurrency} counts messages, so no batch can reach batch.size = {size}; set it to {size} for one call at a time, or remove it"
        );
        refuse("concurrency", message);
    }
}
