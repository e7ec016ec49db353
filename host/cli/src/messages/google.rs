//! Reads the test events of Cloud Run functions for Pub/Sub.
//!
//! A user may pass a plain message body by mistake, and that can have fields such as `data` and
//! `message` too. So a JSON document counts as an event only if it names Pub/Sub as its type, or if
//! all its fields are ones that Google defines.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use pumphouse_admin::JsonMessage;
use serde::Deserialize as _;
use serde_json::Value;

const EVENT_TYPES: [&str; 3] = [
    "google.cloud.pubsub.topic.v1.messagePublished",
    "google.pubsub.topic.publish",
    "providers/cloud.pubsub/eventTypes/topic.publish",
];
const PUSH_FIELDS: [&str; 3] = ["message", "subscription", "deliveryAttempt"];
const MESSAGE_FIELDS: [&str; 9] = [
    "data",
    "attributes",
    "messageId",
    "message_id",
    "publishTime",
    "publish_time",
    "orderingKey",
    "@type",
    "_comment",
];

/// Converts a CloudEvent, the older event of background functions, the body of a push request, or
/// the bare message from one of them. Returns `None` for any other document.
pub(super) fn parse_event(json: &Value) -> Result<Option<JsonMessage>> {
    // The older event may have its id, time and type in `context`.
    let context = json.get("context").unwrap_or(json);
    let event_type = find_text(context, &["/type", "/eventType"]);
    let has_type = event_type.is_some_and(|name| EVENT_TYPES.contains(&name));

    let data = match json.get("data") {
        Some(data) if data.is_object() && (has_type || has_only(json, &["data"])) => data,
        _ => json,
    };
    let message = match data.get("message") {
        Some(message) if has_type || has_only(data, &PUSH_FIELDS) => message,
        _ => data,
    };
    if !has_type && !is_message(message) {
        return Ok(None);
    }

    let id = find_text(message, &["/messageId", "/message_id"])
        .or_else(|| find_text(context, &["/id", "/eventId"]));
    let time = find_text(message, &["/publishTime", "/publish_time"])
        .or_else(|| find_text(context, &["/time", "/timestamp"]));
    let topic = find_text(context, &["/source", "/resource/name", "/resource"]).unwrap_or_default();
    let key = find_text(message, &["/orderingKey"]).filter(|key| !key.is_empty());
    let deliveries = data.get("deliveryAttempt").and_then(|count| u32::deserialize(count).ok());

    Ok(Some(JsonMessage {
        id: id.unwrap_or_default().to_owned(),
        source: topic.rsplit('/').next().unwrap_or_default().to_owned(),
        delivery_count: deliveries.unwrap_or_default().saturating_sub(1),
        headers: read_attributes(message)?,
        ordering_key: key.map(str::to_owned),
        published_at: time.map(Value::from),
        body_base64: read_data(message)?,
        ..JsonMessage::default()
    }))
}

/// Whether the JSON looks like a Pub/Sub message: it has data or attributes, as Pub/Sub requires,
/// and no unknown fields.
fn is_message(json: &Value) -> bool {
    let has_content = json.get("data").is_some_and(Value::is_string)
        || json.get("attributes").is_some_and(Value::is_object);
    has_content && has_only(json, &MESSAGE_FIELDS)
}

fn has_only(json: &Value, names: &[&str]) -> bool {
    json.as_object().is_some_and(|fields| fields.keys().all(|name| names.contains(&name.as_str())))
}

fn find_text<'a>(json: &'a Value, pointers: &[&str]) -> Option<&'a str> {
    pointers.iter().find_map(|pointer| json.pointer(pointer)?.as_str())
}

fn read_attributes(message: &Value) -> Result<Vec<(String, String)>> {
    let Some(attributes) = message.get("attributes") else { return Ok(Vec::new()) };
    let attributes = Option::<BTreeMap<String, String>>::deserialize(attributes)
        .context("the `attributes` of a Pub/Sub message must be strings")?;
    Ok(attributes.into_iter().flatten().collect())
}

fn read_data(message: &Value) -> Result<Option<String>> {
    match message.get("data") {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) if STANDARD.decode(text).is_ok() => Ok(Some(text.clone())),
        Some(_) => bail!("the `data` of a Pub/Sub message must be base64"),
    }
}
