//! Turns a message into the event that a Cloud Run function gets from Pub/Sub. On other brokers,
//! made-up names stand in for the project, topic and subscription. See docs/adr/0104.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::Message;
use pumphouse_contract::copy::names;
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::host_headers::{redrive_header, redrive_header_name};
use pumphouse_contract::ports::Invocation;
use pumphouse_contract::trace::{TRACEPARENT, TRACESTATE};
use serde_json::{Value, json};
use wasmtime::component::Linker;
use wasmtime::error::Context as _;

use super::event_fields::{event_time, is_redriven, message_attributes, short_source_name};
use super::{Capability, Versions};
use crate::guest::{EventFormat, Guest};

const STAND_IN_PROJECT: &str = "pumphouse";

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:google/events"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link,
};

fn link(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    linker.instance("pumphouse:google/events@1.0.0")?.func_wrap(
        "cloud-event",
        |mut store, (): ()| {
            let guest = store.data_mut().count_host_call();
            guest.request_event(EventFormat::Google)?;
            let message =
                guest.batch.only().context("an event of Cloud Run has only one message")?;
            Ok((cloud_event(message).to_string(),))
        },
    )
}

fn cloud_event(call: &Invocation) -> Value {
    let message = &call.message;
    let (id, time) = (original_id(message), event_time(message).rfc3339());
    let (topic, subscription) = topic_and_subscription(call);
    let attributes = sender_attributes(call);

    // Google sends the id and the time under two names each, and omits empty fields.
    let mut fields = BTreeMap::from([
        ("messageId", json!(id)),
        ("message_id", json!(id)),
        ("publishTime", json!(time)),
        ("publish_time", json!(time)),
    ]);
    if !message.body.is_empty() {
        fields.insert("data", BASE64.encode(&message.body).into());
    }
    if !attributes.is_empty() {
        fields.insert("attributes", json!(attributes));
    }
    if let Some(key) = &message.ordering_key {
        fields.insert("orderingKey", json!(key));
    }

    json!({
        "specversion": "1.0",
        "type": "google.cloud.pubsub.topic.v1.messagePublished",
        "source": format!("//pubsub.googleapis.com/{topic}"),
        "id": id,
        "time": time,
        "datacontenttype": "application/json",
        "data": {
            "message": fields,
            "subscription": subscription,
            "deliveryAttempt": call.count.deliveries(),
        },
    })
}

/// The message's id. For a dead letter that was handed back to its handler (redriven), it is the id
/// of the original message, because functions use the id to recognize work that they have done
/// already.
fn original_id(message: &Message) -> &str {
    match redrive_header(&message.headers, names::FIRST_MESSAGE_ID) {
        Some(id) if is_redriven(message) => id,
        _ => &message.id,
    }
}

/// The message's attributes, without the headers that Pumphouse has added.
fn sender_attributes(call: &Invocation) -> BTreeMap<&str, String> {
    let mut attributes: BTreeMap<&str, String> =
        message_attributes(call).into_iter().map(|(name, it)| (name, it.value)).collect();

    if is_redriven(&call.message) {
        for name in [names::REDRIVEN_FROM, names::FIRST_MESSAGE_ID, names::FIRST_PUBLISHED_AT] {
            attributes.remove(redrive_header_name(&call.message.headers, name));
        }
    }

    // Our Pub/Sub source copies the trace context of Google's clients to the W3C header names. The
    // sender didn't set those copies, so leave them out.
    for (original, copy) in
        [("googclient_traceparent", TRACEPARENT), ("googclient_tracestate", TRACESTATE)]
    {
        if attributes.get(original) == attributes.get(copy) {
            attributes.remove(copy);
        }
    }
    attributes
}

