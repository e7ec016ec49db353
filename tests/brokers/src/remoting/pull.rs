//! Lets tests read the messages of a RocketMQ queue without consuming them.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, Bytes};

use super::{call, code};

/// Maximum number of messages of one pull.
const MAX_MESSAGES: &str = "32";

/// The flag of a pull request that includes its subscription.
const WITH_SUBSCRIPTION: &str = "4";

/// The response code of a pull beyond the end of a queue.
const OFFSET_MOVED: i32 = 21;

/// The separators after a property's name and after its value.
const NAME_END: char = '\u{1}';
const VALUE_END: char = '\u{2}';

/// The consumer group with which `pull` reads. It never commits an offset.
pub const READER_GROUP: &str = "reader";

/// A message as the broker stores it.
#[derive(Debug, Clone)]
pub struct StoredMessage {
    pub(crate) queue: u32,
    pub(crate) offset: u64,
    pub(crate) reconsumed: i32,
    /// All properties, including those of the system.
    pub properties: BTreeMap<String, String>,
    /// The body, not decompressed.
    pub body: Bytes,
}

impl StoredMessage {
    pub(crate) fn property(&self, name: &str) -> &str {
        self.properties.get(name).map(String::as_str).unwrap_or_default()
    }

    /// Decodes the next message of an answer. The protocol defines the order of the fields.
    fn decode(bytes: &mut Bytes) -> Result<Self> {
        let size = usize::try_from(bytes.try_get_u32()?)?;
        let rest = size.checked_sub(4).filter(|rest| *rest <= bytes.len());
        let mut message = bytes.split_to(rest.context("a message is longer than its answer")?);
        let (_magic, _checksum) = (message.try_get_u32()?, message.try_get_u32()?);
        let (queue, _flag, offset) =
            (message.try_get_u32()?, message.try_get_u32()?, message.try_get_u64()?);
        let (_physical, _system, _born) =
            (message.try_get_u64()?, message.try_get_u32()?, message.try_get_u64()?);
        // Each address takes eight bytes with IPv4, which the test broker uses because it listens
        // on loopback.
        let (_born_host, _stored, _host) =
            (message.try_get_u64()?, message.try_get_u64()?, message.try_get_u64()?);
        let (reconsumed, _prepared) = (message.try_get_i32()?, message.try_get_u64()?);
        let length = message.try_get_u32()?.try_into()?;
        let body = take_bytes(&mut message, length)?;
        let length = message.try_get_u8()?.into();
        take_bytes(&mut message, length)?;
        let length = message.try_get_u16()?.into();
        let text = String::from_utf8(take_bytes(&mut message, length)?.into())?;
        let pairs = text.split(VALUE_END).filter_map(|pair| pair.split_once(NAME_END));
        let properties = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Ok(Self { queue, offset, reconsumed, properties, body })
    }
}

fn take_bytes(bytes: &mut Bytes, length: usize) -> Result<Bytes> {
    ensure!(length <= bytes.len(), "a field is longer than its message");
    Ok(bytes.split_to(length))
}

/// Reads the messages of a queue from an offset on. Sends only one request.
///
/// # Errors
/// The broker doesn't answer, or lacks the [`READER_GROUP`].
pub async fn pull(broker: &str, topic: &str, queue: u32, from: u64) -> Result<Vec<StoredMessage>> {
    let (queue, from) = (queue.to_string(), from.to_string());
    let fields = [
        ("consumerGroup", READER_GROUP),
        ("topic", topic),
        ("queueId", &queue),
        ("queueOffset", &from),
        ("maxMsgNums", MAX_MESSAGES),
        ("sysFlag", WITH_SUBSCRIPTION),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", "0"),
        ("subscription", "*"),
        ("subVersion", "0"),
        ("expressionType", "TAG"),
    ];
    let mut answer = call(broker, code::PULL_MESSAGE, &fields, &[]).await?;
    match answer.code {
        code::SUCCESS => {}
        code::PULL_NOT_FOUND | code::TOPIC_NOT_EXIST | OFFSET_MOVED => return Ok(Vec::new()),
        other => bail!("a pull of {topic} failed with {other}: {:?}", answer.remark),
    }
    let mut messages = Vec::new();
    while answer.body.has_remaining() {
        messages.push(StoredMessage::decode(&mut answer.body)?);
    }
    Ok(messages)
}
