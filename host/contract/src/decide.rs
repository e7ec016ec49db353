//! Decides what happens to a delivery: [`admit`] before the handler's call, [`decide`] after it.
//!
//! Both are pure functions. Callers pass the message's age and a random number.

use std::fmt;
use std::time::Duration;

use crate::policy::{Backoff, Budget, JitterSample, Policy};
use crate::{Count, Fault, FaultKind, Outcome, Reason, Rejection};

/// After this many calls that started and never ended, the handler doesn't get the message again
/// (C-17).
pub const MAX_UNFINISHED_CALLS: u32 = 3;

/// The maximum delay of a message whose dead letter couldn't be published (C-13).
pub const MAX_DELAY_AFTER_FAILED_COPY: Duration = Duration::from_secs(10);

/// The minimum time that [`estimate_age`] assumes for a retry. Without it, a message would never
/// age with a backoff of 0.
const MIN_RETRY_TIME: Duration = Duration::from_secs(1);

/// The facts about a delivery that `decide` needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeliveryInfo {
    /// The number of earlier deliveries.
    pub count: Count,
    /// Whether the count increases with each delivery (C-8).
    pub count_advances: bool,
    /// Whether the message is a dead letter, read from its rejection destination (C-7).
    pub is_dead_letter: bool,
    /// The time since the first delivery, as the broker reports it.
    ///
    /// Some brokers don't report that time. If `retry.window` is set, the host then measures it,
    /// and otherwise it uses [`estimate_age`]. Both need a delivery count. So if the broker doesn't
    /// count deliveries either, this is the time since the message was published.
    pub age: Option<Duration>,
    /// The longest delay with which this delivery can be released. On SQS, it shrinks while the
    /// host has the message.
    pub max_delay: Duration,
    /// The time until the broker's [retention](crate::retention) may delete the message. `None` if
    /// that is unknown, or if a rejection wouldn't keep the message either.
    pub expires_in: Option<Duration>,
}

impl DeliveryInfo {
    /// Whether the broker may delete the message before this delay ends.
    pub(crate) fn expires_within(&self, delay: Duration) -> bool {
        self.expires_in.is_some_and(|left| left <= delay)
    }
}

/// Whether the handler gets a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Admission {
    /// Call the handler.
    Call,
    /// Reject the message without calling the handler.
    Reject(Reason, RejectionCause),
}

/// What to do with a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Remove it.
    Ack,
    /// Return it to its source.
    Release {
        /// The time until its next delivery.
        delay: Duration,
        /// Whether `delay` is shorter than requested, because the broker supports no longer one.
        is_shortened: bool,
    },
    /// Publish a copy to the reason's destination, then remove the original.
    Reject(Reason, RejectionCause),
}

impl Decision {
    /// Returns the message without a delay. For messages that the handler didn't answer because of
    /// a shutdown.
    pub const RELEASE_NOW: Self = Self::Release { delay: Duration::ZERO, is_shortened: false };
}

/// Why a message is rejected. Its text becomes the copy's `rejectionMessage` (C-11).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RejectionCause {
    /// The handler rejected it, with this description.
    Handler(String),
    /// The last delivery that `max_deliveries` allows was deferred.
    Budget {
        /// The number of deliveries, including this one.
        deliveries: u32,
        /// `max_deliveries`.
        budget: Budget,
        /// Whether the message is a dead letter, which keeps the count of its original.
        is_dead_letter: bool,
        /// The fault that counted as a deferral, if there was one.
        fault: Option<(FaultKind, String)>,
    },
    /// The message was deferred after its retry window.
    Window {
        /// The message's age.
        age: Duration,
        /// `retry.window`.
        window: Duration,
        /// The fault that counted as a deferral, if there was one.
        fault: Option<(FaultKind, String)>,
    },
    /// The broker's retention could delete the message before its next delivery (S-8).
    Expiring {
        /// The fault that counted as a deferral, if there was one.
        fault: Option<(FaultKind, String)>,
    },
    /// The call failed, and `on_fault` rejects this kind of fault.
    Fault(FaultKind, String),
    /// The handler's transaction is committed, but its messages can't be published, for this
    /// reason (T-6).
    Committed(String),
    /// The host was killed during earlier calls for this message (C-17).
    KillsHost {
        /// The number of calls that never ended.
        calls: u32,
    },
    /// The source couldn't decode the message.
    Undecodable(String),
    /// The message matches the `when` condition of no handler (S-4).
    Unmatched,
    /// No handler's `when` matches, and at least one of them needs a field of the body, which isn't
    /// a JSON object.
    UnreadableBody,
}

