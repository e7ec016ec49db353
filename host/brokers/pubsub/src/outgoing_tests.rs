//! Tests the conversion of messages for publishing. In these tests, a dead letter has eight
//! attributes with rejection metadata, and usually one with its content type.

use std::collections::BTreeMap;

use proptest::prelude::*;
use pumphouse_broker_common::attributes::{CONTENT_TYPE, EMPTY, ENCODING, PACKED};
use pumphouse_broker_common::packed::Packed;
use pumphouse_contract::copy::names;
use pumphouse_contract::{HeaderValue, Headers, RejectionMetadata};
use pumphouse_test_support::{
    any_copy, numbered_headers, sample_copy, sample_message, sample_metadata, shrink_until_ok,
};

use super::*;

fn check_limits(wire: &WireMessage) -> Result<(), String> {
    let mut names: Vec<_> = wire.attributes.iter().map(|(name, _)| name).collect();
    names.sort_unstable();
    names.dedup();
    let mut problems = Vec::new();
    if names.len() != wire.attributes.len() {
        problems.push("a name comes twice".to_owned());
    }
    if wire.attributes.len() > MAX_ATTRIBUTES {
        problems.push(format!("{} attributes", wire.attributes.len()));
    }
    for (name, value) in &wire.attributes {
        let fits = (1..=MAX_NAME_BYTES).contains(&name.len()) && value.len() <= MAX_VALUE_BYTES;
        if !fits || name.starts_with("goog") {
            problems.push(format!("{name:?}: {} bytes", value.len()));
        }
    }
    if wire.size() > MAX_REQUEST_BYTES || wire.key.len() > MAX_KEY_BYTES {
        problems.push(format!("{} bytes, a key of {}", wire.size(), wire.key.len()));
    }
    if wire.data.is_empty() && wire.attributes.is_empty() {
        problems.push("nothing at all".to_owned());
    }
    if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
}

/// Unpacks a dead letter as a source does. Returns its plain attributes, its body, and the headers
/// that were packed.
fn unpack(wire: &WireMessage) -> (BTreeMap<String, String>, Bytes, Packed) {
    let mut attributes: BTreeMap<_, _> = wire.attributes.iter().cloned().collect();
    let mut body = wire.data.clone();
    let packed = RULES.take_packed(&mut attributes, &mut body).unwrap_or_default();
    (attributes, body, packed)
}

