//! Sends messages to RocketMQ and reads a group's offsets, as another program would. Tests use this
//! where the Java client would be too slow.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use super::call::call_ok;
use super::code;
use crate::Error;

const PRODUCER_GROUP: &str = "another-program";
const TRANSACTION_PREPARED: u32 = 4;
const TRANSACTION_COMMIT: &str = "8";

/// A message to send.
#[derive(Debug, Clone, Default)]
pub struct Message<'a> {
    /// The body.
    pub body: &'a [u8],
    /// The message group. Messages of a group go to the same queue.
    pub group: Option<&'a str>,
    /// The user properties.
    pub properties: Vec<(&'a str, &'a str)>,
    /// Declares that the body is compressed with zlib.
    pub is_compressed: bool,
}

/// Sends a message to a topic that has this many queues on `broker`, and returns the message's id.
///
/// # Errors
/// The broker doesn't answer, or rejects the message.
pub async fn send(
    broker: &str,
    topic: &str,
    queues: u32,
    message: Message<'_>,
) -> Result<String, Error> {
    Ok(store(broker, topic, queues, message, 0).await?.id)
}

/// Sends a message in a transaction to a topic's first queue, and commits it.
///
/// # Errors
/// The broker doesn't answer, or rejects a request.
pub async fn send_in_transaction(
    broker: &str,
    topic: &str,
    mut message: Message<'_>,
) -> Result<String, Error> {
    message.properties.extend([("TRAN_MSG", "true"), ("PGROUP", PRODUCER_GROUP)]);
    let stored = store(broker, topic, 1, message, TRANSACTION_PREPARED).await?;
    let fields = [
        ("topic", topic),
        ("producerGroup", PRODUCER_GROUP),
        ("tranStateTableOffset", &stored.queue_offset),
        ("commitLogOffset", &stored.log_offset),
        ("commitOrRollback", TRANSACTION_COMMIT),
        ("msgId", &stored.id),
    ];
    call_ok(broker, code::END_TRANSACTION, &fields, &[]).await?;
    Ok(stored.id)
}

/// What a push consumer does with a message that it can't handle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SendBack {
    /// The message arrives in the group's `%RETRY%` topic after a second.
    Retry,
    /// The message goes to the group's `%DLQ%` topic.
    DeadLetter,
}

/// Sends a message to a topic's first queue, and then acts as a push consumer that fails to handle
/// it: returns the message to the broker, and moves the group's offset past it. Returns the
/// message's id.
///
/// # Errors
/// The broker doesn't answer, or rejects a request.
pub async fn send_and_fail(
    broker: &str,
    topic: &str,
    group: &str,
    message: Message<'_>,
    send_back: SendBack,
) -> Result<String, Error> {
    let stored = store(broker, topic, 1, message, 0).await?;
    let fields = [
        ("group", group),
        ("originTopic", topic),
        ("offset", &stored.log_offset),
        ("delayLevel", if send_back == SendBack::Retry { "1" } else { "-1" }),
    ];
    call_ok(broker, code::CONSUMER_SEND_MSG_BACK, &fields, &[]).await?;

    let next = (stored.queue_offset.parse::<u64>().unwrap_or_default() + 1).to_string();
    let fields =
        [("consumerGroup", group), ("topic", topic), ("queueId", "0"), ("commitOffset", &next)];
    call_ok(broker, code::UPDATE_CONSUMER_OFFSET, &fields, &[]).await?;
    Ok(stored.id)
}

/// A message's id and its positions at the broker.
struct Stored {
    id: String,
    queue_offset: String,
    log_offset: String,
}

async fn store(
    broker: &str,
    topic: &str,
    queues: u32,
    message: Message<'_>,
    flags: u32,
) -> Result<Stored, Error> {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::SeqCst);
    let id = format!("7F000001{:08X}{number:016X}", std::process::id());
    let mut properties = vec![("UNIQ_KEY", id.as_str())];
    properties.extend(message.group.map(|group| ("__SHARDINGKEY", group)));
    properties.extend(message.properties);
    let properties: String =
        properties.iter().map(|(name, value)| format!("{name}\u{1}{value}\u{2}")).collect();
    // Chooses the queue from the group's hash, as the Java client does.
    let hash = message.group.map_or(number, |group| java_hash(group).unsigned_abs().into());
    let queue = (hash % u64::from(queues)).to_string();
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().to_string();
    let flags = (flags | u32::from(message.is_compressed)).to_string();
    let fields = [
        ("producerGroup", PRODUCER_GROUP),
        ("topic", topic),
        ("defaultTopic", "TBW102"),
        ("defaultTopicQueueNums", "4"),
        ("queueId", &queue),
        ("sysFlag", &flags),
        ("bornTimestamp", &now),
        ("flag", "0"),
        ("properties", &properties),
        ("reconsumeTimes", "0"),
        ("unitMode", "false"),
        ("batch", "false"),
    ];
    let answer = call_ok(broker, code::SEND_MESSAGE, &fields, message.body).await?;

    // The broker's own id for the message ends with the message's position in the broker's log, as
    // 16 hexadecimal digits.
    let field = |name| answer.fields.get(name).cloned().unwrap_or_default();
    let log_offset =
        u128::from_str_radix(&field("msgId"), 16).unwrap_or_default() & u128::from(u64::MAX);
    Ok(Stored { id, queue_offset: field("queueOffset"), log_offset: log_offset.to_string() })
}

/// Java's `String.hashCode`.
fn java_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// The progress of a consumer group, summed over all queues of a topic and of its retry topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offsets {
    /// The number of messages that the broker stored.
    pub stored: u64,
    /// The number of messages that the group consumed.
    pub consumed: u64,
}

/// Reads the offsets of a consumer group.
///
/// # Errors
/// The broker doesn't answer, or rejects the request.
pub async fn offsets(broker: &str, topic: &str, group: &str) -> Result<Offsets, Error> {
    let topics = format!("{topic};%RETRY%{group}_{topic}");
    let fields = [("consumerGroup", group), ("topicList", topics.as_str())];
    let answer = call_ok(broker, code::GET_CONSUME_STATS, &fields, &[]).await?;
    let text = String::from_utf8_lossy(&answer.body);
    let total = |field| {
        sum(&text, field).ok_or_else(|| Error::Call {
            endpoint: broker.to_owned(),
            detail: format!("{field} is not a number in {text}"),
        })
    };
    Ok(Offsets { stored: total("brokerOffset")?, consumed: total("consumerOffset")? })
}

/// Adds up all values of a field. The text isn't valid JSON: its objects have objects as keys.
fn sum(text: &str, field: &str) -> Option<u64> {
    let number = |rest: &str| rest.split([',', '}']).next()?.parse::<u64>().ok();
    text.split(&format!("\"{field}\":")).skip(1).map(number).sum()
}
