//! Sends messages and reads offsets as another program would.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use super::call::call_ok;
use super::code;
use crate::Error;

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
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::SeqCst);
    let id = format!("7F000001{:08X}{number:016X}", std::process::id());
    let mut properties = vec![("UNIQ_KEY", id.as_str())];
    properties.extend(message.group.map(|group| ("__SHARDINGKEY", group)));
    properties.extend(message.properties);
    let properties: String =
        properties.iter().map(|(name, value)| format!("{name}\u{1}{value}\u{2}")).collect();
    // The Java client chooses the same queue for a group.
    let hash = message.group.map_or(number, |group| java_hash(group).unsigned_abs().into());
    let queue = (hash % u64::from(queues)).to_string();
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().to_string();
    let fields = [
        ("producerGroup", "another-program"),
        ("topic", topic),
        ("defaultTopic", "TBW102"),
        ("defaultTopicQueueNums", "4"),
        ("queueId", &queue),
        ("sysFlag", if message.is_compressed { "1" } else { "0" }),
        ("bornTimestamp", &now),
        ("flag", "0"),
        ("properties", &properties),
        ("reconsumeTimes", "0"),
        ("unitMode", "false"),
        ("batch", "false"),
    ];
    call_ok(broker, code::SEND_MESSAGE, &fields, message.body).await?;
    Ok(id)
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