#[test]
fn c_11_each_metadata_value_is_an_attribute() {
    let wire = encode(sample_copy(numbered_headers(3), b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    let attributes: BTreeMap<_, _> = wire.attributes.iter().cloned().collect();
    for (name, value) in sample_metadata().pairs() {
        assert_eq!(attributes.get(name), Some(&value), "{name}");
    }
    assert_eq!(attributes.len(), 8 + 3 + 1);
    assert_eq!((&wire.data[..], wire.key.as_str()), (&b"body"[..], "key"));
}

/// The original may already have 100 attributes, which leaves no room for the metadata (C-11).
#[test]
fn c_11_excess_attributes_are_packed_without_changing_the_body() {
    for count in 90..=100 {
        let mut headers = numbered_headers(count);
        headers.set("traceparent", "00-…-01");
        let wire = encode(sample_copy(headers, b"body")).expect("it fits");
        check_limits(&wire).expect("within the limits");
        let (attributes, body, packed) = unpack(&wire);
        assert_eq!(
            (attributes.len() + packed.headers.len(), &body[..]),
            (8 + count + 2, &b"body"[..])
        );
        assert!(attributes.contains_key("traceparent") && attributes.contains_key(CONTENT_TYPE));
        assert_eq!(wire.data, "body");
    }
}

/// These are the largest attributes that Pub/Sub allows. Packed, they don't fit into attributes, so
/// they follow the body (C-11).
#[test]
fn c_11_the_largest_possible_attributes_move_to_a_trailer() {
    let header =
        |index: usize| (format!("{index:0>256}"), HeaderValue::Text("v".repeat(MAX_VALUE_BYTES)));
    let headers: Headers = (0..MAX_ATTRIBUTES).map(header).collect();
    let wire = encode(sample_copy(headers, b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    assert!(wire.data.starts_with(b"body{"));
    let (attributes, body, packed) = unpack(&wire);
    assert_eq!(attributes.len() + packed.headers.len(), 8 + MAX_ATTRIBUTES + 1);
    assert_eq!(body, "body");
}

#[test]
fn c_11_invalid_attributes_are_packed() {
    let long = "v".repeat(MAX_VALUE_BYTES + 1);
    let headers: Headers = [
        ("", HeaderValue::from("no name")),
        ("googclient_schemaencoding", HeaderValue::from("JSON")),
        ("long", HeaderValue::from(long.as_str())),
        ("bytes", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
        ("fine", HeaderValue::from("first")),
        ("fine", HeaderValue::from("second")),
        ("number", HeaderValue::Number("12".into())),
        (PACKED, HeaderValue::from("a sender's own")),
        ("pumphouse-7", HeaderValue::from("a sender's own")),
        (ENCODING, HeaderValue::from(EMPTY)),
        ("pumphouse-types", HeaderValue::from("another broker's")),
    ]
    .into_iter()
    .collect();
    let wire = encode(sample_copy(headers, b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    let (attributes, body, packed) = unpack(&wire);
    let names: Vec<_> = packed.headers.iter().map(|(name, _)| name.as_str()).collect();
    let expected =
        ["", "googclient_schemaencoding", "long", "bytes", "fine", PACKED, "pumphouse-7", ENCODING];
    assert_eq!(names, expected);
    assert_eq!(packed.numbers, ["number"]);
    for plain in ["fine", "number", "pumphouse-types"] {
        assert!(attributes.contains_key(plain), "{plain}");
    }
    assert_eq!(body, "body");
}

/// In a new dead letter, old metadata and counters would be misleading (C-11).
#[test]
fn c_11_earlier_dead_letter_attributes_and_counters_are_dropped() {
    let headers: Headers = [
        ("CloudPubSubDeadLetterSourceDeliveryCount", "5"),
        ("CloudPubSubDeadLetterSourceTopicPublishTime", "2026-11-30T00:00:00Z"),
        ("googclient_deliveryattempt", "4"),
        ("deliveryCount", "99"),
        ("own", "x"),
    ]
    .into_iter()
    .collect();
    let wire = encode(sample_copy(headers.clone(), b"body")).expect("it fits");
    let (attributes, _, packed) = unpack(&wire);
    assert_eq!(packed, Packed::default());
    assert_eq!(attributes.get(names::DELIVERY_COUNT).map(String::as_str), Some("3"));
    assert_eq!(attributes.len(), 8 + 2);
    let mut headers = headers;
    headers.remove("deliveryCount");
    let sent = encode(sample_message(headers)).expect("it fits");
    assert_eq!(sent.attributes, [("own".to_owned(), "x".to_owned())]);
}

/// Shortening must not split a character (C-11).
#[test]
fn c_11_metadata_is_shortened_to_the_attribute_limit() {
    let long = RejectionMetadata {
        message: "ä".repeat(800),
        original_message_type: "t".repeat(2_000),
        ..sample_metadata()
    };
    let message = Outgoing { rejection: Some(long), ..sample_copy(Headers::new(), b"body") };
    let wire = encode(message).expect("it fits");
    check_limits(&wire).expect("within the limits");
    let attributes: BTreeMap<_, _> = wire.attributes.iter().cloned().collect();
    let description = attributes.get(names::REJECTION_MESSAGE).expect("a description");
    assert!(
        description.ends_with("ä…") && description.len() > MAX_VALUE_BYTES - 4,
        "{description}"
    );
    assert_eq!(
        attributes.get(names::ORIGINAL_MESSAGE_TYPE).map(String::len),
        Some(MAX_VALUE_BYTES)
    );
}

/// If no metadata fits, the dead letter has only what the original had (C-11).
#[test]
fn c_11_metadata_shrinks_if_the_body_is_near_the_limit() {
    // Each case has the bytes that the body leaves free, and the metadata attributes that remain.
    for (spare_bytes, names) in [(0, 0), (REQUEST_OVERHEAD + 40, 1), (REQUEST_OVERHEAD + 2_000, 8)]
    {
        let mut message = Outgoing {
            body: Bytes::from(vec![b'b'; MAX_REQUEST_BYTES - spare_bytes]),
            rejection: Some(RejectionMetadata { message: "d".repeat(1_000), ..sample_metadata() }),
            ..Outgoing::default()
        };
        let wire = shrink_until_ok(&mut message, encode);
        assert_eq!((wire.attributes.len(), wire.data), (names, message.body));
    }
    let body = Bytes::from(vec![b'b'; MAX_REQUEST_BYTES + 1]);
    let text = encode(Outgoing { body, ..Outgoing::default() }).expect_err("too large").to_string();
    assert!(text.contains("10000000"), "{text}");
}

/// Other brokers allow longer keys.
#[test]
fn c_11_a_key_that_is_too_long_is_hashed_and_kept() {
    let key = "k".repeat(MAX_KEY_BYTES + 1);
    let message =
        Outgoing { ordering_key: Some(key.clone()), ..sample_copy(Headers::new(), b"body") };
    let wire = encode(message.clone()).expect("it fits");
    assert_eq!(wire.key.len(), 64);
    assert_eq!(unpack(&wire).2.ordering_key.as_ref(), Some(&key));
    let other = Outgoing { ordering_key: Some(key + "k"), ..message };
    assert_ne!(encode(other).expect("it fits").key, wire.key);
}

#[test]
fn an_ordinary_message_is_sent_unchanged_or_refused() {
    let sent = |headers: Headers| encode(sample_message(headers));
    assert_eq!(sent(numbered_headers(100)).map(|wire| wire.attributes.len()), Ok(100));
    let refused = |headers: Headers| sent(headers).expect_err("refused").to_string();
    assert!(refused(numbered_headers(101)).contains("101 attributes"));
    assert!(refused([("twice", "1"), ("twice", "2")].into_iter().collect()).contains("\"twice\""));
    assert!(refused([(PACKED, "{}")].into_iter().collect()).contains("\"pumphouse\""));
    assert!(refused([("goog-x", "1")].into_iter().collect()).contains("\"goog-x\""));
    assert!(refused([("", "1")].into_iter().collect()).contains("no name"));
    let long = "v".repeat(MAX_VALUE_BYTES + 1);
    assert!(refused([("long", long.as_str())].into_iter().collect()).contains("1024 bytes"));
    let bytes = [("raw", HeaderValue::Binary(Bytes::from_static(b"\0")))];
    assert!(refused(bytes.into_iter().collect()).contains("\"raw\""));
    let number = [("n", HeaderValue::Number("7".into()))].into_iter().collect();
    assert_eq!(sent(number).map(|wire| wire.attributes), Ok(vec![("n".into(), "7".into())]));
}

/// Pub/Sub rejects empty messages, but handlers may publish them.
#[test]
fn an_empty_body_is_marked() {
    let wire = encode(Outgoing::default()).expect("it fits");
    assert_eq!(wire.attributes, [(ENCODING.to_owned(), EMPTY.to_owned())]);
    check_limits(&wire).expect("within the limits");
}

proptest! {
    // Few cases, because each has up to 160 headers.
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn c_11_every_copy_fits(message in any_copy()) {
        let wire = encode(message)?;
        check_limits(&wire).map_err(TestCaseError::fail)?;
    }
}
