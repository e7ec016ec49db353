//! Lets the conformance suite use the Pub/Sub emulator as another program would: through its REST
//! interface, and not through the proxy that counts and breaks the hosts' requests.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_conformance::RawMessage;
use pumphouse_contract::{HeaderValue, Outgoing};
use pumphouse_test_brokers::raw;
use serde_json::{Value, json};

use super::PROJECT;

/// Returns the full name of `topics/ID`, `subscriptions/ID` or `snapshots/ID`.
pub(super) fn full_name(resource: &str) -> String {
    format!("projects/{PROJECT}/{resource}")
}

/// Calls the server, and fails if the call doesn't succeed.
pub(super) async fn call(
    endpoint: &str,
    method: &str,
    resource: &str,
    input: Value,
) -> Result<Value> {
    let answer = raw::pubsub(endpoint, method, &full_name(resource), &input).await?;
    ensure!(
        answer.status == 200,
        "{method} of {resource} failed with {}: {}",
        answer.status,
        answer.body
    );
    Ok(answer.body)
}

pub(super) async fn exists(endpoint: &str, queue: &str) -> Result<bool> {
    let topic = full_name(&format!("topics/{queue}"));
    Ok(raw::pubsub(endpoint, "GET", &topic, &Value::Null).await?.status == 200)
}

/// The settings of a new subscription.
#[derive(Debug, Clone, Copy)]
pub(super) struct SubscriptionSettings {
    pub(super) ordered: bool,
    /// The acknowledgement deadline.
    pub(super) lease: Duration,
    /// The topic and the delivery limit of the dead-letter policy.
    pub(super) policy: Option<(&'static str, u32)>,
}

/// Creates a topic, unless it exists.
pub(super) async fn create_topic(endpoint: &str, topic: &str) -> Result<()> {
    let resource = full_name(&format!("topics/{topic}"));
    let answer = raw::pubsub(endpoint, "PUT", &resource, &json!({})).await?;
    let exists = answer.status == 200 || answer.status == 409;
    ensure!(exists, "creating {topic} failed with {}: {}", answer.status, answer.body);
    Ok(())
}

/// Creates a topic and a subscription with the same name.
pub(super) async fn create_subscription(
    endpoint: &str,
    queue: &str,
    settings: SubscriptionSettings,
) -> Result<()> {
    create_topic(endpoint, queue).await?;
    let policy = settings.policy.map(|(topic, limit)| {
        let topic = full_name(&format!("topics/{topic}"));
        json!({ "deadLetterTopic": topic, "maxDeliveryAttempts": limit })
    });
    let mut input = json!({
        "topic": full_name(&format!("topics/{queue}")),
        "ackDeadlineSeconds": settings.lease.as_secs(),
        "enableMessageOrdering": settings.ordered,
    });
    if let Some((input, policy)) = input.as_object_mut().zip(policy) {
        input.insert("deadLetterPolicy".to_owned(), policy);
    }
    call(endpoint, "PUT", &format!("subscriptions/{queue}"), input).await?;
    Ok(())
}

/// Publishes a message. Headers must be text, but the body can be any bytes.
pub(super) async fn send(endpoint: &str, queue: &str, message: Outgoing) -> Result<()> {
    let attributes = attributes(&message)?;
    let mut sent = json!({ "data": STANDARD.encode(&message.body), "attributes": attributes });
    if let Some((sent, key)) = sent.as_object_mut().zip(message.ordering_key) {
        sent.insert("orderingKey".to_owned(), key.into());
    }
    let topic = format!("topics/{queue}:publish");
    call(endpoint, "POST", &topic, json!({ "messages": [sent] })).await?;
    Ok(())
}

/// Converts the headers to Pub/Sub's attributes. Fails for a dead letter, because only the host
/// sends those.
pub(super) fn attributes(message: &Outgoing) -> Result<HashMap<String, String>> {
    ensure!(message.rejection.is_none(), "only the host sends rejected copies");
    message.headers.iter().map(attribute).collect()
}

fn attribute((name, value): (&str, &HeaderValue)) -> Result<(String, String)> {
    let text = match value {
        HeaderValue::Text(text) | HeaderValue::Number(text) => text.as_str(),
        HeaderValue::Binary(_) => anyhow::bail!("the attribute {name} can't be bytes"),
    };
    Ok((name.to_owned(), text.into()))
}

/// Reads the only message of a queue.
pub(super) async fn read(endpoint: &str, queue: &str) -> Result<RawMessage> {
    let subscription = format!("subscriptions/{queue}:pull");
    let input = json!({ "maxMessages": 10, "returnImmediately": true });
    let answer = call(endpoint, "POST", &subscription, input).await?;
    let message = answer.pointer("/receivedMessages/0/message").context("the queue is empty")?;
    let data = message.get("data").and_then(Value::as_str).unwrap_or_default();
    let attributes = message.get("attributes").and_then(Value::as_object);
    let text = |(name, value): (&String, &Value)| Some((name.clone(), value.as_str()?.to_owned()));
    Ok(RawMessage {
        body: String::from_utf8(STANDARD.decode(data)?)?,
        metadata: attributes.into_iter().flatten().filter_map(text).collect(),
    })
}
