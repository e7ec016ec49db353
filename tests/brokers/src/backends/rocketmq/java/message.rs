//! The messages that tests send and receive with RocketMQ's Java client, and their JSON form for
//! `Client.java`.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};

/// A message to send.
#[derive(Debug, Clone, Default)]
pub struct JavaMessage {
    body: Bytes,
    flag: i32,
    tag: Option<String>,
    keys: Vec<String>,
    group: Option<String>,
    delay: Option<Duration>,
    properties: BTreeMap<String, String>,
}

impl JavaMessage {
    /// A message with only a body. The client rejects an empty one.
    #[must_use]
    pub fn new(body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..Self::default() }
    }

    /// Sets the flag, a number that only applications interpret.
    #[must_use]
    pub fn flag(mut self, flag: i32) -> Self {
        self.flag = flag;
        self
    }

    /// Sets the tag.
    #[must_use]
    pub fn tag(mut self, tag: &str) -> Self {
        self.tag = Some(tag.to_owned());
        self
    }

    /// Adds a key, which must not contain a space.
    #[must_use]
    pub fn key(mut self, key: &str) -> Self {
        self.keys.push(key.to_owned());
        self
    }

    /// Sets the message group, also called sharding key. Messages of a group are in order.
    #[must_use]
    pub fn group(mut self, group: &str) -> Self {
        self.group = Some(group.to_owned());
        self
    }

    /// Delays the delivery by this time, in whole milliseconds.
    #[must_use]
    pub fn delay(mut self, delay: Duration) -> Self {
        self.delay = Some(delay);
        self
    }

    /// Adds a property, which may have a reserved name.
    #[must_use]
    pub fn property(mut self, name: &str, value: &str) -> Self {
        self.properties.insert(name.to_owned(), value.to_owned());
        self
    }

    pub(super) fn to_json(&self) -> Value {
        let mut json = json!({
            "body": to_hex(&self.body), "keys": self.keys, "properties": self.properties,
            "flag": self.flag,
        });
        let delay = self.delay.map(|delay| json!(u64::try_from(delay.as_millis()).ok()));
        let optional = [
            ("tag", self.tag.as_ref().map(|tag| json!(tag))),
            ("group", self.group.as_ref().map(|group| json!(group))),
            ("delayMs", delay),
        ];
        if let Some(json) = json.as_object_mut() {
            for (name, value) in optional {
                json.extend(value.map(|value| (name.to_owned(), value)));
            }
        }
        json
    }
}

/// The position of a sent message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    /// The id from the client.
    pub id: String,
    /// The broker's name.
    pub broker: String,
    /// The number of the queue.
    pub queue: i32,
    /// The offset in the queue.
    pub offset: i64,
}

impl Sent {
    pub(super) fn read(line: &Value) -> Option<Self> {
        Some(Self {
            id: text(line, "id")?,
            broker: text(line, "broker")?,
            queue: line.get("queue")?.as_i64()?.try_into().ok()?,
            offset: line.get("offset")?.as_i64()?,
        })
    }
}

/// A received message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Received {
    /// The id from the sender.
    pub id: String,
    /// The body.
    pub body: Bytes,
    /// The flag.
    pub flag: i32,
    /// The topic.
    pub topic: String,
    /// The tag.
    pub tag: Option<String>,
    /// The keys, separated by spaces.
    pub keys: Option<String>,
    /// The message group, also called sharding key.
    pub group: Option<String>,
    /// The number of earlier deliveries.
    pub reconsume_times: i32,
    /// When the sender created it, in milliseconds since 1970.
    pub born_ms: i64,
    /// When the broker stored it, in milliseconds since 1970.
    pub store_ms: i64,
    /// The broker's name.
    pub broker: String,
    /// The number of the queue.
    pub queue: i32,
    /// The offset in the queue.
    pub offset: i64,
    /// All properties, including those of the system.
    pub properties: BTreeMap<String, String>,
}

impl Received {
    pub(super) fn read(line: &Value) -> Option<Self> {
        let properties = line.get("properties")?.as_object()?.iter();
        let properties =
            properties.map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
        let number = |name| line.get(name)?.as_i64();
        Some(Self {
            id: text(line, "id")?,
            body: from_hex(line.get("body")?.as_str()?)?.into(),
            flag: number("flag")?.try_into().ok()?,
            topic: text(line, "topic")?,
            tag: text(line, "tag"),
            keys: text(line, "keys"),
            group: text(line, "group"),
            reconsume_times: number("reconsumeTimes")?.try_into().ok()?,
            born_ms: number("bornMs")?,
            store_ms: number("storeMs")?,
            broker: text(line, "broker")?,
            queue: number("queue")?.try_into().ok()?,
            offset: number("offset")?,
            properties: properties.collect::<Option<_>>()?,
        })
    }
}

fn text(line: &Value, name: &str) -> Option<String> {
    line.get(name)?.as_str().map(str::to_owned)
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digits: Option<Vec<u8>> =
        text.chars().map(|digit| digit.to_digit(16)?.try_into().ok()).collect();
    let pairs = digits?;
    let pairs = pairs.chunks(2).map(|pair| match pair {
        [high, low] => Some(high << 4 | low),
        _ => None,
    });
    pairs.collect()
}
