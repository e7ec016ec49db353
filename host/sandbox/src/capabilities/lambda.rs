//! The event and the context of AWS Lambda, for functions that were written for its SQS trigger.
//!
//! The format is that of <https://docs.aws.amazon.com/lambda/latest/dg/with-sqs.html>.

use std::collections::BTreeMap;
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use md5::{Digest as _, Md5};
use pumphouse_contract::lambda::{RECEIPT_HANDLE_PREFIX, TYPES_HEADER};
use pumphouse_contract::trace::AWS_TRACE_HEADER;
use pumphouse_contract::{Count, HeaderValue, Headers, Message};
use serde_json::{Value, json};
use wasmtime::component::HasSelf;

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::bindings::pumphouse::handler::lambda;
use crate::guest::{Guest, Services, environment};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:handler/lambda"],
    versions: Versions::Release(WIT_VERSION),
    grant: None,
    link: |linker| lambda::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

impl lambda::Host for Guest {
    fn sqs_event(&mut self) -> wasmtime::Result<Result<String, String>> {
        let Services { spec, role, .. } = self.services();
        let region = environment::region(spec, role.as_deref()).unwrap_or_default();
        let call = &self.invocation;
        let record =
            record(&call.message, &call.source, call.count, call.queue_arn.as_deref(), region);
        Ok(record.map(|record| format!(r#"{{"Records":[{record}]}}"#)))
    }

    fn get_context(&mut self) -> wasmtime::Result<lambda::Context> {
        let services = self.services();
        let name = &services.spec.name;
        let remaining = self.deadline.saturating_duration_since(Instant::now());

        Ok(lambda::Context {
            function_name: name.split_once('/').map_or(&**name, |(_, name)| name).to_owned(),
            function_version: services.digest.to_string(),
            memory_limit: (services.spec.limits.memory >> 20).try_into()?,
            remaining_milliseconds: remaining.as_millis().try_into()?,
        })
    }
}

fn record(
    message: &Message,
    source: &str,
    count: Count,
    queue_arn: Option<&str>,
    region: &str,
) -> Result<Value, String> {
    let body = str::from_utf8(&message.body)
        .map_err(|_| "the body isn't UTF-8, and an event of Lambda can only hold text")?;

    let mut attributes = BTreeMap::new();
    attributes.insert("ApproximateReceiveCount", count.deliveries().to_string());
    if let Some(time) = message.published_at {
        attributes.insert("SentTimestamp", time.0.to_string());
    }
    if let Some(trace) = message.headers.text(AWS_TRACE_HEADER) {
        attributes.insert(AWS_TRACE_HEADER, trace.to_owned());
    }
    if let Some(key) = &message.ordering_key {
        attributes.insert("MessageGroupId", key.clone());
    }

    let (arn, region) = match queue_arn {
        Some(arn) => (arn.to_owned(), arn.split(':').nth(3).unwrap_or(region)),
        // The source may be on any broker. Functions usually read only the name at the end.
        None => (format!("arn:pumphouse:sqs:{region}::{source}"), region),
    };

    Ok(json!({
        "messageId": message.id,
        "receiptHandle": format!("{RECEIPT_HANDLE_PREFIX}{}-{}", message.id, count.0),
        "body": body,
        "attributes": attributes,
        "messageAttributes": message_attributes(&message.headers),
        "md5OfBody": hex::encode(Md5::digest(body)),
        "eventSource": "aws:sqs",
        "eventSourceARN": arn,
        "awsRegion": region,
    }))
}

fn message_attributes(headers: &Headers) -> BTreeMap<&str, Value> {
    let custom_types: Option<BTreeMap<String, String>> =
        headers.text(TYPES_HEADER).and_then(|text| serde_json::from_str(text).ok());
    let custom_type = |name| Some(custom_types.as_ref()?.get(name)?.as_str());

    headers
        .iter()
        .filter(|(name, _)| custom_types.is_none() || *name != TYPES_HEADER)
        .filter(|(name, _)| *name != AWS_TRACE_HEADER)
        .map(|(name, value)| (name, message_attribute(value, custom_type(name))))
        .collect()
}

fn message_attribute(value: &HeaderValue, custom_type: Option<&str>) -> Value {
    let (data_type, key, text) = match value {
        HeaderValue::Text(text) => ("String", "stringValue", text.to_string()),
        HeaderValue::Number(digits) => ("Number", "stringValue", digits.to_string()),
        HeaderValue::Binary(bytes) => ("Binary", "binaryValue", BASE64.encode(bytes)),
    };

    // A sender can set the header too, so a custom type must fit the value.
    let fits = |custom_type: &&str| custom_type.split('.').next() == Some(data_type);
    let data_type = custom_type.filter(fits).unwrap_or(data_type);
    json!({ "dataType": data_type, key: text, "stringListValues": [], "binaryListValues": [] })
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use pumphouse_contract::Timestamp;

    #[test]
    fn attributes_have_their_custom_types() {
        let headers = [
            ("count", HeaderValue::Number("7".into())),
            ("text", "seven".into()),
            (TYPES_HEADER, r#"{"count":"Number.int","text":"Binary.png"}"#.into()),
        ];
        let headers = headers.into_iter().collect();

        let attributes = message_attributes(&headers);
        let types: Vec<_> = attributes.values().map(|value| &value["dataType"]).collect();
        assert_eq!(types, ["Number.int", "String"]);
    }

    #[test]
    fn a_record_has_the_fields_of_lambda() {
        let headers = [
            ("count", HeaderValue::Number("7".into())),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"x"))),
            (AWS_TRACE_HEADER, "Root=1".into()),
        ];
        let message = Message {
            id: "m-1".into(),
            headers: headers.into_iter().collect(),
            ordering_key: Some("customer".into()),
            published_at: Some(Timestamp(1_500)),
            body: "test".into(),
            ..Message::default()
        };

        let expected = json!({
            "messageId": "m-1",
            "receiptHandle": "pumphouse-receipt-m-1-2",
            "body": "test",
            "attributes": {
                "ApproximateReceiveCount": "3",
                "SentTimestamp": "1500",
                "AWSTraceHeader": "Root=1",
                "MessageGroupId": "customer",
            },
            "messageAttributes": {
                "count": {
                    "dataType": "Number",
                    "stringValue": "7",
                    "stringListValues": [],
                    "binaryListValues": [],
                },
                "raw": {
                    "dataType": "Binary",
                    "binaryValue": "eA==",
                    "stringListValues": [],
                    "binaryListValues": [],
                },
            },
            "md5OfBody": "098f6bcd4621d373cade4e832627b4f6",
            "eventSource": "aws:sqs",
            "eventSourceARN": "arn:pumphouse:sqs:eu-west-1::orders",
            "awsRegion": "eu-west-1",
        });
        assert_eq!(record(&message, "orders", Count(2), None, "eu-west-1"), Ok(expected));
    }

    #[test]
    fn a_binary_body_has_no_record() {
        let message = Message { body: Bytes::from_static(b"\xff"), ..Message::default() };
        assert!(
            record(&message, "orders", Count(0), None, "").unwrap_err().contains("isn't UTF-8")
        );
    }
}
