//! Turns a message into the record that a Lambda function gets from SQS:
//! <https://docs.aws.amazon.com/lambda/latest/dg/with-sqs.html>.
//!
//! The message may come from any broker. A field that the broker doesn't report gets a made-up
//! value, a stand-in.

use std::collections::BTreeMap;

use md5::{Digest as _, Md5};
use pumphouse_contract::lambda::receipt_handle;
use pumphouse_contract::ports::Invocation;
use pumphouse_contract::trace::AWS_TRACE_HEADER;
use serde_json::{Value, json};

use super::record::{body_text, source_queue};
use crate::capabilities::event_fields::{Attribute, event_time, message_attributes};

const STAND_IN_SENDER: &str = "pumphouse";

/// Returns the record of a message. `position` is the message's position in its batch.
pub(super) fn record(call: &Invocation, position: usize, region: &str) -> Result<Value, String> {
    let Invocation { message, source, count, .. } = call;
    let body = body_text(message)?;
    let attributes: BTreeMap<_, _> =
        message_attributes(call).into_iter().map(|(name, it)| (name, to_json(&it))).collect();

    let (arn, region) = match source_queue(call).and_then(|queue| queue.arn.as_ref()) {
        Some(arn) => (arn.clone(), arn.split(':').nth(3).unwrap_or(region)),
        // The queue's ARN is unknown, so make one up. Functions usually read only the name at its
        // end.
        None => (format!("arn:pumphouse:sqs:{region}::{source}"), region),
    };

    let mut record = json!({
        "messageId": message.id,
        "receiptHandle": receipt_handle(&message.id, *count, position),
        "body": body,
        "attributes": system_attributes(call),
        "messageAttributes": attributes,
        "md5OfBody": hex::encode(Md5::digest(body)),
        "eventSource": "aws:sqs",
        "eventSourceARN": arn,
        "awsRegion": region,
    });
    if let Some(md5) = call.lambda_metadata.as_ref().and_then(|it| it.attributes_md5.as_deref())
        && let Some(fields) = record.as_object_mut()
    {
        fields.insert("md5OfMessageAttributes".to_owned(), md5.into());
    }
    Ok(record)
}

/// The record's `attributes`. Starts with stand-ins, and replaces them by the values that SQS has
/// reported, if any.
fn system_attributes(call: &Invocation) -> BTreeMap<&str, String> {
    let message = &call.message;
    let sent_at = event_time(message).0.to_string();
    let mut attributes = BTreeMap::from([
        ("ApproximateFirstReceiveTimestamp", sent_at.clone()),
        ("SenderId", STAND_IN_SENDER.to_owned()),
        ("SentTimestamp", sent_at),
    ]);
    attributes.extend(message.ordering_key.clone().map(|key| ("MessageGroupId", key)));

    if let Some(metadata) = &call.lambda_metadata {
        let reported = metadata.system_attributes.iter();
        attributes.extend(reported.map(|(name, value)| (name.as_str(), value.clone())));
    } else if let Some(trace) = message.headers.text(AWS_TRACE_HEADER) {
        // A dead letter that was handed back to its handler has no system attributes, and neither
        // has a message that was forwarded to another broker. They carry this attribute as a
        // header.
        attributes.insert(AWS_TRACE_HEADER, trace.to_owned());
    }

    // Use the host's count of deliveries instead of the queue's. They differ for a dead letter,
    // which keeps the count from its original source (C-7).
    attributes.insert("ApproximateReceiveCount", call.count.deliveries().to_string());
    attributes
}

fn to_json(attribute: &Attribute) -> Value {
    let key = if attribute.is_binary() { "binaryValue" } else { "stringValue" };
    json!({
        "dataType": attribute.data_type,
        key: attribute.value,
        "stringListValues": [],
        "binaryListValues": [],
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use pumphouse_contract::copy::names::{FIRST_MESSAGE_ID, REDRIVEN_FROM};
    use pumphouse_contract::lambda::LambdaMetadata;
    use pumphouse_contract::{HeaderValue, Timestamp};

    use super::*;
    use crate::capabilities::event_fields::tests::{call_with, is_recent};

    #[test]
    fn a_record_from_another_broker_has_stand_ins_that_no_header_replaces() {
        let call = call_with(&[
            ("SenderId", HeaderValue::Number("7".into())),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"x"))),
            (AWS_TRACE_HEADER, "Root=1".into()),
        ]);
        let attribute = |data_type: &str, key: &str, value: &str| {
            json!({
                "dataType": data_type, key: value, "stringListValues": [], "binaryListValues": [],
            })
        };

        let expected = json!({
            "messageId": "m-1",
            "receiptHandle": "pumphouse-receipt-m-1-2",
            "body": "test",
            "attributes": {
                "ApproximateReceiveCount": "3",
                "ApproximateFirstReceiveTimestamp": "1500",
                "SenderId": "pumphouse",
                "SentTimestamp": "1500",
                "AWSTraceHeader": "Root=1",
                "MessageGroupId": "customer",
            },
            "messageAttributes": {
                "AWSTraceHeader": attribute("String", "stringValue", "Root=1"),
                "SenderId": attribute("Number", "stringValue", "7"),
                "content-type": attribute("String", "stringValue", "text/plain"),
                "raw": attribute("Binary", "binaryValue", "eA=="),
            },
            "md5OfBody": "098f6bcd4621d373cade4e832627b4f6",
            "eventSource": "aws:sqs",
            "eventSourceARN": "arn:pumphouse:sqs:eu-west-1::orders",
            "awsRegion": "eu-west-1",
        });
        assert_eq!(record(&call, 0, "eu-west-1"), Ok(expected));
    }

    #[test]
    fn a_redriven_message_was_sent_at_its_redrive() {
        let headers = [(REDRIVEN_FROM, "m-0".into()), (FIRST_MESSAGE_ID, "m-0".into())];
        let record = record(&call_with(&headers), 0, "").unwrap();
        let millis = record["attributes"]["SentTimestamp"].as_str().unwrap().parse().unwrap();
        assert!(is_recent(Timestamp(millis)), "{record:#}");
    }

    #[test]
    fn a_trace_header_stays_where_its_sender_put_it() {
        let metadata = LambdaMetadata {
            system_attributes: vec![(AWS_TRACE_HEADER.into(), "system".into())],
            added_headers: vec!["traceparent".into()],
            ..LambdaMetadata::default()
        };
        let call = call_with(&[(AWS_TRACE_HEADER, "own".into()), ("traceparent", "added".into())]);

        let record =
            record(&Invocation { lambda_metadata: Some(metadata.into()), ..call }, 0, "").unwrap();
        assert_eq!(record["attributes"][AWS_TRACE_HEADER], "system");
        assert_eq!(record["messageAttributes"][AWS_TRACE_HEADER]["stringValue"], "own");
        assert_eq!(record["messageAttributes"].get("traceparent"), None);
    }
}
