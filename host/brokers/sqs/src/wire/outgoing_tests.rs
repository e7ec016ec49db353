//! Tests the conversion of messages for publishing. A dead letter's rejection metadata is JSON in
//! the attribute `PACKED`, and headers that can't be attributes are packed into that JSON too.

use bytes::Bytes;
use proptest::prelude::*;
use pumphouse_contract::{Headers, RejectionMetadata};
use pumphouse_test_support::{
    numbered_headers, sample_copy, sample_message, sample_metadata, shrink_until_ok,
};

use super::*;
use crate::wire::attributes::has_valid_chars;
use crate::wire::packed::unpack;

const QUEUE: QueueLimits = QueueLimits { is_fifo: false, max_message_bytes: Some(262_144) };
const FIFO: QueueLimits = QueueLimits { is_fifo: true, max_message_bytes: Some(262_144) };

fn packed_in(wire: &WireMessage) -> Packed {
    let attribute = wire.attributes.iter().find(|one| one.name == PACKED).expect("metadata");
    unpack(attribute.value.as_str().expect("a text")).expect("metadata")
}

/// This dead letter has `count` numbered headers, and two more: a content type and a `traceparent`.
#[test]
fn a_copy_has_at_most_ten_attributes_and_loses_none() {
    for count in 7..=10 {
        let mut headers = numbered_headers(count);
        headers.set("traceparent", "00-…-01");
        let wire = encode(sample_copy(headers, b"\0"), QUEUE).expect("it fits");
        assert!(wire.attributes.len() <= MAX_ATTRIBUTES, "{count}: {}", wire.attributes.len());
        let packed = packed_in(&wire);
        // Two attributes are ours: the packed JSON and the body's encoding.
        let custom = wire.attributes.len() - 2 + packed.headers.len();
        assert_eq!(custom, count + 2, "{count}");
        let plain = |name: &str| wire.attributes.iter().any(|one| one.name == name);
        assert!(plain("traceparent") && plain(CONTENT_TYPE) && plain(ENCODING));
    }
}

#[test]
fn c_11_invalid_attributes_are_packed() {
    let headers: Headers = [
        ("no name", HeaderValue::from("v")),
        ("empty", HeaderValue::from("")),
        ("control", HeaderValue::from("\u{1}")),
        ("n", HeaderValue::Number("1e9".into())),
        ("fine", HeaderValue::from("first")),
        ("fine", HeaderValue::from("second")),
        (PACKED, HeaderValue::from("a sender's own")),
    ]
    .into_iter()
    .collect();
    let wire = encode(sample_copy(headers, b"text"), QUEUE).expect("it fits");
    let packed: Vec<_> = packed_in(&wire).headers.into_iter().map(|one| one.name).collect();
    assert_eq!(packed, ["no name", "empty", "control", "n", "fine", PACKED]);
}

/// The ordering key isn't lost if the destination has no message groups (C-11).
#[test]
fn c_11_the_key_is_the_group_and_also_packed_on_a_standard_queue() {
    let wire = encode(sample_copy(Headers::new(), b"text"), FIFO).expect("it fits");
    assert_eq!(wire.group_id.as_deref(), Some("key"));
    assert_eq!(wire.deduplication_id.as_deref(), Some("orders/m-1/DeliveryError"));
    assert_eq!(packed_in(&wire).ordering_key, None);
    let wire = encode(sample_copy(Headers::new(), b"text"), QUEUE).expect("it fits");
    assert_eq!((wire.group_id.as_deref(), wire.deduplication_id.as_deref()), (Some("key"), None));
    assert_eq!(packed_in(&wire).ordering_key.as_deref(), Some("key"));
}

/// The same text always has the same hash.
#[test]
fn invalid_fifo_ids_are_hashed() {
    let ids = |key: &str, id: &str| {
        let mut message = sample_copy(Headers::new(), b"text");
        message.ordering_key = Some(key.to_owned());
        message.deduplication_id = Some(id.to_owned());
        let wire = encode(message, FIFO).expect("it fits");
        (wire.group_id.clone(), wire.deduplication_id.clone(), packed_in(&wire).ordering_key)
    };
    let long = "x".repeat(129);
    let (group_id, id, kept) = ids("a key", &long);
    assert!(
        group_id.is_some_and(|it| it.len() == 64) && id.clone().is_some_and(|it| it.len() == 64)
    );
    assert_eq!(kept.as_deref(), Some("a key"));
    assert_eq!(ids("a key", &long).1, id);
    assert_ne!(ids("a key", &(long + "y")).1, id);
}

#[test]
fn a_fifo_message_gets_a_separate_group_and_a_random_deduplication_id() {
    let message = Outgoing { body: Bytes::from_static(b"same"), ..Outgoing::default() };
    let one = encode(message.clone(), FIFO).expect("it fits");
    let other = encode(message, FIFO).expect("it fits");
    assert!(one.group_id.as_ref().is_some_and(|group| group.starts_with(UNORDERED_GROUP)));
    assert_ne!(one.group_id, other.group_id);
    assert!(one.deduplication_id.is_some() && one.deduplication_id != other.deduplication_id);
}

