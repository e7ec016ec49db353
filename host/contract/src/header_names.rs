//! The names of the headers that the host writes. They are the same on every broker.

/// The original's queue or topic, as configured. On Pub/Sub, the subscription if its topic is
/// unknown.
pub const ORIGINAL_TOPIC: &str = "originalTopic";
/// The original's type. It comes from the header [`BRIGHTER_TYPE`], or else `type`, or else
/// [`AMQP_TYPE`]. Empty if the original has none of them.
pub const ORIGINAL_MESSAGE_TYPE: &str = "originalMessageType";
/// The reason for the rejection, such as `Unacceptable`.
pub const REJECTION_REASON: &str = "rejectionReason";
/// A [`CauseCode`](crate::copy::CauseCode). A handler's own rejection has none.
pub const REJECTION_CAUSE: &str = "rejectionCause";
/// The *description*: a text from the handler or the host that explains the rejection. Omitted
/// if it's empty.
pub const REJECTION_MESSAGE: &str = "rejectionMessage";
/// The time of the rejection in RFC 3339, UTC.
pub const REJECTION_TIMESTAMP: &str = "rejectionTimestamp";
/// The original's id.
pub const ORIGINAL_MESSAGE_ID: &str = "originalMessageId";
/// When the original was published, in RFC 3339. Missing if its broker didn't report that.
pub const ORIGINAL_TIMESTAMP: &str = "originalTimestamp";
/// `subscription/handler@version`.
pub const REJECTED_BY: &str = "rejectedBy";
/// The number of deliveries, including the rejected one.
pub const DELIVERY_COUNT: &str = "deliveryCount";

/// A [`Diagnosis`](crate::Diagnosis) in JSON.
pub const DIAGNOSIS: &str = "pumphouse-diagnosis";

/// The names of the rejection metadata that brokers get.
pub const RESERVED: [&str; 10] = [
    ORIGINAL_TOPIC,
    ORIGINAL_MESSAGE_TYPE,
    REJECTION_REASON,
    REJECTION_CAUSE,
    REJECTION_MESSAGE,
    REJECTION_TIMESTAMP,
    ORIGINAL_MESSAGE_ID,
    ORIGINAL_TIMESTAMP,
    REJECTED_BY,
    DELIVERY_COUNT,
];

/// The id that a redriven message had before (D-2).
pub const REDRIVEN_FROM: &str = "redrivenFrom";
/// The id that a redriven message had before its first redrive.
pub const FIRST_MESSAGE_ID: &str = "firstMessageId";
/// When a redriven message was first published, in RFC 3339.
pub const FIRST_PUBLISHED_AT: &str = "firstPublishedAt";
/// How often a message was redriven (D-4).
pub const REDRIVE_COUNT: &str = "redriveCount";
/// When and why a redriven message was first rejected.
pub const FIRST_REJECTION: &str = "firstRejection";

/// All headers that a redrive adds.
pub const REDRIVE: [&str; 5] =
    [REDRIVEN_FROM, FIRST_MESSAGE_ID, FIRST_PUBLISHED_AT, REDRIVE_COUNT, FIRST_REJECTION];

/// The history of a message's redrives. A redriven message carries these headers only so that
/// its dead letter has them if it is rejected again. Its handler doesn't see them.
pub const HISTORY: [&str; 2] = [REDRIVE_COUNT, FIRST_REJECTION];

/// Identifies a message that a handler has published. If the message is published again, for
/// example after a crash, it has the same value, so that readers can drop the repeat.
pub const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// The attribute with the type of a message from Brighter (a messaging library for .NET), such
/// as `MT_EVENT`.
pub const BRIGHTER_TYPE: &str = "message-type";
/// AMQP's property `type`.
pub const AMQP_TYPE: &str = "amqp-type";
/// Describes the AMQP data types of a message from RabbitMQ, so that its dead letter can be
/// published with the same types. Handlers don't see this header.
pub const AMQP_ORIGINAL: &str = "pumphouse-amqp";

/// Pub/Sub adds attributes with this prefix when it dead-letters a message itself. One of these
/// attributes is a delivery counter.
pub const MOVED_PREFIX: &str = "CloudPubSubDeadLetterSource";

/// The names that brokers and their clients use for delivery counters. A header with such a
/// name is a stale count, left over from an earlier delivery. It is never read, shown to a
/// handler or published (C-6).
pub const COUNTERS: [&str; 3] =
    ["ApproximateReceiveCount", "googclient_deliveryattempt", "RECONSUME_TIME"];

/// The fields of a message that a handler for `wasi:messaging` gets as headers: the id, the
/// delivery count, the ordering key and the time.
pub const WASI_MESSAGING: [&str; 4] = [
    "pumphouse-id",
    "pumphouse-delivery-count",
    "pumphouse-ordering-key",
    "pumphouse-published-at",
];
