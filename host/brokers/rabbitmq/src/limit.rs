//! Checks the limits that make a queue drop messages: its delivery limit and its length limit.
//!
//! By default, a quorum queue drops a message after 21 deliveries, even if restarts of the host
//! caused those deliveries. So the host refuses a subscription whose retries could reach the limit.
//! If a message still gets close to the limit, the source republishes it. The copy is a new message
//! to the queue, so the queue counts its deliveries from zero.
//!
//! A limit comes from the queue's arguments, or from a *policy*, RabbitMQ's way to change a queue's
//! settings at any time. The host sees policies only if `management_port` is set. In a
//! subscription's table `native`, an operator can state the limit, and the queue to which RabbitMQ
//! moves messages that exceed it.

use pumphouse_contract::decide::MAX_UNFINISHED_CALLS;
use pumphouse_contract::{TextError, text_error};

use crate::management::{Lifetime, Queue};
use crate::settings::{Kind, NO_LIMIT, Purpose, Route, SourceSpec};

const DEFAULT_LIMIT: i64 = 20;
/// How many deliveries a message may still need after it has used up `max_deliveries`. If the host
/// dies while it handles a message, it tries again, and gives up on the message only after
/// `MAX_UNFINISHED_CALLS` such attempts (C-17). Rejecting the message takes one more delivery.
const RESERVE: u32 = MAX_UNFINISHED_CALLS + 1;
pub(crate) const REMOVE_LIMIT_ADVICE: &str = "give the queue a policy with a `delivery-limit` of -1, which the host sees through `management_port`";

/// A queue's delivery limit. After the given number of deliveries, the queue either moves a message
/// to a dead-letter queue, or drops it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Limit {
    None,
    Moves(u32),
    Drops(u32),
}

impl Limit {
    pub(crate) fn of(queue: &Queue, spec: &SourceSpec) -> Self {
        if queue.kind != Kind::Quorum {
            return Self::None;
        }

        // As in RabbitMQ, the lower of two limits applies, and a negative number is no limit.
        let limits = queue.delivery_limit.into_iter().chain(stated_limit(queue, spec));
        let limit = limits.min_by_key(|limit| limit.cast_unsigned()).unwrap_or(DEFAULT_LIMIT);
        // RabbitMQ's `delivery-limit` counts how often a message returns to the queue. The first
        // delivery comes before any return, so add 1.
        let deliveries = u32::try_from(limit).ok().map(|limit| limit.saturating_add(1));
        match deliveries {
            None => Self::None,
            Some(max) if is_move_wanted(queue, spec) => Self::Moves(max),
            Some(max) => Self::Drops(max),
        }
    }

    /// Whether a message with this many deliveries is so close to being dropped that the source
    /// must republish it now.
    pub(crate) fn is_near(self, deliveries: u32) -> bool {
        matches!(self, Self::Drops(max) if deliveries > max.saturating_sub(RESERVE))
    }

    /// Whether RabbitMQ drops a message that returns after this many deliveries.
    pub(crate) fn is_reached(self, deliveries: u32) -> bool {
        matches!(self, Self::Drops(max) if deliveries >= max)
    }

    /// Fails if receiving for this purpose would run into the limit.
    pub(crate) fn check(self, purpose: Purpose) -> Result<(), TextError> {
        match (self, purpose) {
            (Self::Moves(max) | Self::Drops(max), Purpose::DeadLetters) => Err(text_error!(
                "reading a dead letter counts as a delivery, and RabbitMQ removes it after {max}; {REMOVE_LIMIT_ADVICE}"
            )),
            (Self::Drops(max), Purpose::Subscription { budget, handlers, .. }) => {
                // `budget` is the subscription's `max_deliveries`. Each handler of the subscription
                // after the first can cost a message one more delivery, so reserve those too
                // (C-20).
                let max_budget = max.saturating_sub(RESERVE + handlers.saturating_sub(1));
                let problem = format!("RabbitMQ drops a message after {max} deliveries");
                match budget {
                    Some(budget) if budget <= max_budget => Ok(()),
                    _ if max_budget == 0 => Err(text_error!("{problem}; {REMOVE_LIMIT_ADVICE}")),
                    _ => Err(text_error!(
                        "{problem}; set `max_deliveries` to at most {max_budget}, or {REMOVE_LIMIT_ADVICE}"
                    )),
                }
            }
            _ => Ok(()),
        }
    }
}

/// The queue that gets the messages that exceed the delivery limit, if we know that queue.
///
/// With the default exchange, the routing key is the queue's name. A named dead-letter exchange may
/// have no queue at all, and AMQP can't list its bindings. So we then know the queue only if the
/// operator names it in `native.dead_letter.queue`.
pub(crate) fn moves_to<'a>(queue: &'a Queue, spec: &'a SourceSpec) -> Option<&'a str> {
    let configured = spec.native.as_ref().and_then(|native| native.dead_letter.as_deref());
    match &queue.dead_letter_route {
        Some(Route { exchange, routing_key }) if exchange.is_empty() => {
            if routing_key.is_empty() {
                None
            } else {
                Some(routing_key.as_str())
            }
        }
        Some(_) => configured,
        None => None,
    }
}

