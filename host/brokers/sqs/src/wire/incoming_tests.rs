use std::time::Duration;

use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::{MessageAttributeValue, MessageSystemAttributeName};
use pumphouse_contract::copy::{count_in_copy, for_handler, is_dead_letter};
use pumphouse_contract::{Count, HeaderValue, Headers, Mono, Outgoing, Reason, RejectionMetadata};
use pumphouse_test_support::{sample_metadata, sorted_headers};

use super::*;
use crate::wire::attributes::TYPES;
use crate::wire::outgoing::{QueueLimits, encode};

const RAW: Envelope = Envelope::Raw;

fn lease() -> Lease {
    Lease::from(Mono(Duration::from_secs(7)), Duration::from_secs(30))
}

/// Converts a sent message to the one that SQS returns.
fn round_trip(message: Outgoing, is_fifo: bool) -> SqsMessage {
    let wire = encode(message, QueueLimits { is_fifo, max_message_bytes: None }).expect("it fits");
    let attributes = wire.attributes.into_iter().map(|one| one.into_sdk().expect("an attribute"));
    let mut builder = SqsMessage::builder()
        .message_id("m-2")
        .receipt_handle("handle")
        .body(wire.body)
        .set_message_attributes(Some(attributes.collect()))
        .attributes(MessageSystemAttributeName::ApproximateReceiveCount, "1");
    if let Some(group_id) = wire.group_id {
        builder = builder.attributes(MessageSystemAttributeName::MessageGroupId, group_id);
    }
    if let Some(header) = wire.trace_header {
        builder = builder.attributes(MessageSystemAttributeName::AwsTraceHeader, header);
    }
    builder.build()
}

fn read(message: SqsMessage, envelope: Envelope) -> Message {
    let delivery = to_delivery(message, lease(), envelope);
    assert_eq!(delivery.undecodable, None);
    Message::clone(&delivery.message)
}

fn text(body: &str) -> aws_sdk_sqs::types::builders::MessageBuilder {
    SqsMessage::builder().message_id("m").receipt_handle("handle").body(body)
}

