//! Reads messages from files, and encodes them for the admin API.

mod google;

use std::io::BufRead;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_admin::{JsonMessage, MessageList};
use pumphouse_config::format_size;
use pumphouse_contract::copy::{count_in_copy, is_dead_letter, names, original_headers};
use pumphouse_contract::lambda::{LambdaMetadata, LambdaTrigger};
use pumphouse_contract::{Count, Message, Timestamp, text};
use pumphouse_embedded::{Limits, message_size};
use serde_json::value::RawValue;
use serde_json::{Deserializer, Value, from_str};

use crate::input::{MAX_MESSAGE_BYTES, name_of, open};

/// Leaves room for base64 and for escaped characters.
const MAX_DOCUMENT_BYTES: u64 = 4 * MAX_MESSAGE_BYTES;

/// A message from a file.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct SavedMessage {
    pub(crate) message: Message,
    pub(crate) source: String,
    pub(crate) count: Count,
    pub(crate) lambda_metadata: Option<Arc<LambdaMetadata>>,
    /// `Sns` if the message is from a test event for SNS.
    pub(crate) trigger: LambdaTrigger,
}

impl SavedMessage {
    pub(crate) fn from_json(json: JsonMessage) -> Result<Self> {
        let source = json.source.clone();
        let count = Count(json.delivery_count);
        Ok(Self { message: json.into_message()?, source, count, ..Self::default() })
    }

    #[cfg(feature = "sqs")]
    fn from_aws(json: &Value) -> Result<Self> {
        if let Some(Value::Object(sns)) = json.get("Sns") {
            let message =
                pumphouse_sqs::decode_sns_record(sns.clone()).map_err(anyhow::Error::msg)?;
            return Ok(Self { message, trigger: LambdaTrigger::Sns, ..Self::default() });
        }

        let message: pumphouse_sqs::AwsCliMessage = serde::Deserialize::deserialize(json)?;
        let delivery = message.decode().map_err(anyhow::Error::msg)?;
        let message = Message::clone(&delivery.message);
        let count = delivery.broker_count.count();
        Ok(Self { message, count, lambda_metadata: delivery.lambda_metadata, ..Self::default() })
    }

    #[cfg(not(feature = "sqs"))]
    fn from_aws(_: &Value) -> Result<Self> {
        bail!("it comes from AWS, and this program was built without the feature `sqs`")
    }

    /// The `tenant/name` of the handler that rejected this dead letter, from its header
    /// `rejectedBy`.
    pub(crate) fn rejecting_handler(&self) -> Option<&str> {
        let (_subscription, rest) =
            self.message.headers.text(names::REJECTED_BY)?.split_once('/')?;
        rest.split('@').next()
    }

    /// Turns a dead letter into its original, as the handler saw it in the last delivery.
    pub(crate) fn into_original(mut self) -> Self {
        let Message { id, headers, published_at, .. } = &mut self.message;
        if is_dead_letter(headers) {
            *id = headers.text(names::ORIGINAL_MESSAGE_ID).unwrap_or(id).to_owned();
            let original_time = headers.text(names::ORIGINAL_TIMESTAMP).and_then(Timestamp::parse);
            *published_at = original_time.or(*published_at);
            self.source = headers.text(names::ORIGINAL_TOPIC).unwrap_or(&self.source).to_owned();
            self.count = Count(count_in_copy(headers).0.saturating_sub(1));
            self.lambda_metadata = None; // it describes the dead letter
            *headers = original_headers(headers);
        }

        self
    }
}

/// Reads all messages of [`read_each`].
pub(crate) fn read(path: &Path) -> Result<Vec<SavedMessage>> {
    let (mut bytes, limit) = (0, format_size(MAX_DOCUMENT_BYTES));
    let count = |saved: Result<SavedMessage>| {
        bytes += saved.as_ref().map_or(0, |it| it.message.footprint()) as u64;
        ensure!(bytes <= MAX_DOCUMENT_BYTES, "{} has more than {limit} of messages", name_of(path));
        saved
    };
    read_each(path)?.map(count).collect()
}

/// Reads at least one message from a file, or from standard input for `-`. The input is a sequence of
/// JSON documents.
pub(crate) fn read_each(path: &Path) -> Result<impl Iterator<Item = Result<SavedMessage>> + use<>> {
    let name = name_of(path).into_owned();
    let hint = format!(
        r#"{name} isn't a message such as {{"body": "text"}} (for a body alone, use --body)"#
    );
    let messages = parse_each(text::decode(open(path)?));
    let mut messages = messages.map(move |it| it.with_context(|| hint.clone())).peekable();
    ensure!(messages.peek().is_some(), "{name} has no messages");
    Ok(messages)
}

