//! Names of RocketMQ's own properties.

/// Keywords for finding a message.
pub(crate) const KEYS: &str = "KEYS";
/// Subscriptions can filter by tag.
pub(crate) const TAGS: &str = "TAGS";
/// The message group, which is RocketMQ's ordering key.
pub(crate) const GROUP: &str = "__SHARDINGKEY";
/// The broker delivers the message after this many milliseconds.
pub(crate) const DELAY_MILLIS: &str = "TIMER_DELAY_MS";
/// The id from the sender's client. It stays the same for all deliveries.
pub(crate) const ID: &str = "UNIQ_KEY";
/// The `traceparent` of RocketMQ's own clients.
pub(crate) const TRACE_CONTEXT: &str = "TRACE_CONTEXT";
/// The header in which we show a message's `flag`, unless the flag is 0. The flag is a number that
/// only applications interpret.
pub(crate) const FLAG: &str = "rocketmq-flag";

/// The reserved properties that a sender sets for its receiver. A dead letter can't have them as
/// properties, but a redrive makes them properties again.
pub(crate) const FROM_SENDER: [&str; 5] =
    ["BUYER_ID", "CORRELATION_ID", "REPLY_TO_CLIENT", "TTL", TRACE_CONTEXT];

/// Properties with which RocketMQ and its clients route, delay, count and trace a message. They
/// aren't headers of a received message.
///
/// A message from another broker may have a header with such a name. If its dead letter goes to
/// RocketMQ, that header can't become a property, because RocketMQ would act on it, for example by
/// delaying the dead letter.
pub(crate) const SYSTEM: [&str; 59] = [
    GROUP,
    ID,
    DELAY_MILLIS,
    "1ST_POP_TIME",
    "ARRIVE_TIME",
    "BORN_TIMESTAMP",
    "CHECK_IMMUNITY_TIME_IN_SECONDS",
    "CLUSTER",
    "CONSUME_START_TIME",
    "CORRECTION_FLAG",
    "DELAY",
    "E_T",
    "INNER_BASE",
    "INNER_MULTI_DISPATCH",
    "INNER_MULTI_QUEUE_OFFSET",
    "INNER_NUM",
    "MAX_OFFSET",
    "MAX_RECONSUME_TIMES",
    "MIN_OFFSET",
    "MQ2_FLAG",
    "MSG_REGION",
    "MSG_TYPE",
    "ORIGIN_GROUP",
    "PGROUP",
    "POP_CK",
    "POP_CK_OFFSET",
    "PROPERTY_FORWARD_QUEUE_ID",
    "PUSH_REPLY_TIME",
    "REAL_QID",
    "REAL_TOPIC",
    "RECONSUME_TIME",
    "REDIRECT",
    "TIMER_DELAY_LEVEL",
    "TIMER_DELAY_SEC",
    "TIMER_DELIVERY_TOKEN",
    "TIMER_DELIVER_MS",
    "TIMER_DEL_UNIQKEY",
    "TIMER_DEQUEUE_MS",
    "TIMER_ENQUEUE_MS",
    "TIMER_FORMAT_VERSION",
    "TIMER_GENERATION",
    "TIMER_ID",
    "TIMER_LANE",
    "TIMER_ORIGINAL_DELIVER_MS",
    "TIMER_OUT_MS",
    "TIMER_OWNER_EPOCH",
    "TIMER_POLICY_FINGERPRINT",
    "TIMER_ROLL_LABEL",
    "TIMER_ROLL_TIMES",
    "TRACE_ON",
    "TRANSACTION_CHECK_TIMES",
    "TRANSFER_FLAG",
    "TRANS_OFFSET",
    "TRAN_MSG",
    "TRAN_PREPARED_QUEUE_OFFSET",
    "WAIT",
    "__BORNHOST",
    "__CRC32#",
    "__STARTDELIVERTIME",
];

/// Other properties that RocketMQ reserves. They carry information from the sender's client or from
/// the broker's own dead-lettering, so a received message has them as headers (C-11, C-15). A dead
/// letter that we send can't have them as properties, because RocketMQ would act on them.
const RESERVED: [&str; 15] = [
    "BUYER_ID",
    "CORRELATION_ID",
    "DLQ_ORIGIN_MESSAGE_ID",
    "DLQ_ORIGIN_TOPIC",
    "DUP_INFO",
    "EXTEND_UNIQ_INFO",
    "INSTANCE_ID",
    "ORIGIN_MESSAGE_ID",
    "REPLY_TO_CLIENT",
    "RETRY_TOPIC",
    TRACE_CONTEXT,
    "TTL",
    "_SYS_MSG_PRIORITY_",
    "__LITE_TOPIC",
    "__transactionId__",
];

/// The broker doesn't store properties with this prefix.
const TRANSIENT_PREFIX: &str = "__RMQ.TRANSIENT.";

/// Whether this is one of RocketMQ's own properties and not a header.
pub(crate) fn is_system(property: &str) -> bool {
    SYSTEM.contains(&property) || property.starts_with(TRANSIENT_PREFIX)
}

/// Whether senders can't set this property.
pub(crate) fn is_reserved(property: &str) -> bool {
    is_system(property) || RESERVED.contains(&property)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares with the list of reserved names in RocketMQ's own client. `KEYS` and `TAGS` are on
    /// that list, but we treat them as ordinary headers.
    #[test]
    fn reserved_names_match_the_official_client() {
        let reserved = &*rocketmq_model::common::message::STRING_HASH_SET;
        for name in reserved.iter().filter(|name| ![KEYS, TAGS].contains(name)) {
            assert!(is_reserved(name), "{name}");
        }
        assert!(is_system("__RMQ.TRANSIENT.TOPIC_SYS_FLAG"));
        for name in [KEYS, TAGS, "traceparent", "content-type", "delay", "TIMER", ""] {
            assert!(!is_reserved(name), "{name}");
        }
    }
}
