//! Tests of `copy.rs`.

use super::*;
use crate::HeaderValue;

/// Returns the dead letter of a message with these headers, rejected on its third delivery.
fn rejected(headers: Headers) -> Outgoing {
    let message = Message {
        id: "m-1".into(),
        headers,
        ordering_key: Some("k".into()),
        body: Bytes::from_static(b"\x00\xff body"),
        ..Message::default()
    };
    let origin = RejectionOrigin {
        source: "orders",
        position: None,
        rejected_by: "orders/acme/orders@abc",
        now: Timestamp(0),
    };
    to_dead_letter(&message, Count(2), Reason::None, &RejectionCause::Handler("no".into()), origin)
}

#[test]
fn a_handler_gets_the_media_type_from_a_header_in_any_spelling() {
    let seen = |name: &str, content_type: Option<&str>| {
        let message = Message {
            headers: [(name, "text/csv")].into_iter().collect(),
            content_type: content_type.map(Into::into),
            ..Message::default()
        };
        for_handler(&Arc::new(message), "orders", false).content_type.clone()
    };

    for name in ["content-type", "Content-Type", "contentType", "CONTENT_TYPE"] {
        assert_eq!(seen(name, None).as_deref(), Some("text/csv"), "{name}");
        assert_eq!(seen(name, Some("text/xml")).as_deref(), Some("text/xml"), "{name}");
    }
    assert_eq!(seen("x-content-type", None), None);
}

#[test]
fn c_11_the_type_of_a_message_from_brighter_is_its_message_type() {
    let headers = [("type", "shop.order.placed"), ("message-type", "MT_EVENT")];
    let metadata = rejected(headers.into_iter().collect()).rejection.unwrap();
    assert_eq!(metadata.original_message_type, "MT_EVENT");
}

#[test]
fn c_11_a_copy_carries_everything_of_the_original_and_the_metadata() {
    let raw = HeaderValue::Binary(Bytes::from_static(b"\xfe"));
    let headers: Headers =
        [("type", HeaderValue::from("order")), ("raw", raw.clone())].into_iter().collect();
    let copy = rejected(headers);
    assert_eq!(copy.headers.get("raw"), Some(&raw));
    assert_eq!(copy.body, Bytes::from_static(b"\x00\xff body"));
    assert_eq!(copy.ordering_key.as_deref(), Some("k"));
    assert_eq!(copy.deduplication_id.as_deref(), Some("orders/acme/orders/orders/m-1/None"));
    let pairs = copy.rejection.expect("metadata").pairs();
    let expected = [
        ("rejectionReason", "None"),
        ("deliveryCount", "3"),
        ("originalMessageId", "m-1"),
        ("originalTopic", "orders"),
        ("rejectionMessage", "no"),
        ("rejectedBy", "orders/acme/orders@abc"),
        ("rejectionTimestamp", "1970-01-01T00:00:00.000Z"),
        ("originalMessageType", "order"),
    ];
    assert_eq!(pairs, expected.map(|(n, v)| (n, v.to_owned())));
}

#[test]
fn c_11_two_messages_with_the_same_id_are_not_duplicates_if_their_positions_differ() {
    let message = Message { id: "chosen".into(), ..Message::default() };
    let id = |position, now| {
        let origin = RejectionOrigin { source: "orders", position, rejected_by: "a/b/c@0", now };
        let cause = RejectionCause::Handler("no".into());
        to_dead_letter(&message, Count(0), Reason::None, &cause, origin).deduplication_id
    };

    assert_ne!(id(Some("1"), Timestamp(0)), id(Some("2"), Timestamp(0)));
    assert_eq!(id(Some("1"), Timestamp(0)), id(Some("1"), Timestamp(9)));
}