fn parse_each(mut input: impl BufRead) -> impl Iterator<Item = Result<SavedMessage>> {
    let documents = std::iter::from_fn(move || parse_next(&mut input).transpose());
    documents.flat_map(|messages| messages.unwrap_or_else(|error| vec![Err(error)]))
}

/// Parses the next JSON document. It is a message or a list of messages, in our format or that of
/// SQS, Lambda or Cloud Run functions.
fn parse_next(input: impl BufRead) -> Result<Option<Vec<Result<SavedMessage>>>> {
    let mut input = input.take(MAX_DOCUMENT_BYTES);
    let next = Deserializer::from_reader(&mut input).into_iter::<Box<RawValue>>().next();
    let limit = format_size(MAX_DOCUMENT_BYTES);
    ensure!(input.limit() > 0, "a JSON document is too large; the limit is {limit}");
    let Some(document) = next.transpose()? else { return Ok(None) };

    // Our format is parsed again from the text, because a `Value` forgets the order of headers.
    let text = document.get();
    let json: Value = from_str(text)?;
    ensure!(json.is_object(), "expected a JSON object");

    Ok(Some(if let Some(Value::Array(list)) = json.get("Messages").or(json.get("Records")) {
        list.iter().map(SavedMessage::from_aws).collect()
    } else if json.get("Body").is_some() {
        vec![SavedMessage::from_aws(&json)]
    } else if json.get("messages").is_some() {
        let list: MessageList = from_str(text)?;
        list.messages.into_iter().map(SavedMessage::from_json).collect()
    } else if let Some(message) = google::parse_event(&json)? {
        vec![SavedMessage::from_json(message)]
    } else {
        vec![SavedMessage::from_json(from_str(text)?)]
    }))
}

