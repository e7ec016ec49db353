//! The rules for holds.

use std::time::Duration;

use crate::{DeliveryInfo, Fault, Outcome, Policy};

/// The shortest hold. It keeps a handler that always asks for one from being called in a tight
/// loop.
pub const MIN_HOLD: Duration = Duration::from_millis(100);

/// The longest hold.
pub const MAX_HOLD: Duration = Duration::from_mins(10);

/// A deferral that comes with a hold normally doesn't count towards `max_deliveries`. It does count
/// once this much time has passed since the message's first delivery. Without this limit, a few
/// messages that always cause a hold would block their subscription forever.
pub const MAX_FREE_RETRY_AGE: Duration = Duration::from_hours(1);

/// Whether the host keeps a deferred message, and calls the handler with it again when the hold
/// ends. Such a retry is free: the broker doesn't deliver the message again, so it doesn't count
/// towards `max_deliveries`. There is no free retry if the message is older than
/// `MAX_FREE_RETRY_AGE` or `retry.window`, if the handler has deferred it for longer than the hold,
/// or if the broker may delete it meanwhile.
#[must_use]
pub fn should_retry_after_hold(
    result: &Result<Outcome, Fault>,
    hold: Duration,
    delivery: &DeliveryInfo,
    policy: &Policy,
) -> bool {
    let Ok(Outcome::Defer(delay)) = result else { return false };
    let max_age = policy.window.unwrap_or(Duration::MAX).min(MAX_FREE_RETRY_AGE);

    delay.unwrap_or_default() <= hold
        && delivery.age.unwrap_or_default() < max_age
        && !delivery.expires_within(hold)
}