/// A dead letter, which these tests call a copy, with headers that SQS can't store as they are.
fn copy() -> Outgoing {
    let headers: Headers = [
        ("binary", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
        ("control", HeaderValue::from("\u{1}")),
        ("pumphouse", HeaderValue::from("a sender's own")),
        ("pumphouse-encoding", HeaderValue::from("base64")),
        ("number", HeaderValue::Number("12".into())),
    ]
    .into_iter()
    .collect();
    Outgoing {
        headers,
        content_type: Some("text/plain".into()),
        ordering_key: Some("a key".into()),
        deduplication_id: Some("id".into()),
        delay: None,
        body: Bytes::from_static(b"plain"),
        rejection: Some(RejectionMetadata {
            original_message_type: String::new(),
            reason: Reason::None,
            ..sample_metadata()
        }),
    }
}

/// A dead letter keeps the original's content (C-11) and its delivery count (C-7).
#[test]
fn c_11_a_copy_is_read_as_the_original_with_its_metadata() {
    for is_fifo in [false, true] {
        let sent = copy();
        let read = read(round_trip(sent.clone(), is_fifo), RAW);
        assert!(is_dead_letter(&read.headers));
        assert_eq!(count_in_copy(&read.headers), Count(3));
        for (name, value) in sent.headers.iter() {
            assert_eq!(read.headers.get(name), Some(value), "{name}");
        }
        assert_eq!(read.headers.len(), sent.headers.len() + 8);
        assert_eq!((read.content_type, read.ordering_key), (sent.content_type, sent.ordering_key));
        assert_eq!(read.body, sent.body);
    }
}

#[test]
fn a_copy_that_is_moved_back_does_not_grow_and_its_handler_sees_the_original() {
    let first = round_trip(copy(), false);
    // Somebody has moved the dead letter back to its source. Its handler sees the eight headers
    // with rejection metadata only if the subscription is meant to read dead letters.
    let moved_back = Arc::new(read(first.clone(), Envelope::Enveloped));
    let origin = copy().rejection.expect("metadata").original_topic;
    assert_eq!(for_handler(&moved_back, &origin, true).headers.len(), copy().headers.len() + 8);
    let headers = for_handler(&moved_back, &origin, false).headers.clone();
    assert_eq!(sorted_headers(&headers), sorted_headers(&copy().headers));
    assert_eq!(headers.len(), copy().headers.len());
    let second = round_trip(Outgoing { headers, ..copy() }, false);
    let size = |message: SqsMessage| format!("{:?}", message.message_attributes).len();
    assert_eq!(size(second), size(first));
}

#[test]
fn copies_without_a_key_get_none_in_a_fifo_queue_and_do_not_block_each_other() {
    let send = |id: &str| {
        let deduplication_id = Some(id.to_owned());
        round_trip(Outgoing { ordering_key: None, deduplication_id, ..copy() }, true)
    };
    let group =
        |id| system_attribute(&send(id), &SystemAttribute::MessageGroupId).map(str::to_owned);
    assert_eq!(group("a"), group("a"));
    assert_ne!(group("a"), group("b"));
    assert_eq!(read(send("a"), RAW).ordering_key, None);
}

#[test]
fn a_redrive_removes_an_envelope_only_once() {
    let wrap = |id: &str, body: &str| {
        serde_json::json!({ "Type": "Notification", "TopicArn": "t", "MessageId": id, "Message": body }).to_string()
    };
    let inner = wrap("forged", "body");
    for envelope_then in [RAW, Envelope::Enveloped] {
        let rejected = read(text(&wrap("real", &inner)).build(), envelope_then);
        let redriven = decode_again(rejected, Envelope::Enveloped).expect("an envelope");
        assert_eq!(redriven.body, inner);
        assert_eq!(redriven.headers.text(sns_headers::MESSAGE_ID), Some("real"));
    }
}

#[test]
fn d_3_only_sqs_can_say_which_queue_a_message_was_moved_from() {
    let arn = "arn:aws:sqs:r:1:a";
    let moved = text("b").attributes(SystemAttribute::DeadLetterQueueSourceArn, arn).build();
    assert_eq!(to_delivery(moved, lease(), RAW).moved_from.as_deref(), Some(arn));
    let value = MessageAttributeValue::builder().data_type("String").string_value(arn);
    let forged =
        text("b").message_attributes("DeadLetterQueueSourceArn", value.build().expect("ok"));
    assert_eq!(to_delivery(forged.build(), lease(), RAW).moved_from, None);
}

#[test]
fn c_7_unpacked_metadata_is_recognized_and_other_json_is_ignored() {
    let mut message = copy();
    message.rejection = None;
    message.headers = [("rejectionReason", "None"), ("deliveryCount", "2")].into_iter().collect();
    let plain = read(round_trip(message, false), RAW);
    assert!(is_dead_letter(&plain.headers));
    assert_eq!(count_in_copy(&plain.headers), Count(2));
    let attribute = |text: &str| {
        MessageAttributeValue::builder().data_type("String").string_value(text).build().expect("ok")
    };
    let other = text("b").message_attributes(PACKED, attribute("{\"a\":1}")).build();
    assert_eq!(read(other, RAW).headers.text(PACKED), Some("{\"a\":1}"));
}

#[test]
fn c_6_the_count_comes_only_from_the_system_attribute() {
    let number = MessageAttributeValue::builder().data_type("Number").string_value("9");
    let number = number.build().expect("ok");
    let message = |count: &str| {
        text("b")
            .attributes(MessageSystemAttributeName::ApproximateReceiveCount, count)
            .message_attributes("ApproximateReceiveCount", number.clone())
            .build()
    };
    // `ApproximateReceiveCount` starts at 1, and the handler's count at 0.
    for (wire, presented) in [("1", 0), ("3", 2), ("0", 0)] {
        assert_eq!(to_delivery(message(wire), lease(), RAW).broker_count.count(), Count(presented));
    }
    for unusual in ["-4", "many", "4294967296"] {
        assert_eq!(broker_count(&message(unusual)), BrokerCount::Unreadable(unusual.to_owned()));
    }
    assert_eq!(broker_count(&text("b").build()), BrokerCount::Unreadable("missing".to_owned()));
    assert!(
        has_id_and_receipt(&text("b").build())
            && !has_id_and_receipt(&SqsMessage::builder().build())
    );
}

#[test]
fn all_system_attributes_are_decoded() {
    use MessageSystemAttributeName as Name;
    let label = MessageAttributeValue::builder().data_type("String.uuid").string_value("u");
    let bytes =
        MessageAttributeValue::builder().data_type("Binary").binary_value(Blob::new(*b"\0"));
    let message = text("hello")
        .attributes(Name::ApproximateReceiveCount, "2")
        .attributes(Name::SentTimestamp, "1500")
        .attributes(Name::ApproximateFirstReceiveTimestamp, "1600")
        .attributes(Name::MessageGroupId, "g")
        .attributes(
            Name::AwsTraceHeader,
            "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1",
        )
        .message_attributes("id", label.build().expect("ok"))
        .message_attributes("bytes", bytes.build().expect("ok"))
        .build();
    let delivery = to_delivery(message, lease(), RAW);
    let message = &delivery.message;
    assert_eq!(message.body, "hello");
    assert_eq!(message.published_at, Some(Timestamp(1_500)));
    assert_eq!(delivery.first_received_at, Some(Timestamp(1_600)));
    assert_eq!(message.ordering_key.as_deref(), Some("g"));
    assert_eq!(message.headers.text("id"), Some("u"));
    assert_eq!(message.headers.text(TYPES), Some(r#"{"id":"String.uuid"}"#));
    assert_eq!(message.headers.get("bytes"), Some(&HeaderValue::Binary(Bytes::from_static(b"\0"))));
    let traceparent = "00-5759e988bd862e3fe1be46a994272793-53995c3f42cd8ad8-01";
    assert_eq!(message.headers.text("traceparent"), Some(traceparent));
    let metadata = delivery.lambda_metadata.as_deref().expect("metadata");
    assert_eq!(metadata.added_headers, [AWS_TRACE_HEADER, TRACEPARENT]);
    assert_eq!(receipt::decode(&delivery.receipt), Some((lease().received, "handle")));
}

#[test]
fn an_undecodable_message_is_delivered_with_the_reason() {
    let enveloped = Envelope::Enveloped;
    let unwrapped = to_delivery(text("plain").build(), lease(), enveloped);
    assert!(unwrapped.undecodable.is_some_and(|reason| reason.contains("envelope")));
    assert_eq!(unwrapped.message.body, "plain");
    let marked = MessageAttributeValue::builder().data_type("String").string_value("base64");
    let marked = text("%").message_attributes(ENCODING, marked.build().expect("ok")).build();
    let decoded = to_delivery(marked, lease(), RAW);
    assert!(decoded.undecodable.is_some_and(|reason| reason.contains("base64")));
    assert_eq!(decoded.message.body, "%");
}

#[test]
fn an_envelope_is_opened_only_if_configured() {
    let body = r#"{"Type":"Notification","TopicArn":"t","Message":"inside","MessageAttributes":
        {"content-type":{"Type":"String","Value":"text/plain"}}}"#;
    assert_eq!(read(text(body).build(), RAW).body, body);
    let enveloped = Envelope::Enveloped;
    let opened = read(text(body).build(), enveloped);
    assert_eq!(
        (opened.body.as_ref(), opened.content_type.as_deref()),
        (&b"inside"[..], Some("text/plain"))
    );
}

#[test]
fn an_x_ray_header_becomes_a_traceparent() {
    let header = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1";
    let expected = "00-5759e988bd862e3fe1be46a994272793-53995c3f42cd8ad8-01";
    assert_eq!(xray::to_traceparent(header).as_deref(), Some(expected));
    for wrong in [
        "",
        "Root=1-5759e988-bd862e3fe1be46a994272793",
        "Root=1-5759e988-bd862e3fe1be46a99427279;Parent=53995c3f42cd8ad8",
        "Root=1-5759e988-bd862e3fe1be46a99427279z;Parent=53995c3f42cd8ad8",
    ] {
        assert_eq!(xray::to_traceparent(wrong), None, "{wrong}");
    }
}

/// The dead letter of a message, with all rejection metadata or with none.
fn copy_of(message: &Message, has_metadata: bool) -> Outgoing {
    let mut copy = Outgoing { rejection: Some(sample_metadata()), ..message.clone().into() };
    while !has_metadata && copy.reduce_metadata() {}
    copy
}

#[test]
fn c_11_the_copy_of_an_undecodable_message_keeps_its_encoding() {
    let label = MessageAttributeValue::builder().data_type("String").string_value("gzip");
    let original = text("%").message_attributes(ENCODING, label.build().expect("ok")).build();
    let original = to_delivery(original, lease(), RAW).message;
    for has_metadata in [true, false] {
        let copy = to_delivery(round_trip(copy_of(&original, has_metadata), false), lease(), RAW);
        assert_eq!(copy.message.headers.text(ENCODING), Some("gzip"), "{has_metadata}");
        assert_eq!(copy.message.body, "%");
    }
}

#[test]
fn c_11_a_copy_without_metadata_keeps_its_ordering_key() {
    let original = text("b").attributes(MessageSystemAttributeName::MessageGroupId, "key").build();
    let original = read(original, RAW);
    for is_fifo in [false, true] {
        let copy = read(round_trip(copy_of(&original, false), is_fifo), RAW);
        assert_eq!(copy.ordering_key.as_deref(), Some("key"), "{is_fifo}");
    }
}

#[test]
fn c_11_a_copy_keeps_an_x_ray_header_as_a_system_attribute_if_it_is_valid() {
    let name = MessageSystemAttributeName::AwsTraceHeader;
    for (header, is_valid) in [("Root=1-5759e988-bd862e3fe1be46a994272793", true), ("Root=", false)]
    {
        let original = read(text("b").attributes(name.clone(), header).build(), RAW);
        for has_metadata in [true, false] {
            let copy = round_trip(copy_of(&original, has_metadata), false);
            assert_eq!(system_attribute(&copy, &name), is_valid.then_some(header));
            assert_eq!(read(copy, RAW).headers.text(AWS_TRACE_HEADER), Some(header));
        }
    }
}

#[test]
fn a_redriven_message_keeps_its_group_and_attributes_or_is_refused() {
    let trace = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1";
    // `count` is the number of the sender's attributes. The redrive's headers need one more, so a
    // message with ten is refused.
    for count in 1..=10 {
        let mut headers = pumphouse_test_support::numbered_headers(count - 1);
        headers.set("tracestate", "a=b");
        headers.set(AWS_TRACE_HEADER, trace);
        headers.set(TRACEPARENT, xray::to_traceparent(trace).expect("a trace"));
        for name in pumphouse_contract::copy::names::REDRIVE {
            headers.set(name, "2026-01-01T00:00:00Z");
        }
        let sent = Outgoing { headers, ..pumphouse_test_support::keyed("body", "tenant") };

        if count == 10 {
            assert!(encode(sent, QueueLimits { is_fifo: false, max_message_bytes: None }).is_err());
        } else {
            let back = read(round_trip(sent.clone(), false), RAW);
            assert_eq!(back.ordering_key, sent.ordering_key);
            assert_eq!(back.headers.len(), sent.headers.len());
            assert!(sent.headers.iter().all(|(name, it)| back.headers.get(name) == Some(it)));
        }
    }
}