/// Encodes a message for the admin API. Checks the size first. If a request is too large, the host
/// closes the connection while it is being sent, and the user wouldn't learn why.
pub(crate) fn to_request(message: &Message) -> Result<JsonMessage> {
    let size = message_size(message);
    let max = Limits::DURABLE.message_bytes;
    if size > max {
        bail!(
            "the message has {size} bytes; the limit is {} ({max} bytes)",
            format_size(max as u64)
        );
    }

    // Always use base64. As a JSON string, a body of control characters would be six times as
    // large.
    let body_base64 = Some(STANDARD.encode(&message.body));
    Ok(JsonMessage { body: None, body_base64, ..JsonMessage::new(message, "") })
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::Timestamp;
    use serde_json::json;

    use super::*;

    fn parse(input: &[u8]) -> Result<Vec<SavedMessage>> {
        parse_each(input).collect()
    }

    fn order(headers: &[(&str, &str)]) -> SavedMessage {
        let message = Message {
            id: "m-1".into(),
            headers: headers.iter().copied().collect(),
            content_type: None,
            ordering_key: Some("k".into()),
            published_at: Some(Timestamp(1_796_007_014_123)),
            body: vec![0xff, 0].into(),
        };
        SavedMessage {
            message,
            source: "orders".into(),
            count: Count(2),
            ..SavedMessage::default()
        }
    }

    #[test]
    fn printed_messages_are_read_back_unchanged() {
        for headers in [[("z", "1"), ("a", "2")], [("a", "1"), ("a", "2")]] {
            let json = JsonMessage::new(&order(&headers).message, "orders");
            let one = serde_json::to_string(&JsonMessage { delivery_count: 2, ..json }).unwrap();
            for two in [format!("{one}\n{one}\n"), format!(r#"{{"messages": [{one}, {one}]}}"#)] {
                assert_eq!(parse(two.as_bytes()).unwrap(), [order(&headers), order(&headers)]);
            }
        }
    }

    #[test]
    #[cfg(feature = "sqs")]
    fn a_test_event_of_lambda_has_one_message_for_each_record() {
        let event = br#"{"Records": [
            {"messageId": "m-1", "body": "first", "attributes": {"ApproximateReceiveCount": "3"},
             "messageAttributes": {"type": {"dataType": "String", "stringValue": "order"}}},
            {"body": "second"}
        ]}"#;

        let [first, second] = <[_; 2]>::try_from(parse(&event[..]).unwrap()).unwrap();
        assert_eq!((&*first.message.id, first.count), ("m-1", Count(2)));
        assert_eq!(first.message.headers.text("type"), Some("order"));
        assert_eq!(&second.message.body[..], b"second");
    }

    #[test]
    #[cfg(feature = "sqs")]
    fn a_test_event_for_sns_may_have_placeholders_and_lack_fields() {
        let event = br#"{"Records": [
            {"Sns": {"MessageId": "m-1", "Message": "first", "Subject": "s", "TopicArn": "t",
                     "MessageAttributes": {"raw": {"Type": "Binary", "Value": "no base64"}}}},
            {"Sns": {"Message": "second", "MessageAttributes": null}}
        ]}"#;

        let [first, second] = <[_; 2]>::try_from(parse(&event[..]).unwrap()).unwrap();
        assert_eq!((&*first.message.id, first.trigger), ("m-1", LambdaTrigger::Sns));
        assert_eq!(first.message.headers.text("snsSubject"), Some("s"));
        assert_eq!(first.message.headers.get("raw").unwrap().as_bytes(), b"no base64");
        assert_eq!(&second.message.body[..], b"second");
    }

    #[test]
    #[cfg(feature = "sqs")]
    fn a_dead_letter_from_the_aws_command_line_becomes_its_original() {
        let metadata = json!({
            "rejectionReason": "None", "deliveryCount": "3", "originalMessageId": "m-1", "originalTopic": "orders",
        });
        let copy = json!({
            "MessageId": "copy", "ReceiptHandle": "r", "MD5OfBody": "0", "Body": "/wA=",
            "Attributes": { "ApproximateReceiveCount": "9", "SentTimestamp": "1796007014123", "MessageGroupId": "k" },
            "MessageAttributes": {
                "type": { "DataType": "String", "StringValue": "order" },
                "pumphouse-encoding": { "DataType": "String", "StringValue": "base64" },
                "pumphouse": { "DataType": "String", "StringValue": metadata.to_string() },
            },
        });
        for json in [json!({ "Messages": [copy] }), copy] {
            let saved = parse(json.to_string().as_bytes()).unwrap().remove(0);
            assert_eq!(saved.count, Count(8));
            assert_eq!(saved.into_original(), order(&[("type", "order")]));
        }
    }

    #[test]
    fn a_test_event_of_google_becomes_its_message() {
        let expected = order(&[("type", "order")]);
        let time = expected.message.published_at.unwrap().rfc3339();
        let topic = "projects/shop/topics/orders";
        let short =
            json!({ "data": "/wA=", "attributes": { "type": "order" }, "orderingKey": "k" });
        let mut full = short.clone();
        full["messageId"] = json!("m-1");
        full["message_id"] = json!("m-1");
        full["publishTime"] = json!(time);

        let push = json!({ "message": full, "subscription": "s", "deliveryAttempt": 3 });
        let cloud_event = json!({
            "type": "google.cloud.pubsub.topic.v1.messagePublished",
            "source": format!("//pubsub.googleapis.com/{topic}"),
            "id": "m-1", "time": time, "data": { "message": short },
        });
        let context = json!({
            "eventType": "google.pubsub.topic.publish",
            "eventId": "m-1", "timestamp": time, "resource": { "name": topic },
        });
        let oldest = json!({
            "eventType": "providers/cloud.pubsub/eventTypes/topic.publish",
            "eventId": "m-1", "timestamp": time, "resource": topic, "data": short,
        });

        for (event, source, count) in [
            (cloud_event, "orders", 0),
            (json!({ "context": context, "data": short }), "orders", 0),
            (oldest, "orders", 0),
            (json!({ "data": push }), "", 2),
            (push, "", 2),
            (full, "", 0),
        ] {
            let saved = parse(event.to_string().as_bytes()).unwrap().remove(0);
            assert_eq!(saved.message, expected.message, "{event}");
            assert_eq!((saved.source.as_str(), saved.count), (source, Count(count)), "{event}");
        }
    }

    #[test]
    fn an_ordinary_body_is_not_mistaken_for_a_test_event_of_google() {
        for body in [
            r#"{"message": "test"}"#,
            r#"{"message": {"text": "test"}}"#,
            r#"{"message": {"data": "test"}, "user": 1}"#,
            r#"{"data": {"order": 1}}"#,
            r#"{"data": "test", "order": 1}"#,
            r#"{"type": "order.placed", "data": {"data": "test"}}"#,
        ] {
            let error = parse(body.as_bytes()).unwrap_err().to_string();
            assert!(error.contains("unknown field"), "{body}: {error}");
        }
    }

    #[test]
    fn an_error_says_what_is_wrong_with_a_message() {
        for (text, part) in [
            ("[]", "object"),
            (r#"{"headers": 1}"#, "headers such as"),
            (r#"{"published_at": "today"}"#, "published_at"),
            (r#"{"body": "", "body_base64": ""}"#, "both"),
            (r#"{"message": {"data": "plain text"}}"#, "must be base64"),
            (r#"{"message": {"attributes": {"count": 1}}}"#, "must be strings"),
        ] {
            let error = parse(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
    }
}
