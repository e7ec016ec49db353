//! Turns a message into the record that a Lambda function gets from SNS:
//! <https://docs.aws.amazon.com/lambda/latest/dg/with-sns.html>.
//!
//! SNS delivers to an SQS queue either raw, or inside a JSON envelope. The host unpacks an envelope
//! when it receives the message, and passes its fields on as headers. A field that is unknown gets
//! a made-up value.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;
use pumphouse_contract::lambda::sns_headers;
use pumphouse_contract::ports::Invocation;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::record::{body_text, source_queue};
use crate::capabilities::event_fields::{
    Attribute, event_time, is_redriven, message_attributes, short_source_name,
};

// Event parsers require valid URLs, so the stand-ins use a domain that no server has.
const STAND_IN_CERTIFICATE: &str = "https://pumphouse.invalid/certificate.pem";
// These two are used even if the real values are known. The real ones would identify the SNS
// subscription that fills the queue, and a function must not be able to end that subscription.
const STAND_IN_UNSUBSCRIBE_URL: &str = "https://pumphouse.invalid/unsubscribe";
const STAND_IN_SUBSCRIPTION: &str = "00000000-0000-0000-0000-000000000000";

pub(super) fn record(call: &Invocation, region: &str) -> Result<Value, String> {
    let message = &call.message;
    let body = body_text(message)?;
    let raw_queue = source_queue(call).filter(|queue| !queue.is_enveloped);
    let raw_topic = raw_queue.and_then(|queue| queue.topic.as_deref());

    // If the source is configured for raw delivery but the body is an envelope, the configuration
    // is wrong, so refuse the message. The host may never have checked the SNS subscription, and
    // its setting can change later. But accept an envelope that names another topic than the
    // configured one, because a publisher may forward such envelopes as its own messages.
    if raw_queue.is_some()
        && let Some(arn) = topic_of_envelope(body)
        && raw_topic.is_none_or(|topic| arn == topic || arn.rsplit(':').next() == Some(topic))
    {
        return Err("the body is an SNS envelope; set `source.sqs.envelope = \"enveloped\"`".into());
    }

    // Take SNS's own fields from the headers, unless the delivery is raw. With raw delivery, the
    // publisher sets all headers, and could forge those fields.
    let mut attributes = message_attributes(call);
    let mut take_header = |name: &str| match raw_topic {
        Some(_) => None,
        None => attributes.remove(name).map(|attribute| attribute.value),
    };
    let id = take_header(sns_headers::MESSAGE_ID).unwrap_or_else(|| message.id.clone());
    let time = match take_header(sns_headers::TIMESTAMP).and_then(|text| Timestamp::parse(&text)) {
        Some(time) if !is_redriven(message) => time,
        _ => event_time(message),
    };
    let topic = take_header(sns_headers::TOPIC_ARN).unwrap_or_else(|| topic_arn(call, region));
    let subject = take_header(sns_headers::SUBJECT);

    let attributes: BTreeMap<_, _> =
        attributes.into_iter().map(|(name, it)| (name, to_json(&it))).collect();
    let signature = call.lambda_metadata.as_ref().and_then(|it| it.sns_signature.as_ref());
    Ok(json!({
        "EventSource": "aws:sns",
        "EventVersion": "1.0",
        "EventSubscriptionArn": format!("{topic}:{STAND_IN_SUBSCRIPTION}"),
        "Sns": {
            "Type": "Notification",
            "MessageId": id,
            "TopicArn": topic,
            "Subject": subject,
            "Message": body,
            "Timestamp": time.rfc3339(),
            "SignatureVersion": signature.map_or("1", |it| &it.version),
            "Signature": signature.map_or("", |it| &it.value),
            "SigningCertUrl": signature.map_or(STAND_IN_CERTIFICATE, |it| &it.certificate_url),
            "UnsubscribeUrl": STAND_IN_UNSUBSCRIBE_URL,
            "MessageAttributes": attributes,
        },
    }))
}

/// The ARN of the topic in an SNS envelope. `None` if the body isn't an envelope.
fn topic_of_envelope(body: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Envelope {
        #[serde(rename = "TopicArn")]
        topic: String,
        #[serde(rename = "Type")]
        _type: IgnoredAny,
        #[serde(rename = "Message")]
        _message: IgnoredAny,
    }

    // This cheap check saves parsing nearly all bodies that aren't envelopes.
    if !body.trim_start().starts_with('{') || !body.contains("\"TopicArn\"") {
        return None;
    }
    serde_json::from_str(body).ok().map(|envelope: Envelope| envelope.topic)
}

/// The topic in the configuration, or a stand-in with the source's name.
fn topic_arn(call: &Invocation, region: &str) -> String {
    match source_queue(call).and_then(|queue| queue.topic.as_deref()) {
        Some(arn) if arn.starts_with("arn:") => arn.to_owned(),
        name => {
            let source = short_source_name(call);
            format!("arn:pumphouse:sns:{region}::{}", name.unwrap_or(source))
        }
    }
}

/// Formats a message attribute. Only binary values keep their type, because SNS passes numbers and
/// arrays to Lambda as strings.
fn to_json(attribute: &Attribute) -> Value {
    let data_type = if attribute.is_binary() { "Binary" } else { "String" };
    json!({ "Type": data_type, "Value": attribute.value })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use pumphouse_contract::HeaderValue;

    use super::*;
    use crate::capabilities::event_fields::tests::call_with;

    #[test]
    fn a_record_from_another_broker_has_stand_ins() {
        let call = call_with(&[
            ("count", HeaderValue::Number("7".into())),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"x"))),
            (sns_headers::TIMESTAMP, "no time".into()),
        ]);

        let topic = "arn:pumphouse:sns:eu-west-1::orders";
        let expected = json!({
            "EventSource": "aws:sns",
            "EventVersion": "1.0",
            "EventSubscriptionArn": format!("{topic}:{STAND_IN_SUBSCRIPTION}"),
            "Sns": {
                "Type": "Notification",
                "MessageId": "m-1",
                "TopicArn": topic,
                "Subject": null,
                "Message": "test",
                "Timestamp": "1970-01-01T00:00:01.500Z",
                "SignatureVersion": "1",
                "Signature": "",
                "SigningCertUrl": STAND_IN_CERTIFICATE,
                "UnsubscribeUrl": STAND_IN_UNSUBSCRIBE_URL,
                "MessageAttributes": {
                    "content-type": { "Type": "String", "Value": "text/plain" },
                    "count": { "Type": "String", "Value": "7" },
                    "raw": { "Type": "Binary", "Value": "eA==" },
                },
            },
        });
        assert_eq!(record(&call, "eu-west-1"), Ok(expected));
    }
}