/// The reason is dropped last, because readers recognize a dead letter by that header (C-7).
#[test]
fn c_11_metadata_is_dropped_until_only_the_original_is_left() {
    let mut copy = rejected([("own", "x")].into_iter().collect());
    let original = Outgoing { rejection: None, ..copy.clone() };
    assert!(!copy.is_bare_copy() && !original.is_bare_copy());
    if let Some(metadata) = &mut copy.rejection {
        metadata.message = "d".repeat(1_000);
    }
    let mut left = Vec::new();
    while copy.reduce_metadata() {
        let pairs = copy.rejection.as_ref().map(RejectionMetadata::pairs).unwrap_or_default();
        let size: usize = pairs.iter().map(|(name, value)| name.len() + value.len()).sum();
        left.push((pairs.len(), pairs.first().map(|(name, _)| *name), size < 500));
    }
    let reason = Some(names::REJECTION_REASON);
    // The first step only shortens the description. Each later one halves the number of fields.
    let expected = [(8, reason), (4, reason), (2, reason), (1, reason), (0, None)];
    assert_eq!(left, expected.map(|(count, first)| (count, first, true)));
    assert!(copy.is_bare_copy());
    assert_eq!(Outgoing { rejection: None, ..copy }, original);
}

#[test]
fn c_11_a_copy_has_no_metadata_of_an_earlier_rejection() {
    let headers: Headers = [
        ("deliveryCount", "99"),
        ("rejectionReason", "None"),
        ("originalTopic", "orders"),
        ("googclient_deliveryattempt", "4"),
        ("pumphouse-sent-rejectedBy", "Jane"),
    ]
    .into_iter()
    .collect();
    let copy = rejected(headers);
    assert_eq!(copy.headers, [("pumphouse-sent-rejectedBy", "Jane")].into_iter().collect());
    assert_eq!(copy.rejection.expect("metadata").deliveries, 3);
}

/// Senders, handlers and configurations may contain any character.
#[test]
fn c_11_metadata_has_only_characters_that_every_broker_accepts() {
    let odd = "\0\u{1}\u{2}\u{1b}\u{7f}\u{85}\u{9f}\u{fffe}\u{ffff}a\tb\r\nä\u{10ffff}";
    let cleaned = "\u{fffd}".repeat(9) + "a\tb\r\nä\u{10ffff}";
    let headers: Headers = [(TYPE_HEADER, odd)].into_iter().collect();
    let message = Message { id: odd.into(), headers, ..Message::default() };
    let origin =
        RejectionOrigin { source: odd, position: None, rejected_by: odd, now: Timestamp(0) };
    let copy = to_dead_letter(
        &message,
        Count(0),
        Reason::None,
        &RejectionCause::Handler(odd.into()),
        origin,
    );
    let metadata = copy.rejection.expect("metadata");
    let texts = [
        &metadata.original_topic,
        &metadata.original_message_type,
        &metadata.message,
        &metadata.original_message_id,
        &metadata.rejected_by,
    ];
    assert_eq!(texts, [&cleaned; 5]);
    assert_eq!(copy.headers, message.headers, "the original's headers stay as they are");
}

#[test]
fn c_7_a_message_with_a_rejection_reason_is_a_copy() {
    let copy: Headers = [("rejectionReason", "None"), ("deliveryCount", "3")].into_iter().collect();
    let ordinary: Headers = [("rejectionReason", "out of stock")].into_iter().collect();
    assert!(is_dead_letter(&copy) && !is_dead_letter(&ordinary));
    assert_eq!(count_in_copy(&copy), Count(3));
    for invalid in ["", "-1", "many", "99999999999"] {
        let headers: Headers = [("deliveryCount", invalid)].into_iter().collect();
        assert_eq!(count_in_copy(&headers), Count(0), "{invalid}");
    }
}

#[test]
fn c_6_handlers_see_no_counter_among_the_headers() {
    let headers: Headers =
        [("ApproximateReceiveCount", "9"), ("own", "x"), ("RECONSUME_TIME", "7")]
            .into_iter()
            .collect();
    let message = Arc::new(Message { headers, ..Message::default() });
    let names: Vec<_> =
        for_handler(&message, "orders", false).headers.iter().map(|(n, _)| n.to_owned()).collect();
    assert_eq!(names, ["own"]);
    let plain = Arc::new(Message::default());
    assert!(Arc::ptr_eq(&plain, &for_handler(&plain, "orders", false)));
}