/// The start of the error text if a transaction is committed but its messages can't be published
/// (T-6). Code must not search a description for this text to detect that case, because a handler
/// can put the same text into its own rejection.
pub const COMMITTED_ERROR_PREFIX: &str =
    "the transaction is committed, but not all messages were published: ";

const STORED_COUNT_NOTE: &str = "; the count is the one stored in this dead letter: remove its rejection metadata to start counting again";

impl RejectionCause {
    /// The byte at which the fault's own text starts in this cause's text. `None` without a fault.
    pub(crate) fn fault_offset(&self) -> Option<u32> {
        let bytes_to_end = match self {
            Self::Budget { fault: Some((_, detail)), is_dead_letter: true, .. } => {
                detail.len() + STORED_COUNT_NOTE.len()
            }
            Self::Budget { fault: Some((_, detail)), .. }
            | Self::Window { fault: Some((_, detail)), .. }
            | Self::Expiring { fault: Some((_, detail)) }
            | Self::Fault(_, detail) => detail.len(),
            Self::Committed(why) => COMMITTED_ERROR_PREFIX.len() + why.len(),
            _ => return None,
        };
        u32::try_from(self.to_string().len() - bytes_to_end).ok()
    }
}

impl fmt::Display for RejectionCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handler(text) => f.write_str(text),
            Self::Budget { deliveries, budget, is_dead_letter, fault } => {
                // The count can be above the limit, because the broker also counts deliveries that
                // didn't reach this handler (C-3, C-20). "Delivery 4 of 3" would look like a bug.
                let is_beyond = matches!(budget, Budget::Deliveries(max) if deliveries > max);
                let of = if is_beyond { "with a limit of" } else { "of" };
                write!(f, "max_deliveries reached: delivery {deliveries} {of} {budget} ")?;
                match fault {
                    Some((kind, detail)) => write!(f, "failed ({kind}): {detail}")?,
                    None => f.write_str("was deferred")?,
                }
                if *is_dead_letter {
                    f.write_str(STORED_COUNT_NOTE)?;
                }
                Ok(())
            }
            Self::Window { age, window, fault } => {
                let (age, window) = (age.as_secs(), window.as_secs());
                write!(
                    f,
                    "retry.window is over: deferred at an age of {age} s, the window is {window} s"
                )?;
                write_fault(f, fault.as_ref())
            }
            Self::Expiring { fault } => {
                f.write_str("the broker's retention could delete it before its next delivery")?;
                write_fault(f, fault.as_ref())
            }
            Self::Fault(kind, detail) => write!(f, "handler failed ({kind}): {detail}"),
            Self::Committed(why) => {
                write!(f, "handler failed ({}): {COMMITTED_ERROR_PREFIX}{why}", FaultKind::Host)
            }
            Self::KillsHost { calls } => write!(
                f,
                "not handed to the handler: the host was killed during {calls} earlier calls for this message"
            ),
            Self::Undecodable(text) => write!(f, "the message could not be decoded: {text}"),
            Self::Unmatched => f.write_str("the message matches the `when` of no handler"),
            Self::UnreadableBody => {
                f.write_str("a `when` needs a field of the body, but the body isn't a JSON object")
            }
        }
    }
}

