//! A quorum queue's delivery limit.
//!
//! By default, RabbitMQ drops a message after 21 deliveries, also if they end because a host stops.
//! The host refuses a subscription whose retries could get that far. If a message still gets close,
//! the source republishes it, which starts the queue's count again.

use pumphouse_contract::decide::MAX_UNFINISHED_CALLS;
use pumphouse_contract::{TextError, text_error};

use crate::management::Queue;
use crate::settings::{Kind, Purpose, SourceSpec};

const DEFAULT_LIMIT: i64 = 20;
/// The deliveries that a message may need after its budget: the calls that the crash guard allows,
/// and its rejection (C-17).
const RESERVE: u32 = MAX_UNFINISHED_CALLS + 1;

/// What a queue does with a message after this many deliveries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Limit {
    None,
    Moves(u32),
    Drops(u32),
}

impl Limit {
    pub(crate) fn of(queue: &Queue, spec: &SourceSpec) -> Self {
        let policy = spec.policy_limit.or(spec.native.as_ref().map(|native| native.limit));
        // As in RabbitMQ, the lower limit applies, and a negative number is no limit.
        let limits = queue.delivery_limit.into_iter().chain(policy);
        let limit = limits.min_by_key(|limit| limit.cast_unsigned()).unwrap_or(DEFAULT_LIMIT);

        // RabbitMQ's number counts the returns, and the first delivery comes before those.
        let deliveries = u32::try_from(limit).ok().map(|limit| limit.saturating_add(1));
        match deliveries.filter(|_| queue.kind == Kind::Quorum) {
            None => Self::None,
            Some(max) if queue.has_dead_letter_exchange || spec.native.is_some() => {
                Self::Moves(max)
            }
            Some(max) => Self::Drops(max),
        }
    }

    /// Whether a message that has been delivered this often must be republished now.
    pub(crate) fn is_near(self, deliveries: u32) -> bool {
        matches!(self, Self::Drops(max) if deliveries > max.saturating_sub(RESERVE))
    }

    /// Fails if receiving for this purpose would run into the limit.
    pub(crate) fn check(self, purpose: Purpose) -> Result<(), TextError> {
        const LIFT: &str = "set the queue's delivery limit to -1; if a policy sets it, say so in `policy_delivery_limit`";

        match (self, purpose) {
            (Self::Moves(max) | Self::Drops(max), Purpose::DeadLetters) => Err(text_error!(
                "reading a dead letter counts as a delivery, and RabbitMQ removes it after {max}; {LIFT}"
            )),
            (Self::Drops(max), Purpose::Subscription { budget, handlers, .. }) => {
                // Each further handler can need one more delivery (C-20).
                let max_budget = max.saturating_sub(RESERVE + handlers.saturating_sub(1));
                let problem = format!("RabbitMQ drops a message after {max} deliveries");
                match budget {
                    Some(budget) if budget <= max_budget => Ok(()),
                    _ if max_budget == 0 => Err(text_error!("{problem}; {LIFT}")),
                    _ => Err(text_error!(
                        "{problem}; set `max_deliveries` to at most {max_budget}, or {LIFT}"
                    )),
                }
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lower_of_argument_and_policy_applies() {
        for (argument, policy, expected) in [
            (None, None, Limit::Drops(21)),
            (Some(-1), None, Limit::None),
            (None, Some(-1), Limit::None),
            (None, Some(50), Limit::Drops(51)),
            (Some(-1), Some(50), Limit::Drops(51)),
            (Some(5), Some(-1), Limit::Drops(6)),
            (Some(60), Some(50), Limit::Drops(51)),
        ] {
            let queue = Queue { delivery_limit: argument, ..Queue::default() };
            let spec = SourceSpec { policy_limit: policy, ..SourceSpec::default() };
            assert_eq!(Limit::of(&queue, &spec), expected, "{argument:?} {policy:?}");
        }
    }
}
