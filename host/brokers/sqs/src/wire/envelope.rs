//! The JSON envelope that SNS puts around a message if raw delivery is disabled.

use std::collections::BTreeMap;

use pumphouse_broker_common::packed::{data_type, parse_value};
use pumphouse_contract::lambda::{SnsSignature, sns_headers};
use pumphouse_contract::{TextError, Timestamp, text_error};
use serde::Deserialize;

use crate::wire::attributes::{Attribute, base_type};

/// The only type of envelope that contains a message.
pub(super) const NOTIFICATION: &str = "Notification";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Notification {
    r#type: String,
    topic_arn: String,
    message_id: Option<String>,
    message: String,
    subject: Option<String>,
    timestamp: Option<String>,
    signature_version: Option<String>,
    signature: Option<String>,
    #[serde(rename = "SigningCertURL")]
    signing_cert_url: Option<String>,
    #[serde(default)]
    message_attributes: BTreeMap<String, SnsAttribute>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SnsAttribute {
    r#type: String,
    value: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SnsMessage {
    pub(crate) body: String,
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) published_at: Option<Timestamp>,
    pub(crate) signature: Option<SnsSignature>,
}

/// Extracts the message from an envelope.
pub(crate) fn parse(body: &[u8]) -> Result<SnsMessage, TextError> {
    let envelope: Notification = serde_json::from_slice(body).map_err(|error| {
        // The error ends up in logs, and the parser's would quote a value of the wrong type.
        match error.to_string() {
            text if text.starts_with("invalid type") => text_error!(
                "the body is not an SNS envelope: invalid type at line {} column {}",
                error.line(),
                error.column()
            ),
            text => text_error!("the body is not an SNS envelope: {text}"),
        }
    })?;
    if envelope.r#type != NOTIFICATION {
        return Err(text_error!(
            "the SNS envelope has type {:?}, expected Notification",
            envelope.r#type
        ));
    }
    let mut attributes = Vec::new();
    for (name, attribute) in envelope.message_attributes {
        attributes.push(parse_attribute(name, attribute)?);
    }
    let published_at = envelope.timestamp.as_deref().and_then(Timestamp::parse);

    for (name, value) in [
        (sns_headers::MESSAGE_ID, envelope.message_id),
        (sns_headers::TIMESTAMP, envelope.timestamp),
        (sns_headers::TOPIC_ARN, Some(envelope.topic_arn)),
        (sns_headers::SUBJECT, envelope.subject),
    ] {
        // Remove a sender's attribute with this name, so that it isn't mistaken for SNS's own
        // value.
        attributes.retain(|other| other.name != name);
        attributes.extend(value.map(|text| Attribute::new(name, text.into())));
    }

    let signature =
        match (envelope.signature_version, envelope.signature, envelope.signing_cert_url) {
            (Some(version), Some(value), Some(certificate_url)) => {
                Some(SnsSignature { version, value, certificate_url })
            }
            _ => None,
        };
    Ok(SnsMessage { body: envelope.message, attributes, published_at, signature })
}

fn parse_attribute(name: String, attribute: SnsAttribute) -> Result<Attribute, TextError> {
    let SnsAttribute { r#type, value } = attribute;
    let value = parse_value(base_type(&r#type), &value)
        .ok_or_else(|| text_error!("attribute {name:?} in the SNS envelope is not valid base64"))?;
    let data_type = if base_type(&r#type) == data_type(&value) { r#type } else { "String".into() };
    Ok(Attribute { name, data_type, value })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use pumphouse_contract::HeaderValue;

    use super::*;

    #[test]
    fn an_envelope_is_opened() {
        let text = r#"{"Type": "Notification", "MessageId": "m", "TopicArn": "arn:aws:sns:r:1:t",
            "Subject": "s", "Message": "hello", "Timestamp": "1970-01-01T00:00:01.500Z",
            "SignatureVersion": "1", "MessageAttributes": {
                "b": {"Type": "Binary", "Value": "AP8="},
                "l": {"Type": "String.Array", "Value": "[1]"},
                "n": {"Type": "Number", "Value": "5"},
                "snsMessageId": {"Type": "String", "Value": "forged"}}}"#;
        let message = parse(text.as_bytes()).expect("an envelope");
        assert_eq!(
            (message.body.as_str(), message.published_at),
            ("hello", Some(Timestamp(1_500)))
        );
        let expected = [
            ("b", "Binary", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
            ("l", "String.Array", HeaderValue::from("[1]")),
            ("n", "Number", HeaderValue::Number("5".into())),
            ("snsMessageId", "String", HeaderValue::from("m")),
            ("snsTimestamp", "String", HeaderValue::from("1970-01-01T00:00:01.500Z")),
            ("snsTopicArn", "String", HeaderValue::from("arn:aws:sns:r:1:t")),
            ("snsSubject", "String", HeaderValue::from("s")),
        ];
        let expected = expected.map(|(name, data_type, value)| Attribute {
            name: name.into(),
            data_type: data_type.into(),
            value,
        });
        assert_eq!(message.attributes, expected);
    }

    #[test]
    fn invalid_envelopes_are_errors() {
        for (text, expected) in [
            ("plain", "not an SNS envelope"),
            (r#""Passw0rd""#, "envelope: invalid type at line 1 column 10"),
            (r#"{"Message": "m"}"#, "Type"),
            (r#"{"Type": "Notification", "Message": "m"}"#, "TopicArn"),
            (r#"{"Type": "UnsubscribeConfirmation", "TopicArn": "t", "Message": "m"}"#, "Unsub"),
            (
                r#"{"Type": "Notification", "TopicArn": "t", "Message": "m",
                    "MessageAttributes": {"b": {"Type": "Binary", "Value": "%"}}}"#,
                "\"b\"",
            ),
        ] {
            let error = parse(text.as_bytes()).expect_err(text).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
