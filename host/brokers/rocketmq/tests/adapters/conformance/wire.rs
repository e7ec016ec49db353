//! Lets the conformance suite use RocketMQ as another program would. It sends requests in
//! RocketMQ's own "remoting" protocol, directly to the broker.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use pumphouse_test_brokers::remoting::{StoredMessage, call, call_ok, code};
use serde_json::{Map, Value, json};

/// Creates a consumer group with a delivery limit, which only other clients apply.
pub(super) async fn create_group(broker: &str, name: &str, fifo: bool, limit: u32) -> Result<()> {
    let group = json!({
        "groupName": name,
        "consumeEnable": true,
        "consumeMessageOrderly": fifo,
        "retryMaxTimes": limit.saturating_sub(1),
    });
    let group = group.to_string();
    call_ok(broker, code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group.as_bytes()).await?;
    Ok(())
}

pub(super) async fn exists(broker: &str, topic: &str) -> Result<bool> {
    let answer = call(broker, code::GET_TOPIC_CONFIG, &[("topic", topic)], &[]).await?;
    ensure!(
        [code::SUCCESS, code::TOPIC_NOT_EXIST].contains(&answer.code),
        "looking up {topic} failed with {}",
        answer.code
    );
    Ok(answer.code == code::SUCCESS)
}

/// Returns the properties of a dead letter, including the metadata that the host has packed into
/// the JSON property `pumphouse`.
pub(super) fn metadata(message: &StoredMessage) -> Result<BTreeMap<String, String>> {
    let mut metadata = message.properties.clone();
    if let Some(packed) = metadata.remove("pumphouse") {
        let packed: Map<String, Value> = serde_json::from_str(&packed)?;
        let text = |(name, value): (String, Value)| Some((name, value.as_str()?.to_owned()));
        metadata.extend(packed.into_iter().filter_map(text));
    }
    Ok(metadata)
}