fn write_fault(f: &mut fmt::Formatter<'_>, fault: Option<&(FaultKind, String)>) -> fmt::Result {
    fault.map_or(Ok(()), |(kind, detail)| write!(f, "; handler failed ({kind}): {detail}"))
}

/// Decides whether the handler gets a message.
///
/// `decode_error` says why the source couldn't decode the message. `unfinished_calls` counts
/// the calls for it that never ended, because the host was killed (C-17).
#[must_use]
pub fn admit(decode_error: Option<&str>, unfinished_calls: u32) -> Admission {
    if let Some(error) = decode_error {
        return Admission::Reject(
            Reason::Unacceptable,
            RejectionCause::Undecodable(error.to_owned()),
        );
    }

    if unfinished_calls >= MAX_UNFINISHED_CALLS {
        let cause = RejectionCause::KillsHost { calls: unfinished_calls };
        return Admission::Reject(Reason::DeliveryError, cause);
    }
    Admission::Call
}

/// Decides what to do with a message after the handler's call.
#[must_use]
pub fn decide(
    result: &Result<Outcome, Fault>,
    delivery: &DeliveryInfo,
    policy: &Policy,
    jitter: JitterSample,
) -> Decision {
    let decision = match result {
        Ok(Outcome::Ack) => Decision::Ack,
        Ok(Outcome::Defer(delay)) => defer(*delay, None, delivery, policy, jitter),
        Ok(Outcome::Reject(Rejection { reason, description })) => {
            Decision::Reject(*reason, RejectionCause::Handler(description.clone()))
        }
        // Neither the message nor its handler caused this fault, so the message isn't rejected
        // for it, not even at `max_deliveries`.
        Err(fault) if fault.kind.is_host_fault() => Decision::Release {
            delay: short_backoff(delivery, policy, jitter),
            is_shortened: false,
        },
        Err(fault) if policy.on_fault.rejects(fault.kind) => Decision::Reject(
            Reason::DeliveryError,
            RejectionCause::Fault(fault.kind, fault.detail.clone()),
        ),
        Err(fault) => defer(fault.retry_delay, Some(fault), delivery, policy, jitter),
    };

    match decision {
        // This applies to the host's own faults too, because the message would otherwise be lost.
        Decision::Release { delay, .. } if delivery.expires_within(delay) => {
            let fault = result.as_ref().err().map(|fault| (fault.kind, fault.detail.clone()));
            Decision::Reject(Reason::DeliveryError, RejectionCause::Expiring { fault })
        }
        decision => decision,
    }
}

fn defer(
    delay: Option<Duration>,
    fault: Option<&Fault>,
    delivery: &DeliveryInfo,
    policy: &Policy,
    jitter: JitterSample,
) -> Decision {
    if policy.budget.is_spent_by(delivery.count) {
        let cause = RejectionCause::Budget {
            deliveries: delivery.count.deliveries(),
            budget: policy.budget,
            is_dead_letter: delivery.is_dead_letter,
            fault: fault.map(|fault| (fault.kind, fault.detail.clone())),
        };
        return Decision::Reject(Reason::DeliveryError, cause);
    }

    if let (Some(age), Some(window)) = (delivery.age, policy.window)
        && age >= window
    {
        let fault = fault.map(|fault| (fault.kind, fault.detail.clone()));
        return Decision::Reject(
            Reason::DeliveryError,
            RejectionCause::Window { age, window, fault },
        );
    }

    let wanted = delay.unwrap_or_else(|| backoff(delivery, policy, jitter));
    let delay = wanted.min(delivery.max_delay);
    Decision::Release { delay, is_shortened: delay < wanted }
}

