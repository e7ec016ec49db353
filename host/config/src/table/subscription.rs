//! The keys of subscriptions.

use super::{DAY, SHARE, key};
use crate::keys::Given::{Absent, Default as Is, Required};
use crate::keys::{Key, Kind};
use crate::words::{Envelope, PubsubMode, Semantics, TopicKind};

const WHOLE: Kind = Kind::Integer { min: i64::MIN, max: i64::MAX };
const DELAY: Kind = Kind::Duration { min: 0, max: 7 * DAY };
const WINDOW: Kind = Kind::Duration { min: 1, max: 365 * DAY };

pub(super) const KEYS: &[Key] = &[
    key(
        "subscriptions.<subscription>.source.embedded.queue",
        Kind::EmbeddedQueue,
        Absent("another broker"),
        "Queue of the embedded broker to read.",
    ),
    key(
        "subscriptions.<subscription>.source.sqs.queue",
        Kind::SqsQueue,
        Absent("another broker"),
        "SQS queue to read.",
    ),
    key(
        "subscriptions.<subscription>.source.sqs.topic",
        Kind::SnsTopic,
        Absent("none"),
        "SNS topic that the queue is subscribed to.",
    ),
    key(
        "subscriptions.<subscription>.source.sqs.envelope",
        Kind::Word(Envelope::WORDS),
        Is("\"raw\""),
        "Whether SNS delivers the publisher's body (`raw`) or wraps it in JSON (`enveloped`). An envelope is removed before the handler is called.",
    ),
    key(
        "subscriptions.<subscription>.source.pubsub.subscription",
        Kind::PubsubSubscription,
        Absent("another broker"),
        "Pub/Sub subscription to read.",
    ),
    key(
        "subscriptions.<subscription>.source.pubsub.topic",
        Kind::PubsubTopic,
        Absent("unknown"),
        "Topic of that subscription. `provision = \"create\"` and `pumphouse publish` need it.",
    ),
    key(
        "subscriptions.<subscription>.source.pubsub.mode",
        Kind::Word(PubsubMode::WORDS),
        Is("\"stream\""),
        "Whether Pub/Sub pushes messages over a stream or the host pulls them.",
    ),
    key(
        "subscriptions.<subscription>.source.pubsub.ordered",
        Kind::Flag,
        Is("false"),
        "Whether the subscription has message ordering enabled.",
    ),
    key(
        "subscriptions.<subscription>.source.pubsub.max_buffered",
        Kind::Integer { min: 1, max: 100_000 },
        Is("1000"),
        "Maximum number of pushed messages that wait in the host. Others are released.",
    ),
    key(
        "subscriptions.<subscription>.source.rocketmq.topic",
        Kind::RocketmqTopic,
        Absent("another broker"),
        "RocketMQ topic to read.",
    ),
    key(
        "subscriptions.<subscription>.source.rocketmq.group",
        Kind::ConsumerGroup,
        Absent("another broker"),
        "Consumer group to read it with.",
    ),
    key(
        "subscriptions.<subscription>.source.rocketmq.kind",
        Kind::Word(TopicKind::WORDS),
        Is("\"normal\""),
        "The topic's message type. `fifo` keeps the order within a message group.",
    ),
    key(
        "subscriptions.<subscription>.source.rocketmq.tags",
        Kind::Tags,
        Absent("all messages"),
        "Tags to read. The consumer group skips other messages.",
    ),
    key(
        "subscriptions.<subscription>.handler",
        Kind::Handler,
        Required,
        "The handler to call for each message.",
    ),
    key(
        "subscriptions.<subscription>.concurrency",
        SHARE,
        Is("16"),
        "Maximum number of messages handled at the same time. 1 means one after another. Messages with the same ordering key always follow one another.",
    ),
    key(
        "subscriptions.<subscription>.max_deliveries",
        WHOLE,
        Is("-1"),
        "Maximum number of deliveries, including the first. After that, a deferred message is rejected with `delivery-error`. -1 means no limit.",
    ),
    key(
        "subscriptions.<subscription>.retry.backoff",
        DELAY,
        Is("\"1s\""),
        "Delay before the second delivery if the handler doesn't give one. It doubles with each further delivery.",
    ),
    key(
        "subscriptions.<subscription>.retry.max_backoff",
        DELAY,
        Is("\"1m\""),
        "Maximum of this delay.",
    ),
    key(
        "subscriptions.<subscription>.retry.jitter",
        Kind::Word(&["full", "none"]),
        Is("\"full\""),
        "`full` picks a random delay between zero and the backoff. `none` always waits for the whole backoff.",
    ),
    key(
        "subscriptions.<subscription>.retry.window",
        WINDOW,
        Absent("no limit"),
        "Maximum time since the first delivery, or since publishing if that time is unknown. After that, a deferred message is rejected with `delivery-error`.",
    ),
    key(
        "subscriptions.<subscription>.on_fault",
        Kind::Word(&["defer", "reject"]),
        Is("\"defer\""),
        "What to do when a handler crashes, misses its deadline or exceeds a limit.",
    ),
    key(
        "subscriptions.<subscription>.dead_letter.embedded.queue",
        Kind::EmbeddedQueue,
        Absent("another broker, or none"),
        "Embedded queue for messages that couldn't be handled.",
    ),
    key(
        "subscriptions.<subscription>.dead_letter.sqs.queue",
        Kind::SqsQueue,
        Absent("another broker, or none"),
        "SQS queue for messages that couldn't be handled.",
    ),
    key(
        "subscriptions.<subscription>.dead_letter.pubsub.topic",
        Kind::PubsubTopic,
        Absent("another broker, or none"),
        "Pub/Sub topic for messages that couldn't be handled.",
    ),
    key(
        "subscriptions.<subscription>.dead_letter.rocketmq.topic",
        Kind::RocketmqTopic,
        Absent("another broker, or none"),
        "RocketMQ topic for messages that couldn't be handled. It has the source's message type.",
    ),
    key(
        "subscriptions.<subscription>.invalid_message.embedded.queue",
        Kind::EmbeddedQueue,
        Absent("`dead_letter`"),
        "Embedded queue for messages rejected as `unacceptable`.",
    ),
    key(
        "subscriptions.<subscription>.invalid_message.sqs.queue",
        Kind::SqsQueue,
        Absent("`dead_letter`"),
        "SQS queue for messages rejected as `unacceptable`.",
    ),
    key(
        "subscriptions.<subscription>.invalid_message.pubsub.topic",
        Kind::PubsubTopic,
        Absent("`dead_letter`"),
        "Pub/Sub topic for messages rejected as `unacceptable`.",
    ),
    key(
        "subscriptions.<subscription>.invalid_message.rocketmq.topic",
        Kind::RocketmqTopic,
        Absent("`dead_letter`"),
        "RocketMQ topic for messages rejected as `unacceptable`.",
    ),
    key(
        "subscriptions.<subscription>.deduplicate.key",
        Kind::DeduplicationKey,
        Is("\"id\""),
        "What identifies a duplicate: the broker's message id or a header. Messages without the header are identified by their id.",
    ),
    key(
        "subscriptions.<subscription>.deduplicate.ttl",
        WINDOW,
        Is("\"24h\""),
        "How long a handled message is remembered.",
    ),
    key(
        "subscriptions.<subscription>.reads_dead_letters",
        Kind::Flag,
        Absent("`true` if this file rejects messages into the source"),
        "Whether the source holds rejected messages. Their delivery count then continues.",
    ),
    key(
        "subscriptions.<subscription>.semantics",
        Kind::Word(Semantics::WORDS),
        Absent("not checked"),
        "The delivery guarantee you rely on. The host refuses to start if the configuration can't give it.",
    ),
    key(
        "subscriptions.<subscription>.ordering",
        Kind::Word(&["none", "key"]),
        Absent("not checked"),
        "The order you rely on. The host refuses to start if the source can't keep it.",
    ),
    key(
        "subscriptions.<subscription>.native.max_receive_count",
        Kind::Integer { min: 1, max: 1_000 },
        Absent("no redrive policy"),
        "SQS: `maxReceiveCount` of the queue's redrive policy.",
    ),
    key(
        "subscriptions.<subscription>.native.max_delivery_attempts",
        Kind::Integer { min: 5, max: 100 },
        Absent("no dead-letter policy"),
        "Pub/Sub: `maxDeliveryAttempts` of the subscription's dead-letter policy.",
    ),
    key(
        "subscriptions.<subscription>.native.dead_letter.queue",
        Kind::SqsQueue,
        Absent("unknown"),
        "SQS: the queue of that policy. `provision = \"create\"` needs it.",
    ),
    key(
        "subscriptions.<subscription>.native.dead_letter.topic",
        Kind::PubsubTopic,
        Absent("unknown"),
        "Pub/Sub: the topic of that policy. It is required in `native`.",
    ),
];
