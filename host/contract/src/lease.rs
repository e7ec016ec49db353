//! The lease of a delivery, and the time limits that it is made of.

use std::time::Duration;

use crate::Mono;
use crate::capabilities::Capabilities;

/// The longest lease that the host requests from a source that can extend leases. It is short,
/// because the messages of a host that dies stay hidden until their leases end.
const MAX_RENEWABLE_LENGTH: Duration = Duration::from_mins(1);

/// The lease of one delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    /// When the host received the message.
    pub received: Mono,
    /// When the broker may deliver the message again.
    pub until: Mono,
}

impl Lease {
    /// A lease that begins when the host receives the message. The broker's lease began a bit
    /// earlier, when it sent the message. The margin of the [`LeaseBudget`] covers the difference.
    #[must_use]
    pub fn from(received: Mono, length: Duration) -> Self {
        Self { received, until: received.plus(length) }
    }

    /// The remaining time.
    #[must_use]
    pub fn left(&self, now: Mono) -> Duration {
        self.until.since(now)
    }
}

/// The time limits that make up a subscription's lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseBudget {
    /// The handler's deadline.
    pub deadline: Duration,
    /// How much longer than the deadline the lease lasts. The host needs that time to start the
    /// call, to publish a dead letter and to settle.
    pub margin: Duration,
    /// The timeout of a settlement request.
    pub settle_timeout: Duration,
    /// The maximum number of attempts to settle.
    pub settle_tries: u32,
}

impl LeaseBudget {
    /// A lease that covers the longest call: deadline and margin.
    #[must_use]
    pub fn length(&self) -> Duration {
        self.deadline.saturating_add(self.margin)
    }

    /// The lease to request if the host can renew it during the call.
    #[must_use]
    pub fn renewable_length(&self) -> Duration {
        self.length().min(MAX_RENEWABLE_LENGTH)
    }

    /// The lease to request from this source.
    #[must_use]
    pub fn length_at(&self, source: &Capabilities) -> Duration {
        if source.extends_lease { self.renewable_length() } else { self.length() }
    }

    /// The time that must remain to publish a dead letter and to settle: half of the margin.
    #[must_use]
    pub fn needed_to_settle(&self) -> Duration {
        self.margin / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: fn(u64) -> Duration = Duration::from_secs;

    #[test]
    fn a_lease_covers_the_deadline_and_a_margin() {
        let budget = |deadline| LeaseBudget {
            deadline,
            margin: S(10),
            settle_timeout: S(5),
            settle_tries: 3,
        };
        assert_eq!(budget(S(30)).length(), S(40));
        assert_eq!(budget(S(30)).needed_to_settle(), S(5));
        assert_eq!(budget(S(30)).renewable_length(), S(40));
        assert_eq!(budget(S(7_200)).renewable_length(), S(60));
        assert_eq!(budget(Duration::MAX).length(), Duration::MAX);
    }

    #[test]
    fn the_remaining_time_is_never_negative() {
        let lease = Lease::from(Mono(S(10)), S(5));
        assert_eq!(lease.left(Mono(S(12))), S(3));
        assert_eq!(lease.left(Mono(S(99))), Duration::ZERO);
    }
}
