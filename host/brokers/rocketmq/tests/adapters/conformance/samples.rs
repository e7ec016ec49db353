//! Sends and reads sample messages with RocketMQ's Java client. The conformance suite compares what
//! was sent with what comes back after a redrive.

use std::time::Duration;

use anyhow::Result;
use pumphouse_conformance::Sample;
use pumphouse_contract::copy::names::REDRIVEN_FROM;
use pumphouse_test_brokers::{JavaClient, JavaMessage, RocketMq};

/// Properties that the comparison ignores, because the client or the broker adds them. The
/// exception is `traceparent`, which the host adds to a message that has a `TRACE_CONTEXT`.
const ADDED: [&str; 9] = [
    "CLUSTER",
    "CONSUME_START_TIME",
    "MAX_OFFSET",
    "MIN_OFFSET",
    "MSG_REGION",
    "TRACE_ON",
    "UNIQ_KEY",
    "WAIT",
    "traceparent",
];

const PROPERTIES: [(&str, &str); 10] = [
    ("größe in m", " blå\n"),
    ("content-type", "a/b"),
    ("TAGS", "new"),
    ("KEYS", "one two"),
    ("__SHARDINGKEY", "a group"),
    ("BUYER_ID", "7"),
    ("CORRELATION_ID", "c-1"),
    ("REPLY_TO_CLIENT", "10.0.0.1@1"),
    ("TTL", "3000"),
    ("TRACE_CONTEXT", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"),
];

fn describe(body: &[u8], flag: i32) -> Sample {
    vec![("(body)".into(), body.escape_ascii().to_string()), ("(flag)".into(), flag.to_string())]
}

pub(super) async fn send(server: &RocketMq, topic: &str, is_fifo: bool) -> Result<Vec<Sample>> {
    let group: &[_] = if is_fifo { &[("__SHARDINGKEY", "b")] } else { &[] };
    // The second body is large enough that the client compresses it.
    let contents =
        [(Vec::from_iter(0..=u8::MAX), -7, &PROPERTIES[..]), (vec![b'x'; 5_000], 0, group)];

    let (mut messages, mut samples) = (Vec::new(), Vec::new());
    for (body, flag, properties) in contents {
        let mut sample = describe(&body, flag);
        let mut message = JavaMessage::new(body).flag(flag);
        for &(name, value) in properties {
            sample.push((name.into(), value.into()));
            message = message.property(name, value);
        }
        messages.push(message);
        samples.push(sample);
    }
    JavaClient::new(&server.namesrv()).send(topic, &messages).await?;
    Ok(samples)
}

/// Reads the redriven messages. A new consumer group also gets the `count` originals, so this
/// receives twice as many and drops those.
pub(super) async fn read(server: &RocketMq, topic: &str, count: usize) -> Result<Vec<Sample>> {
    let (client, group) = (JavaClient::new(&server.namesrv()), format!("{topic}-java"));
    server.create_group(&group, false).await?;
    let mut all =
        client.receive(topic, &group, (2 * count).try_into()?, Duration::from_mins(1)).await?;
    all.retain(|message| message.properties.contains_key(REDRIVEN_FROM));

    let samples = all.into_iter().map(|mut message| {
        message.properties.retain(|name, _| !ADDED.contains(&name.as_str()));
        describe(&message.body, message.flag).into_iter().chain(message.properties).collect()
    });
    Ok(samples.collect())
}
