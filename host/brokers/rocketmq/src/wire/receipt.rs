//! Our receipts contain everything that an ack or a release needs: RocketMQ's own receipt
//! (`POP_CK`), and the end of the lease by our own clock.
//!
//! RocketMQ's receipt describes the pop that received the message. Its parts are separated by
//! spaces: the first offset that the pop got from this queue, the time of the pop, the length of
//! the lease, the broker's internal queue for redeliveries ("revive queue"), the topic's `Origin`,
//! the broker's name, the queue, and the message's offset. Times are in milliseconds, by the
//! broker's clock.

use std::time::Duration;

use crate::settings::RETRY_PREFIX;
use pumphouse_contract::Mono;
use rocketmq_model::common::key_builder::KeyBuilder;

const PARTS: usize = 8;

/// Separates RocketMQ's receipt from the end of the lease.
const LEASE_SEPARATOR: char = '|';

/// The topic that contains a message. To redeliver a message of a normal topic, the broker copies
/// it to a retry topic of the consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The subscribed topic.
    Topic,
    /// The group's retry topic, `%RETRY%group_topic`.
    Retry,
    /// The group's retry topic on brokers with `enableRetryTopicV2`, `%RETRY%group+topic`.
    RetryV2,
}

impl Origin {
    /// Parses the marker in receipts and pop responses.
    pub(crate) fn from_marker(marker: &str) -> Option<Self> {
        match marker {
            "0" => Some(Self::Topic),
            "1" => Some(Self::Retry),
            "2" => Some(Self::RetryV2),
            _ => None,
        }
    }

    /// The marker in receipts and pop responses.
    pub(crate) fn marker(self) -> &'static str {
        match self {
            Self::Topic => "0",
            Self::Retry => "1",
            Self::RetryV2 => "2",
        }
    }

    /// The name of the topic that contains the message. All names include the namespace.
    pub(crate) fn name(self, topic: &str, group: &str) -> String {
        match self {
            Self::Topic => topic.to_owned(),
            // If the source reads a group's `%RETRY%` topic, redeliveries stay in that topic.
            _ if topic.starts_with(RETRY_PREFIX) => topic.to_owned(),
            Self::Retry => KeyBuilder::build_pop_retry_topic_v1(topic, group),
            Self::RetryV2 => KeyBuilder::build_pop_retry_topic_v2(topic, group),
        }
    }
}

/// A parsed receipt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Receipt<'a> {
    /// RocketMQ's own receipt.
    pub(crate) checkpoint: &'a str,
    /// The end of the lease, in whole milliseconds. `None` if the receipt doesn't contain it.
    pub(crate) lease_end: Option<Mono>,
    /// The time of the pop, in milliseconds by the broker's clock.
    pub(crate) pop_time: u64,
    pub(crate) origin: Origin,
    pub(crate) broker: &'a str,
    pub(crate) queue: i32,
    pub(crate) offset: i64,
}

impl<'a> Receipt<'a> {
    /// Parses a receipt. `None` if it's invalid.
    pub(crate) fn parse(text: &'a str) -> Option<Self> {
        let (checkpoint, lease_end) = match text.rsplit_once(LEASE_SEPARATOR) {
            Some((checkpoint, lease_end)) => (checkpoint, Some(lease_end.parse().ok()?)),
            None => (text, None),
        };
        let mut rest = checkpoint.split(' ');
        let mut parts = [""; PARTS];
        for part in &mut parts {
            *part = rest.next()?;
        }
        let [start, pop_time, invisible, revive, origin, broker, queue, offset] = parts;
        let has_numbers =
            [start, invisible, revive].into_iter().all(|part| part.parse::<i64>().is_ok());
        if !has_numbers || broker.is_empty() {
            return None;
        }
        Some(Self {
            checkpoint,
            lease_end: lease_end.map(|millis| Mono(Duration::from_millis(millis))),
            pop_time: pop_time.parse().ok()?,
            origin: Origin::from_marker(origin)?,
            broker,
            queue: queue.parse().ok()?,
            offset: offset.parse().ok()?,
        })
    }
}

/// Adds the end of the lease to RocketMQ's receipt.
pub(crate) fn with_lease_end(checkpoint: &str, lease_end: Mono) -> String {
    format!("{checkpoint}{LEASE_SEPARATOR}{}", lease_end.0.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_is_read() {
        let text = "17 1700000000123 30000 3 1 broker-0 5 42";
        let parsed = Receipt::parse(text).expect("a receipt");
        let expected = Receipt {
            checkpoint: text,
            lease_end: None,
            pop_time: 1_700_000_000_123,
            origin: Origin::Retry,
            broker: "broker-0",
            queue: 5,
            offset: 42,
        };
        assert_eq!(parsed, expected);
        // Some brokers add more parts.
        let longer = format!("{text} 7");
        assert_eq!(Receipt::parse(&longer), Some(Receipt { checkpoint: &longer, ..expected }));
        let lease_end = Mono(Duration::from_millis(1_500));
        let with_lease = with_lease_end(text, lease_end);
        assert_eq!(
            Receipt::parse(&with_lease),
            Some(Receipt { lease_end: Some(lease_end), ..expected })
        );
    }

    #[test]
    fn invalid_receipts_are_not_parsed() {
        for text in [
            "",
            "x",
            "17 1700000000123 30000 3 1 broker-0 5",
            "x 1700000000123 30000 3 1 broker-0 5 42",
            "17 -1 30000 3 1 broker-0 5 42",
            "17 1700000000123 30000 3 9 broker-0 5 42",
            "17 1700000000123 30000 3 1  5 42",
            "17 1700000000123 30000 3 1 broker-0 x 42",
            "17 1700000000123 30000 3 1 broker-0 5 42|x",
            "|5",
        ] {
            assert_eq!(Receipt::parse(text), None, "{text:?}");
        }
    }

    #[test]
    fn each_origin_has_a_topic_name() {
        for (marker, name) in [
            ("0", "acme%orders"),
            ("1", "%RETRY%acme%work_acme%orders"),
            ("2", "%RETRY%acme%work+acme%orders"),
        ] {
            let origin = Origin::from_marker(marker).expect("a place");
            assert_eq!(origin.name("acme%orders", "acme%work"), name);
            assert_eq!(origin.marker(), marker);
        }
    }
}
