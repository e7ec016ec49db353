//! A local broker, and topics filled with messages.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use bytes::{BufMut, BytesMut};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::remoting::{call, code};
use pumphouse_test_brokers::{RocketMq, Setup, TopicKind};

use super::Scenario;
use crate::message;

const PUBLISHERS: usize = 2;
const PUBLISH_BATCH: usize = 250;
/// Number of message groups in each queue of a FIFO topic.
const GROUPS: usize = 8;

pub(super) struct Server {
    servers: RocketMq,
    broker: String,
}

pub(super) struct Topic {
    pub(super) name: String,
    pub(super) group: String,
    pub(super) scenario: Scenario,
}

impl Topic {
    pub(super) fn new(name: String, scenario: Scenario) -> Self {
        Self { group: format!("{name}-work"), name, scenario }
    }

    fn is_ordered(&self) -> bool {
        self.scenario.kind == Kind::Fifo
    }
}

impl Server {
    pub(super) async fn start() -> Result<Self> {
        let servers = RocketMq::start(Setup::default()).await?;
        let broker = servers.brokers().into_iter().next().context("no broker was started")?;
        Ok(Self { servers, broker })
    }

    pub(super) fn namesrv(&self) -> String {
        self.servers.namesrv()
    }

    /// Creates a topic and its group, and sends messages evenly to its queues.
    pub(super) async fn fill(&self, topic: &Topic, messages: usize) -> Result<()> {
        let Topic { name, group, scenario } = topic;
        let kind = if topic.is_ordered() { TopicKind::Fifo } else { TopicKind::Normal };
        self.servers.create_topic(name, scenario.queues, kind).await?;
        self.servers.create_group(group, topic.is_ordered()).await?;
        let queues = usize::try_from(scenario.queues)?;
        let parts = (0..queues).flat_map(|queue| {
            let count = messages / queues + usize::from(queue < messages % queues);
            let batches = (0..count).step_by(PUBLISH_BATCH);
            batches.map(move |from| (queue, PUBLISH_BATCH.min(count - from)))
        });
        let sent = stream::iter(parts).map(|(queue, count)| self.send(topic, queue, count));
        sent.buffer_unordered(PUBLISHERS).try_for_each(|()| async { Ok(()) }).await
    }

    /// Sends a batch to one queue. The broker stores it as separate messages.
    async fn send(&self, topic: &Topic, queue: usize, count: usize) -> Result<()> {
        let since = SystemTime::now().duration_since(UNIX_EPOCH)?;
        let (born, queue_text) = (since.as_millis().to_string(), queue.to_string());
        let mut body = BytesMut::new();
        for number in 0..count {
            let id = format!("{:016X}{number:016X}", since.as_nanos());
            let group = topic.is_ordered().then(|| format!("{queue}-{}", number % GROUPS));
            append(&mut body, &id, group.as_deref());
        }
        // RocketMQ's compact header names its fields with letters. `a` is the producer group, `b`
        // the topic, `e` the queue and `g` the time. `m` marks a batch, and the rest are defaults.
        let fields = [
            ("a", "bench"),
            ("b", &topic.name),
            ("c", "TBW102"),
            ("d", "1"),
            ("e", &queue_text),
            ("f", "0"),
            ("g", &born),
            ("h", "0"),
            ("i", ""),
            ("j", "0"),
            ("k", "false"),
            ("m", "true"),
        ];
        let response = call(&self.broker, code::SEND_BATCH_MESSAGE, &fields, &body).await?;
        ensure!(response.code == code::SUCCESS, "not sent: {:?}", response.remark);
        Ok(())
    }
}

/// Appends one message to a batch, in RocketMQ's binary format. The message, its body and its
/// properties each start with their length.
fn append(batch: &mut BytesMut, id: &str, group: Option<&str>) {
    let (name, value) = message::HEADER;
    let mut properties = format!("{name}\u{1}{value}\u{2}UNIQ_KEY\u{1}{id}\u{2}");
    if let Some(group) = group {
        properties.push_str("__SHARDINGKEY\u{1}");
        properties.push_str(group);
        properties.push('\u{2}');
    }
    let text = message::text();
    let mut rest = BytesMut::new();
    // Magic code, checksum and flag, which the broker ignores.
    rest.put_bytes(0, 3 * size_of::<i32>());
    rest.put_i32(length(&text));
    rest.put_slice(text.as_bytes());
    rest.put_i16(i16::try_from(properties.len()).unwrap_or_default());
    rest.put_slice(properties.as_bytes());
    batch.put_i32(length(&rest) + length(&[0; size_of::<i32>()]));
    batch.put_slice(&rest);
}

/// The conversion can't fail, because a message has only a few hundred bytes.
fn length(part: &(impl AsRef<[u8]> + ?Sized)) -> i32 {
    i32::try_from(part.as_ref().len()).unwrap_or_default()
}