/// Estimates the time since a message's first delivery, for brokers that don't report it. Adds up
/// the backoffs of the earlier deliveries. The time since publication serves only as an upper
/// bound, because it includes the time for which the message waited for its first delivery.
///
/// The estimate can be too high, so it must not be used to end a retry window. It only decides
/// whether a message is still young enough for a retry that doesn't count towards `max_deliveries`
/// (see `hold.rs`).
#[must_use]
pub fn estimate_age(
    count: Count,
    backoff: &Backoff,
    since_receive: Duration,
    since_publication: Option<Duration>,
) -> Duration {
    let retries = backoff.total(count.0).max(MIN_RETRY_TIME.saturating_mul(count.0));
    let estimate = retries.saturating_add(since_receive);

    since_publication.map_or(estimate, |age| age.min(estimate))
}

fn backoff(delivery: &DeliveryInfo, policy: &Policy, jitter: JitterSample) -> Duration {
    if delivery.count_advances {
        policy.backoff.after(delivery.count, jitter)
    } else {
        policy.backoff.after_age(delivery.age.unwrap_or_default(), jitter)
    }
}

/// Returns the usual backoff, but at most ten seconds. It is for a message that is released through
/// no fault of its handler, for example after a failed publish (C-13).
#[must_use]
pub fn short_backoff(delivery: &DeliveryInfo, policy: &Policy, jitter: JitterSample) -> Duration {
    full_backoff(delivery, policy, jitter).min(MAX_DELAY_AFTER_FAILED_COPY)
}