/// Whether a policy that the host can't see could make the queue drop messages.
fn may_hide_limit(queue: &Queue, spec: &SourceSpec) -> bool {
    queue.kind == Kind::Quorum && spec.has_hidden_policy && moves_to(queue, spec).is_none()
}

/// The limit that the operator has stated in `native.delivery_limit`. `None` if the host needn't
/// take the operator's word, because no hidden policy could make the queue drop messages.
///
/// Also `None` if `native` names a dead-letter queue. The operator may believe that this makes an
/// existing queue move its messages there, but the host never changes an existing queue. So we rely
/// on a move only if the queue's own settings show it.
fn stated_limit(queue: &Queue, spec: &SourceSpec) -> Option<i64> {
    let native = spec.native.as_ref().filter(|native| native.dead_letter.is_none())?;
    may_hide_limit(queue, spec).then_some(native.limit)
}

/// Whether the host may let the delivery limit move messages to another queue.
///
/// `NAME.dropped` is the queue that the host creates to catch messages that RabbitMQ would drop. It
/// is only a last resort, so the host avoids a move there as it avoids a drop. The exception is a
/// subscription with the table `native`, whose operator has asked for the limit.
fn is_move_wanted(queue: &Queue, spec: &SourceSpec) -> bool {
    moves_to(queue, spec).is_some_and(|to| spec.native.is_some() || to != spec.dropped_queue())
}

/// Whether the source may have to republish a message.
pub(crate) fn republishes(queue: &Queue, spec: &SourceSpec) -> bool {
    (queue.kind == Kind::Classic && spec.republish)
        || matches!(Limit::of(queue, spec), Limit::Drops(_))
}

/// Fails if the source could lose messages on this queue, or retry them forever.
pub(crate) fn check_queue(queue: &Queue, spec: &SourceSpec) -> Result<(), TextError> {
    match (queue.lifetime, spec.purpose) {
        (Lifetime::Exclusive, _) => {
            return Err(text_error!("it is exclusive to another connection; use a durable queue"));
        }
        (Lifetime::AutoDelete, Purpose::DeadLetters) => {
            return Err(text_error!(
                "it is auto-delete, so reading would delete it; use a durable queue"
            ));
        }
        _ => {}
    }

    let is_uncounted = queue.kind == Kind::Classic && !spec.republish;
    if is_uncounted && spec.kind == Kind::Quorum && spec.purpose != Purpose::DeadLetters {
        return Err(text_error!(
            "it is a classic queue, which doesn't count deliveries; set `kind = \"classic\"`, and for `max_deliveries` also `republish = true`"
        ));
    }

    let limit = Limit::of(queue, spec);
    let is_stated = stated_limit(queue, spec).is_some();
    let has_native_limit = spec.native.as_ref().is_some_and(|it| it.limit != NO_LIMIT);
    if has_native_limit && !is_stated && !matches!(limit, Limit::Moves(_)) {
        return Err(text_error!(
            "`native` is set, but the queue shows no limit that moves messages to `native.dead_letter.queue`; set that key, and set `management_port` if a policy has the limit"
        ));
    }

    // Refuse a queue if a policy that we can't see may drop its messages. `x-delivery-limit = -1`
    // doesn't prevent that, because the lower limit applies.
    if may_hide_limit(queue, spec) && !is_stated {
        let advice = match queue.dead_letter_route {
            _ if spec.purpose == Purpose::DeadLetters => {
                "use a queue that the host creates, which has a dead-letter exchange"
            }
            Some(_) => "name the queue behind its dead-letter exchange in `native`",
            None => {
                "state its limit as `native.delivery_limit` (`rabbitmqctl list_queues name arguments effective_policy_definition` shows it; the default is 20)"
            }
        };
        return Err(text_error!(
            "a policy may have a delivery limit that drops messages, and the host can't see it; set `management_port` in `[rabbitmq]`, or {advice}"
        ));
    }

    limit.check(spec.purpose).map_err(|problem| match (&queue.dead_letter_route, limit) {
        (Some(_), Limit::Drops(_)) if spec.purpose != Purpose::DeadLetters && moves_to(queue, spec).is_none() => text_error!(
            "name the queue behind its dead-letter exchange in `native`, or the host assumes that {problem}"
        ),
        _ if queue.delivery_limit.is_some() && queue.delivery_limit == queue.policy.integer("delivery-limit") => {
            text_error!("its policy sets `delivery-limit`: {problem}")
        }
        _ => problem,
    })?;

    if queue.drops_oldest && republishes(queue, spec) {
        let advice = match queue.kind {
            Kind::Classic => "remove `republish`",
            Kind::Quorum => REMOVE_LIMIT_ADVICE,
        };
        return Err(text_error!(
            "if the queue is full, a republished message pushes out another one; set its overflow to `reject-publish`, or {advice}"
        ));
    }
    Ok(())
}
