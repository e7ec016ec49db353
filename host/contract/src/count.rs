//! Delivery counts. The broker counts, the host only reads the number (C-1 to C-6).

use serde::{Deserialize, Serialize};

/// The number of earlier deliveries of a message: 0 for the first. Handlers see this number.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Count(pub u32);

impl Count {
    /// Converts the number of a delivery, which starts at 1, to its count, which starts at 0.
    /// `None` if `n` is less than 1 or has more than 32 bits.
    #[must_use]
    pub fn before(n: i64) -> Option<Self> {
        u32::try_from(n).ok()?.checked_sub(1).map(Self)
    }

    /// The number of deliveries including this one.
    #[must_use]
    pub fn deliveries(self) -> u32 {
        self.0.saturating_add(1)
    }
}

/// The delivery count that a broker reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BrokerCount {
    /// The broker counts in the same transaction that delivers.
    Exact(Count),
    /// The number may be too high: some deliveries may not have reached a host (C-3).
    Approximate(Count),
    /// The broker doesn't count. Handlers see 0.
    Unreported,
    /// The broker's counter can't be parsed as a number of deliveries. The host returns such a
    /// message to its source without calling the handler. If it assumed a count of 0 instead, the
    /// message would never reach `max_deliveries`.
    Unreadable(String),
}

impl BrokerCount {
    /// Reads an approximate counter that is 1 on the first delivery, and 0 if the broker doesn't
    /// count.
    #[must_use]
    pub fn approximate(number: i64) -> Self {
        match (Count::before(number), number) {
            (Some(count), _) => Self::Approximate(count),
            (None, 0) => Self::Unreported,
            (None, _) => Self::Unreadable(number.to_string()),
        }
    }

    /// Like [`BrokerCount::approximate`], from decimal text.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        text.parse().map_or_else(|_| Self::Unreadable(text.to_owned()), Self::approximate)
    }

    /// The count for the handler.
    #[must_use]
    pub fn count(&self) -> Count {
        match self {
            Self::Exact(count) | Self::Approximate(count) => *count,
            Self::Unreported | Self::Unreadable(_) => Count(0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A broker counts from 1, and a handler from 0 (C-2, C-3).
    #[test]
    fn c_6_a_counter_is_a_number_of_deliveries_or_unreadable() {
        for (text, count) in
            [("0", 0), ("1", 0), ("7", 6), ("+2", 1), ("4294967295", 4_294_967_294)]
        {
            let reported = BrokerCount::parse(text);
            assert_eq!(reported.count(), Count(count), "{text}");
            assert_eq!(reported == BrokerCount::Unreported, text == "0", "{text}");
        }
        for text in ["4294967296", "99999999999999999999", "-3", "two", ""] {
            assert_eq!(BrokerCount::parse(text), BrokerCount::Unreadable(text.to_owned()));
        }
    }

    #[test]
    fn deliveries_saturate() {
        assert_eq!(Count(u32::MAX).deliveries(), u32::MAX);
    }
}