/// Returns the full names of the topic and the subscription. A made-up name has the same form,
/// because functions split these names at their slashes.
fn topic_and_subscription(call: &Invocation) -> (String, String) {
    match call.event_source.as_deref() {
        Some(EventSource::Pubsub { subscription, topic: Some(topic) }) => {
            (topic.clone(), subscription.clone())
        }
        Some(EventSource::Pubsub { subscription, topic: None }) => {
            (subscription.replacen("/subscriptions/", "/topics/", 1), subscription.clone())
        }
        Some(EventSource::Sqs(_)) | None => {
            // A test message from a file may have no source.
            let name =
                if call.source.is_empty() { &*call.subscription } else { short_source_name(call) };
            (
                format!("projects/{STAND_IN_PROJECT}/topics/{name}"),
                format!("projects/{STAND_IN_PROJECT}/subscriptions/{name}"),
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use pumphouse_contract::{HeaderValue, Timestamp};

    use super::*;
    use crate::capabilities::event_fields::tests::{call_with, is_recent};

    const SUBSCRIPTION: &str = "projects/shop/subscriptions/work";

    fn on_pubsub(topic: Option<&str>) -> Invocation {
        let topic = topic.map(str::to_owned);
        let source = EventSource::Pubsub { subscription: SUBSCRIPTION.to_owned(), topic };
        Invocation { event_source: Some(source.into()), ..call_with(&[("Type", "order".into())]) }
    }

    #[test]
    fn an_event_has_every_field_of_googles_schema() {
        let time = "1970-01-01T00:00:01.500Z";
        let expected = json!({
            "specversion": "1.0",
            "type": "google.cloud.pubsub.topic.v1.messagePublished",
            "source": "//pubsub.googleapis.com/projects/other/topics/events",
            "id": "m-1",
            "time": time,
            "datacontenttype": "application/json",
            "data": {
                "message": {
                    "data": "dGVzdA==",
                    "attributes": { "Type": "order", "content-type": "text/plain" },
                    "messageId": "m-1",
                    "message_id": "m-1",
                    "publishTime": time,
                    "publish_time": time,
                    "orderingKey": "customer",
                },
                "subscription": SUBSCRIPTION,
                "deliveryAttempt": 3,
            },
        });
        assert_eq!(cloud_event(&on_pubsub(Some("projects/other/topics/events"))), expected);
    }

    #[test]
    fn empty_fields_are_omitted() {
        let event = cloud_event(&Invocation { message: Arc::default(), ..call_with(&[]) });
        let fields = event["data"]["message"].as_object().unwrap();
        for name in ["data", "attributes", "orderingKey"] {
            assert!(!fields.contains_key(name), "{name}");
        }
    }

    #[test]
    fn bytes_and_numbers_become_strings() {
        let mut call = call_with(&[
            ("count", HeaderValue::Number("7".into())),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"x"))),
        ]);
        Arc::make_mut(&mut call.message).body = Bytes::from_static(b"\xff\0");

        let event = cloud_event(&call);
        let message = &event["data"]["message"];
        assert_eq!(message["data"], "/wA=");
        assert_eq!(message["attributes"]["count"], "7");
        assert_eq!(message["attributes"]["raw"], "eA==");
    }

    #[test]
    fn unknown_names_get_stand_ins() {
        assert_eq!(topic_and_subscription(&on_pubsub(None)).0, "projects/shop/topics/work");

        for (source, name) in [("a", "a"), ("https://sqs.example.com/1/b", "b"), ("", "orders")] {
            let call = Invocation { source: source.into(), ..call_with(&[]) };
            let (topic, subscription) = topic_and_subscription(&call);
            assert_eq!(topic, format!("projects/pumphouse/topics/{name}"));
            assert_eq!(subscription, format!("projects/pumphouse/subscriptions/{name}"));
        }
    }

    #[test]
    fn a_redriven_message_has_the_event_of_its_original_with_the_time_of_the_redrive() {
        let mut call = call_with(&[
            (names::REDRIVEN_FROM, "m-2".into()),
            (names::FIRST_MESSAGE_ID, "m-1".into()),
            (names::FIRST_PUBLISHED_AT, "1970-01-01T00:00:01.500Z".into()),
        ]);
        Arc::make_mut(&mut call.message).id = "m-3".into();

        let event = cloud_event(&call);
        let time = Timestamp::parse(event["time"].as_str().unwrap()).unwrap();
        assert!(is_recent(time), "{event:#}");

        let mut original = call_with(&[]);
        Arc::make_mut(&mut original.message).published_at = Some(time);
        assert_eq!(event, cloud_event(&original));
    }

    #[test]
    fn a_dead_letter_keeps_its_id_and_its_metadata() {
        let call = call_with(&[
            (names::REJECTION_REASON, "None".into()),
            (names::REDRIVEN_FROM, "m-0".into()),
            (names::FIRST_MESSAGE_ID, "m-0".into()),
        ]);
        assert_eq!(cloud_event(&call)["id"], "m-1");
        assert!(sender_attributes(&call).contains_key(names::REDRIVEN_FROM));
    }

    #[test]
    fn only_our_copy_of_a_trace_context_is_removed() {
        for (value, is_kept) in [("00-a-b-01", false), ("00-c-d-01", true)] {
            let call = call_with(&[
                ("googclient_traceparent", "00-a-b-01".into()),
                (TRACEPARENT, value.into()),
            ]);
            let attributes = sender_attributes(&call);
            assert_eq!(attributes.contains_key(TRACEPARENT), is_kept);
            assert!(attributes.contains_key("googclient_traceparent"));
        }
    }
}
