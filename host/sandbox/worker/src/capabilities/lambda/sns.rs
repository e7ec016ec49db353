//! The record of SNS: <https://docs.aws.amazon.com/lambda/latest/dg/with-sns.html>.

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

// Parsers require valid URLs. No server has this name.
const STAND_IN_CERTIFICATE: &str = "https://pumphouse.invalid/certificate.pem";
// These two are never real. The subscription is the queue's, and a function must not end it.
const STAND_IN_UNSUBSCRIBE_URL: &str = "https://pumphouse.invalid/unsubscribe";
const STAND_IN_SUBSCRIPTION: &str = "00000000-0000-0000-0000-000000000000";

pub(super) fn record(call: &Invocation, region: &str) -> Result<Value, String> {
    let message = &call.message;
    let body = body_text(message)?;
    let raw_queue = source_queue(call).filter(|queue| !queue.is_enveloped);
    let raw_topic = raw_queue.and_then(|queue| queue.topic.as_deref());

    // The source may never have checked the form of delivery, and that can change while it runs.
    // But a publisher may forward the envelopes of other topics.
    if raw_queue.is_some()
        && let Some(arn) = topic_of_envelope(body)
        && raw_topic.is_none_or(|topic| arn == topic || arn.rsplit(':').next() == Some(topic))
    {
        return Err("the body is an SNS envelope; set `source.sqs.envelope = \"enveloped\"`".into());
    }

    // With raw delivery, the publisher sets all headers, and must not choose SNS's own values.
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

/// `None` if the body isn't an envelope.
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

    // This saves parsing nearly all other bodies.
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

/// SNS passes numbers and arrays to Lambda as strings.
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