/// Returns the usual backoff, up to the broker's maximum delay. It is for a message whose dead
/// letter was refused by the destination (C-13).
#[must_use]
pub fn full_backoff(delivery: &DeliveryInfo, policy: &Policy, jitter: JitterSample) -> Duration {
    backoff(delivery, policy, jitter).min(delivery.max_delay)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Jitter, OnFault};

    fn delivery(count: u32) -> DeliveryInfo {
        DeliveryInfo {
            count: Count(count),
            count_advances: true,
            is_dead_letter: false,
            age: Some(Duration::from_secs(5)),
            max_delay: Duration::from_secs(43_200),
            expires_in: None,
        }
    }

    fn policy(budget: i64) -> Policy {
        Policy {
            budget: Budget::from_configured(budget),
            backoff: Backoff { jitter: Jitter::None, ..Backoff::default() },
            ..Policy::default()
        }
    }

    fn release(seconds: u64) -> Decision {
        Decision::Release { delay: Duration::from_secs(seconds), is_shortened: false }
    }

    fn reason_of(decision: &Decision) -> Option<Reason> {
        match decision {
            Decision::Reject(reason, _) => Some(*reason),
            Decision::Ack | Decision::Release { .. } => None,
        }
    }

    const JITTER: JitterSample = JitterSample(0.5);
    const DEFER: Result<Outcome, Fault> = Ok(Outcome::Defer(None));

    fn trap() -> Result<Outcome, Fault> {
        Err(Fault::new(FaultKind::Trap, "boom"))
    }

    /// A deferral rejects the message on the last delivery that `max_deliveries` allows, and never
    /// if that is −1 (C-4, C-5). Each row has `max_deliveries`, the count and the expected reason.
    #[test]
    fn c_4_a_deferral_is_rejected_at_the_budget() {
        let table: &[(i64, u32, Option<Reason>)] = &[
            (3, 0, None),
            (3, 1, None),
            (3, 2, Some(Reason::DeliveryError)),
            (1, 0, Some(Reason::DeliveryError)),
            (0, 0, Some(Reason::DeliveryError)),
            (-7, 0, Some(Reason::DeliveryError)),
            (-1, 1000, None),
        ];
        for (budget, count, expected) in table {
            let decision = decide(&DEFER, &delivery(*count), &policy(*budget), JITTER);
            assert_eq!(reason_of(&decision), *expected, "R {budget}, c {count}");
        }
    }

    #[test]
    fn each_result_of_a_call_has_its_decision() {
        let rejection =
            |reason| Ok(Outcome::Reject(Rejection { reason, description: "no".into() }));
        let reject_on_fault = Policy { on_fault: OnFault::Reject, ..policy(-1) };
        let only = |kind| Policy { on_fault: OnFault::RejectOnly(vec![kind]), ..policy(-1) };
        let rejected = |reason| Decision::Reject(reason, RejectionCause::Handler("no".into()));
        let fault = RejectionCause::Fault(FaultKind::Trap, "boom".into());
        let retry_delay = Some(Duration::from_secs(20));
        let table: Vec<(Result<Outcome, Fault>, Policy, Decision)> = vec![
            (Ok(Outcome::Ack), policy(1), Decision::Ack),
            (DEFER, policy(-1), release(1)),
            (Ok(Outcome::Defer(Some(Duration::from_secs(9)))), policy(-1), release(9)),
            (rejection(Reason::Unacceptable), policy(5), rejected(Reason::Unacceptable)),
            (rejection(Reason::DeliveryError), policy(5), rejected(Reason::DeliveryError)),
            (rejection(Reason::None), policy(5), rejected(Reason::None)),
            (trap(), policy(-1), release(1)),
            (trap().map_err(|it| Fault { retry_delay, ..it }), policy(-1), release(20)),
            (trap(), only(FaultKind::Memory), release(1)),
            (trap(), only(FaultKind::Trap), Decision::Reject(Reason::DeliveryError, fault.clone())),
            (trap(), reject_on_fault, Decision::Reject(Reason::DeliveryError, fault)),
        ];
        for (result, policy, expected) in table {
            assert_eq!(decide(&result, &delivery(0), &policy, JITTER), expected, "{result:?}");
        }
    }

    #[test]
    fn every_rejection_after_an_error_contains_its_text() {
        let error = Err(Fault::new(FaultKind::Error, "boom (handler.py:17)"));
        let delivery = DeliveryInfo { age: Some(Duration::ZERO), ..delivery(0) };
        for policy in [
            policy(1),
            Policy { window: Some(Duration::ZERO), ..policy(-1) },
            Policy { on_fault: OnFault::Reject, ..policy(-1) },
        ] {
            let Decision::Reject(_, cause) = decide(&error, &delivery, &policy, JITTER) else {
                unreachable!("not rejected")
            };
            assert!(cause.to_string().ends_with("failed (error): boom (handler.py:17)"), "{cause}");
        }
    }

    /// The message is rejected as a `DeliveryError`, or as `Unacceptable` if it is also
    /// undecodable.
    #[test]
    fn c_17_a_handler_does_not_get_a_message_that_killed_the_host_three_times() {
        let killed = |calls| admit(None, calls);
        assert_eq!((killed(0), killed(2)), (Admission::Call, Admission::Call));
        let Admission::Reject(Reason::DeliveryError, cause) = killed(3) else {
            unreachable!("not rejected")
        };
        assert!(cause.to_string().contains("killed during 3 earlier calls"), "{cause}");
        assert!(matches!(admit(Some("no JSON"), 3), Admission::Reject(Reason::Unacceptable, _)));
    }

    /// After any other fault, each of this policy's three settings would reject the message.
    #[test]
    fn c_18_a_host_fault_never_rejects_a_message() {
        let strict =
            Policy { on_fault: OnFault::Reject, window: Some(Duration::ZERO), ..policy(1) };
        for kind in [FaultKind::Starved, FaultKind::Host] {
            let decision = decide(&Err(Fault::new(kind, "busy")), &delivery(60), &strict, JITTER);
            assert_eq!(decision, release(10), "{kind}");
        }
    }

    #[test]
    fn s_2_a_delay_is_shortened_to_what_the_broker_supports() {
        let delivery = DeliveryInfo { max_delay: Duration::from_secs(100), ..delivery(0) };
        let half_a_day = Ok(Outcome::Defer(Some(Duration::from_secs(43_200))));
        assert_eq!(
            decide(&half_a_day, &delivery, &policy(-1), JITTER),
            Decision::Release { delay: Duration::from_secs(100), is_shortened: true }
        );
    }

    #[test]
    fn s_2_backoff_follows_the_age_if_the_count_does_not_advance() {
        let uncounted = DeliveryInfo {
            count_advances: false,
            age: Some(Duration::from_secs(7)),
            ..delivery(0)
        };
        assert_eq!(decide(&DEFER, &uncounted, &policy(-1), JITTER), release(8));
    }

    /// The window only affects deferrals. So even a message that is older than the window gets a
    /// call, and may be acknowledged.
    #[test]
    fn s_3_a_deferral_after_the_window_is_a_delivery_error() {
        let windowed = Policy { window: Some(Duration::from_secs(60)), ..policy(-1) };
        let at = |age| DeliveryInfo { age: Some(Duration::from_secs(age)), ..delivery(0) };
        assert_eq!(decide(&DEFER, &at(59), &windowed, JITTER), release(1));
        assert_eq!(
            reason_of(&decide(&DEFER, &at(60), &windowed, JITTER)),
            Some(Reason::DeliveryError)
        );
        assert_eq!(decide(&Ok(Outcome::Ack), &at(600), &windowed, JITTER), Decision::Ack);
        let unknown = DeliveryInfo { age: None, ..delivery(0) };
        assert_eq!(decide(&DEFER, &unknown, &windowed, JITTER), release(1));
    }

    #[test]
    fn an_estimated_age_leaves_out_the_time_in_a_backlog() {
        let s = Duration::from_secs;
        // Each expected age is the sum of the earlier backoffs and the 2 s since the receive,
        // unless the message was published more recently.
        let (usual, none) = (Backoff::default(), Backoff { base: s(0), ..Backoff::default() });
        for (count, backoff, since_publication, expected) in [
            (0, usual, Some(s(9_000)), 2),
            (3, usual, Some(s(9_000)), 1 + 2 + 4 + 2),
            (8, usual, None, 63 + 60 + 60 + 2),
            (8, usual, Some(s(20)), 20),
            (8, none, Some(s(9_000)), 8 + 2),
            (u32::MAX, usual, Some(s(9_000)), 9_000),
        ] {
            let age = estimate_age(Count(count), &backoff, s(2), since_publication);
            assert_eq!(age, s(expected), "count {count}");
        }
    }

    /// The usual backoff, but ten seconds at most. No delay if no backoff is configured.
    #[test]
    fn c_13_a_message_waits_ten_seconds_at_most_after_a_failed_copy() {
        let seconds = |count| short_backoff(&delivery(count), &policy(3), JITTER).as_secs();
        assert_eq!((seconds(0), seconds(3), seconds(30)), (1, 8, 10));
        let none =
            Policy { backoff: Backoff { base: Duration::ZERO, ..Backoff::default() }, ..policy(3) };
        assert_eq!(short_backoff(&delivery(9), &none, JITTER), Duration::ZERO);
    }

    #[test]
    fn c_11_a_rejection_names_its_cause() {
        let copy = DeliveryInfo { is_dead_letter: true, ..delivery(3) };
        let texts = [
            (decide(&DEFER, &delivery(2), &policy(3), JITTER), "delivery 3 of 3"),
            (decide(&DEFER, &delivery(3), &policy(3), JITTER), "delivery 4 with a limit of 3"),
            (decide(&DEFER, &copy, &policy(3), JITTER), "stored in this dead letter"),
            (decide(&trap(), &delivery(2), &policy(3), JITTER), "failed (trap): boom"),
        ];
        for (decision, expected) in texts {
            let Decision::Reject(Reason::DeliveryError, cause) = decision else {
                unreachable!("not rejected")
            };
            assert!(cause.to_string().contains(expected), "{cause}");
        }
    }
}