#[test]
fn an_ordinary_message_is_sent_unchanged_or_refused() {
    assert_eq!(
        encode(sample_message(numbered_headers(10)), QUEUE).map(|wire| wire.attributes.len()),
        Ok(10)
    );
    let refused =
        |headers: Headers| encode(sample_message(headers), QUEUE).expect_err("refused").to_string();
    assert!(refused(numbered_headers(11)).contains("11 attributes"));
    assert!(refused([("a b", "v")].into_iter().collect()).contains("\"a b\""));
    assert!(refused([("twice", "1"), ("twice", "2")].into_iter().collect()).contains("\"twice\""));
    assert!(refused([(PACKED, "{}")].into_iter().collect()).contains(PACKED));
    let limits = QueueLimits { is_fifo: false, max_message_bytes: Some(3) };
    let text = encode(sample_message(Headers::new()), limits).expect_err("too large").to_string();
    assert!(text.contains("4 bytes") && text.contains("limit 3"), "{text}");
}

/// If nothing else fits, the dead letter has only what the original had (C-11).
#[test]
fn c_11_metadata_shrinks_if_the_body_is_near_the_limit() {
    let plain = Outgoing { rejection: None, ..sample_copy(numbered_headers(2), b"text") };
    let original = encode(plain.clone(), QUEUE).expect("it fits");
    // Each case has the bytes that the original leaves free, and the metadata values that remain.
    for (spare_bytes, names) in [(0, 0), (80, 1), (1_000, 8)] {
        let limits =
            QueueLimits { is_fifo: false, max_message_bytes: Some(original.size() + spare_bytes) };
        let long = RejectionMetadata { message: "d".repeat(5_000), ..sample_metadata() };
        let mut message = Outgoing { rejection: Some(long), ..plain.clone() };
        let wire = shrink_until_ok(&mut message, |copy| encode(copy, limits));
        assert_eq!((&wire.body, &wire.attributes[..3]), (&original.body, &original.attributes[..]));
        let kept = if names == 0 { 0 } else { packed_in(&wire).metadata.len() };
        assert_eq!((kept, wire.attributes.len()), (names, 3 + names.min(1)), "{spare_bytes}");
    }
}

/// A dead letter without metadata must fit wherever its original did (C-11). Two things make that
/// hard: the host may have added a `traceparent` that didn't count towards the original's size, and
/// the original may already be a dead letter, with the attribute `pumphouse`.
#[test]
fn c_11_a_copy_without_metadata_is_no_larger_than_its_original() {
    let earlier = r#"{"rejectionReason":"None"}"#;
    let traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let sent = [(PACKED, earlier), ("traceparent", traceparent)];
    // The body and the attribute `pumphouse` take 45 bytes, and the `traceparent` takes 72.
    for limit in [45, 45 + 72] {
        let headers: Headers = sent.into_iter().collect();
        let body = Bytes::from_static(b"text");
        let mut message =
            Outgoing { headers, body, rejection: Some(sample_metadata()), ..Outgoing::default() };
        let wire = shrink_until_ok(&mut message, |copy| {
            encode(copy, QueueLimits { is_fifo: false, max_message_bytes: Some(limit) })
        });
        assert!(message.is_bare_copy());
        assert_eq!(wire.size(), limit);
        assert_eq!(wire.attributes[0].value.as_str(), Some(earlier));
    }
}

/// Base64 makes a body a third larger.
#[test]
fn a_body_that_is_too_large_once_encoded_is_refused_with_the_reason() {
    let body = Bytes::from(vec![0xff; 900_000]);
    let message = Outgoing { body, ..Outgoing::default() };
    let text = encode(message, QueueLimits { is_fifo: false, max_message_bytes: None })
        .expect_err("too large")
        .to_string();
    assert!(text.contains("1200030 bytes") && text.contains("base64"), "{text}");
}

fn header() -> impl Strategy<Value = (String, HeaderValue)> {
    let value = prop_oneof![
        ".{0,40}".prop_map(HeaderValue::Text),
        "[0-9]{0,40}".prop_map(HeaderValue::Number),
        any::<Vec<u8>>().prop_map(|bytes| HeaderValue::Binary(Bytes::from(bytes))),
    ];
    ("[ -~]{0,12}|[a-z]{1,12}", value)
}

/// Bytes that are enough for the metadata without its description, and for the names and types of
/// the packed attributes.
const OVERHEAD: usize = 4_096;

proptest! {
    /// A dead letter keeps everything, and fits if the queue has room for the metadata (C-11).
    #[test]
    fn c_11_every_copy_fits(
        headers in proptest::collection::vec(header(), 0..12),
        body: Vec<u8>,
        description in "\\PC{0,400}|[\\x00-\\x20]{0,400}",
        is_fifo: bool,
    ) {
        let count = headers.len();
        let size: usize = headers.iter().map(|(name, value)| name.len() + value.len()).sum();
        // A packed control character takes six bytes.
        let limit = body.len() * 2 + size * 6 + OVERHEAD;
        let mut message = sample_copy(headers.into_iter().collect(), b"");
        message.body = Bytes::from(body);
        message.rejection = Some(RejectionMetadata { message: description.clone(), ..sample_metadata() });
        let wire = encode(message, QueueLimits { is_fifo, max_message_bytes: Some(limit) })?;
        prop_assert!(wire.attributes.len() <= MAX_ATTRIBUTES);
        prop_assert!(wire.size() <= limit);
        prop_assert!(has_valid_chars(&wire.body) && !wire.body.is_empty());
        for attribute in &wire.attributes {
            prop_assert_eq!(attribute.problem(), None);
        }
        let packed = packed_in(&wire);
        let encoding = wire.attributes.iter().filter(|one| one.name == ENCODING).count();
        prop_assert_eq!(wire.attributes.len() - 1 - encoding + packed.headers.len(), count + 1);
        let kept = packed.metadata.iter().find(|(name, _)| *name == "rejectionMessage");
        prop_assert_eq!(kept.map(|(_, text)| text), (!description.is_empty()).then_some(&description));
    }
}
