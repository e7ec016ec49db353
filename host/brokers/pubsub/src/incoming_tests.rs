//! Tests the conversion of received messages. That includes dead letters with packed headers, in
//! the attribute `PACKED`.

use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use pumphouse_broker_common::attributes::PACKED;
use pumphouse_contract::copy::{count_in_copy, is_dead_letter};
use pumphouse_contract::{Count, Headers, Mono, Outgoing};
use pumphouse_test_support::{any_copy, sorted_headers};

use super::*;
use crate::outgoing::encode;

fn lease() -> Lease {
    Lease::from(Mono(Duration::from_secs(7)), Duration::from_secs(30))
}

/// Converts a sent message to the one that Pub/Sub returns.
fn round_trip(message: Outgoing) -> ReceivedMessage {
    let wire = encode(message).expect("it fits");
    received(PubsubMessage {
        data: wire.data,
        attributes: wire.attributes.into_iter().collect(),
        ordering_key: wire.key,
        ..PubsubMessage::default()
    })
}

fn received(message: PubsubMessage) -> ReceivedMessage {
    let message = PubsubMessage { message_id: "m-2".into(), ..message };
    ReceivedMessage { ack_id: "ack".into(), message: Some(message), delivery_attempt: 1 }
}

fn attributes<const N: usize>(pairs: [(&str, &str); N]) -> PubsubMessage {
    let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
    PubsubMessage { attributes: pairs.into(), ..PubsubMessage::default() }
}

fn set_publish_time(message: &mut PubsubMessage, seconds: i64, nanos: i32) {
    let time = message.publish_time.insert(Default::default());
    (time.seconds, time.nanos) = (seconds, nanos);
}

fn read(message: ReceivedMessage) -> Message {
    Message::clone(&to_delivery(message, lease()).message)
}

proptest! {
    // Few cases, because each has up to 160 headers.
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// A dead letter also keeps its original's delivery count, which is 3 in these samples (C-7).
    #[test]
    fn c_11_every_copy_is_read_as_the_original_with_its_metadata(sent in any_copy()) {
        let read = read(round_trip(sent.clone()));
        prop_assert!(is_dead_letter(&read.headers));
        prop_assert_eq!(count_in_copy(&read.headers), Count(3));
        prop_assert_eq!(sorted_headers(&read.headers), sorted_headers(&sent.headers));
        prop_assert_eq!(read.ordering_key, sent.ordering_key);
        prop_assert_eq!(read.body, sent.body);
    }
}

/// Headers are unpacked only if the message has a rejection reason, and so is a dead letter (C-7).
#[test]
fn c_7_reserved_attributes_from_other_senders_stay_unchanged() {
    let packed = r#"{"headers":[["a","String","b"]]}"#;
    let ordinary = read(received(attributes([(PACKED, packed)])));
    assert_eq!(ordinary.headers.text(PACKED), Some(packed));
    // If a dead letter's attribute isn't valid packed JSON, it stays an ordinary header.
    for foreign in ["", "7", "not json", r#"{"behindBody":9}"#, r#"{"behindBody":2}"#] {
        let mut message = attributes([(PACKED, foreign), ("rejectionReason", "None")]);
        message.data = Bytes::from_static(b"body");
        let copy = read(received(message));
        assert_eq!(copy.headers.text(PACKED), Some(foreign));
        assert_eq!(copy.body, "body");
    }
    // A packed header can't forge the delivery count, and malformed entries are dropped.
    let spoofed = [
        (PACKED, r#"{"headers":[["deliveryCount","String","9"],7,["a"]]}"#),
        ("rejectionReason", "None"),
    ];
    let copy = read(received(attributes(spoofed)));
    assert_eq!((copy.headers.len(), count_in_copy(&copy.headers)), (1, Count(0)));
}

#[test]
fn c_6_the_count_comes_only_from_delivery_attempt() {
    // `delivery_attempt` starts at 1, and the handler's count at 0.
    for (wire, presented) in [(0, 0), (1, 0), (2, 1), (5, 4), (i32::MAX, i32::MAX - 1)] {
        let mut message = received(attributes([("googclient_deliveryattempt", "9")]));
        message.delivery_attempt = wire;
        let delivery = to_delivery(message, lease());
        assert_eq!(
            delivery.broker_count.count(),
            Count(u32::try_from(presented).expect("a count"))
        );
        assert!(delivery.message.headers.is_empty());
        assert_eq!(matches!(delivery.broker_count, BrokerCount::Unreported), wire < 1);
    }
    let unusual = ReceivedMessage { delivery_attempt: -3, ..ReceivedMessage::default() };
    assert_eq!(broker_count(&unusual), BrokerCount::Unreadable("-3".to_owned()));
}

#[test]
fn c_15_a_message_that_pubsub_moved_shows_where_it_came_from() {
    let name = "CloudPubSubDeadLetterSourceSubscription";
    let moved = read(received(attributes([(name, "orders")])));
    assert_eq!(moved.headers.text(name), Some("orders"));
    assert!(!is_dead_letter(&moved.headers));
}

#[test]
fn google_trace_context_gets_its_w3c_names() {
    let pairs = [("googclient_traceparent", "00-a-b-01"), ("googclient_tracestate", "x=y")];
    let message = read(received(attributes(pairs)));
    let headers: Vec<_> =
        message.headers.iter().filter_map(|(n, v)| Some((n, v.as_str()?))).collect();
    assert_eq!(headers, [pairs, [("traceparent", "00-a-b-01"), ("tracestate", "x=y")]].concat());
    let both = [("googclient_traceparent", "theirs"), ("traceparent", "ours")];
    let both = read(received(attributes(both)));
    assert_eq!((both.headers.text("traceparent"), both.headers.len()), (Some("ours"), 2));
}

#[test]
fn all_message_fields_are_decoded() {
    let mut message = attributes([("content-type", "text/plain"), ("b", "2"), ("a", "1")]);
    message.data = Bytes::from_static(b"\0\xff");
    message.ordering_key = "k".into();
    set_publish_time(&mut message, 1, 500_000_000);
    let delivery = to_delivery(received(message), lease());
    assert_eq!((delivery.receipt.as_text().as_ref(), delivery.lease), ("ack", lease()));
    let message = &delivery.message;
    assert_eq!((message.id.as_str(), message.body.as_ref()), ("m-2", &b"\0\xff"[..]));
    assert_eq!(message.content_type.as_deref(), Some("text/plain"));
    assert_eq!(message.ordering_key.as_deref(), Some("k"));
    assert_eq!(message.published_at, Some(Timestamp(1_500)));
    assert_eq!(message.headers, [("a", "1"), ("b", "2")].into_iter().collect::<Headers>());
    let mut absurd = attributes([]);
    set_publish_time(&mut absurd, i64::MAX, 0);
    assert_eq!(read(received(absurd)).published_at, None);
}

#[test]
fn an_empty_message_has_no_headers() {
    let empty = read(round_trip(Outgoing::default()));
    assert!(empty.headers.is_empty() && empty.body.is_empty());
    let nothing = ReceivedMessage { message: None, ..received(PubsubMessage::default()) };
    assert!(read(nothing).id.is_empty());
}
