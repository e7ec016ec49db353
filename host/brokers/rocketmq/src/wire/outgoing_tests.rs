//! Tests the conversion of messages for publishing. In these tests, a dead letter has eight
//! properties with rejection metadata.

use proptest::prelude::*;
use pumphouse_broker_common::attributes::{EMPTY, ENCODING, PACKED};
use pumphouse_contract::copy::names as metadata;
use pumphouse_contract::{HeaderValue, Headers, Message, RejectionMetadata, TextError};
use pumphouse_test_support::{
    any_copy, sample_copy, sample_message, sample_metadata, shrink_until_ok, sorted_headers,
};

use super::*;

pub(crate) const MESSAGE_ID: &str = "7F000001000100000000000000000001";

fn encode_normal(message: Outgoing) -> Result<WireMessage, TextError> {
    encode(message, Kind::Normal, MESSAGE_ID)
}

/// The properties that RocketMQ stores. Like `MessageDecoder.string2messageProperties`, drops empty
/// ones and keeps the last one of each name.
pub(crate) fn stored(text: &str) -> Vec<Attribute> {
    let mut kept: Vec<Attribute> = Vec::new();
    for part in text.split('\u{2}') {
        let Some((name, value)) = part.split_once('\u{1}') else { continue };
        if !name.is_empty() && !value.is_empty() {
            kept.retain(|(other, _)| other != name);
            kept.push((name.to_owned(), value.to_owned()));
        }
    }
    kept
}

/// Checks that RocketMQ stores the message unchanged.
fn check_limits(wire: &WireMessage) -> Result<(), String> {
    let text = wire.properties_text();
    let reserved = wire.properties.iter().find(|(n, _)| n != GROUP && names::is_reserved(n));
    match reserved {
        _ if text.len() > MAX_PROPERTIES_BYTES => {
            Err(format!("{} bytes of properties", text.len()))
        }
        _ if wire.body.is_empty() => Err("no body".into()),
        _ if stored(&text) != wire.properties => Err(format!("not all is kept: {wire:?}")),
        Some((name, _)) => Err(format!("{name} is RocketMQ's")),
        None => Ok(()),
    }
}

/// The message that a source would return after reading this one from RocketMQ.
pub(crate) fn received(wire: &WireMessage) -> Message {
    let stored = stored(&wire.properties_text());
    let plain = stored.iter().filter(|(name, _)| !names::is_system(name)).cloned();
    let group = stored.iter().find(|(name, _)| name == GROUP).map(|(_, value)| value.clone());
    RULES.decode(plain.collect(), group.unwrap_or_default(), wire.body.clone(), true)
}

fn property<'a>(wire: &'a WireMessage, name: &str) -> Option<&'a str> {
    wire.properties.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
}

#[test]
fn c_11_each_metadata_value_is_a_property() {
    let headers: Headers =
        [("KEYS", "o-1 o-2"), ("TAGS", "paid"), ("own", "x")].into_iter().collect();
    let wire = encode_normal(sample_copy(headers, b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    for (name, value) in sample_metadata().pairs() {
        assert_eq!(property(&wire, name), Some(value.as_str()), "{name}");
    }
    let custom = ["KEYS", "TAGS", "own", "content-type", GROUP].map(|name| property(&wire, name));
    let expected = ["o-1 o-2", "paid", "x", "text/plain", "key"].map(Some);
    assert_eq!((custom, wire.properties.len()), (expected, 8 + 5));
    assert_eq!((&wire.body[..], wire.group.as_deref()), (&b"body"[..], Some("key")));
}

#[test]
fn c_11_invalid_properties_are_packed_and_restored() {
    let headers: Headers = [
        ("", HeaderValue::from("no name")),
        ("empty", HeaderValue::from("")),
        ("CORRELATION_ID", HeaderValue::from("c-1")),
        ("na\u{1}me", HeaderValue::from("v")),
        ("separators", HeaderValue::from("a\u{2}b\u{1}c")),
        ("bytes", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
        ("fine", HeaderValue::from("first\0")),
        ("fine", HeaderValue::from("second")),
        ("number", HeaderValue::Number("12".into())),
        (PACKED, HeaderValue::from("a sender's own")),
        (ENCODING, HeaderValue::from(EMPTY)),
        ("pumphouse-types", HeaderValue::from("another broker's")),
    ]
    .into_iter()
    .collect();
    let wire = encode_normal(sample_copy(headers.clone(), b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    for plain in ["fine", "number", "pumphouse-types"] {
        assert!(property(&wire, plain).is_some(), "{plain}");
    }
    let read = received(&wire);
    assert_eq!(sorted_headers(&read.headers), sorted_headers(&headers));
    assert_eq!(read.content_type.as_deref(), Some("text/plain"));
    assert_eq!((&read.body[..], read.ordering_key.as_deref()), (&b"body"[..], Some("key")));
}

/// RocketMQ would act on these properties, for example by delaying the dead letter (C-11). Delivery
/// counters are dropped.
#[test]
fn c_11_reserved_names_are_packed_and_restored() {
    let system = names::SYSTEM.into_iter().chain(["__RMQ.TRANSIENT.X", "BUYER_ID", "TTL"]);
    let system = system.filter(|name| !metadata::COUNTERS.contains(name));
    let mut headers: Headers = system.map(|name| (name, "9")).collect();
    let expected = headers.clone();
    for counter in metadata::COUNTERS.into_iter().chain(["deliveryCount"]) {
        headers.set(counter, "9");
    }
    let wire = encode_normal(sample_copy(headers, b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    // Eight properties have the metadata. The other three are the content type, the group and the
    // packed headers.
    assert_eq!((wire.properties.len(), &wire.body[..]), (8 + 3, &b"body"[..]));
    assert_eq!(property(&wire, "deliveryCount"), Some("3"));
    let read = received(&wire);
    assert_eq!(sorted_headers(&read.headers), sorted_headers(&expected));
    assert_eq!(
        (read.headers.text("POP_CK"), read.headers.text("RECONSUME_TIME")),
        (Some("9"), None)
    );
    assert_eq!(read.ordering_key.as_deref(), Some("key"), "the header does not change the group");
}

/// C-11: a long description must leave room for the headers.
#[test]
fn c_11_a_long_description_is_shortened() {
    let headers = [("large", "v".repeat(25_000))].into_iter().collect();
    let rejection = RejectionMetadata { message: "ä".repeat(7_000), ..sample_metadata() };
    let wire =
        encode_normal(Outgoing { rejection: Some(rejection), ..sample_copy(headers, b"body") });
    let wire = wire.expect("it fits");
    check_limits(&wire).expect("within the limits");
    let description = property(&wire, metadata::REJECTION_MESSAGE).expect("a description");
    assert!(description.len() > 4_000 && description.ends_with("ä…"), "{}", description.len());
    assert_eq!(wire.body, "body");
}

/// C-11: the headers leave no room for the metadata, and the body leaves no room for the headers.
#[test]
fn c_11_metadata_shrinks_if_headers_and_body_are_near_their_limits() {
    let headers = [
        ("large", "v".repeat(MAX_PROPERTIES_BYTES - 100)),
        (PACKED, "of an earlier copy".to_owned()),
    ];
    let mut message = Outgoing {
        headers: headers.into_iter().collect(),
        body: Bytes::from(vec![b'b'; MAX_BODY_BYTES]),
        rejection: Some(sample_metadata()),
        ..Outgoing::default()
    };
    let wire = shrink_until_ok(&mut message, encode_normal);
    assert!(message.is_bare_copy());
    assert_eq!((property(&wire, PACKED), wire.properties.len()), (Some("of an earlier copy"), 2));
    assert_eq!(wire.body, message.body);
}

/// Headers that don't fit into the properties are appended to the body. Those that other programs
/// use, such as `KEYS`, stay properties (C-11).
#[test]
fn c_11_excess_headers_move_to_a_trailer() {
    let numbered =
        (0..300).map(|index| (format!("h{index:0>3}"), HeaderValue::from("v".repeat(95))));
    let mut headers: Headers = numbered.collect();
    headers.set("traceparent", "00-…-01");
    headers.set("KEYS", "k".repeat(2_000));
    let wire = encode_normal(sample_copy(headers.clone(), b"body")).expect("it fits");
    check_limits(&wire).expect("within the limits");
    assert!(property(&wire, "traceparent").is_some() && property(&wire, "KEYS").is_some());
    assert!(wire.body.starts_with(b"body{"));
    let read = received(&wire);
    assert_eq!(sorted_headers(&read.headers), sorted_headers(&headers));
    assert_eq!(read.content_type.as_deref(), Some("text/plain"));
    assert_eq!(read.body, "body");
}

#[test]
fn c_11_every_copy_for_an_ordered_topic_has_a_group() {
    let long = "k".repeat(MAX_GROUP_BYTES + 1);
    let cases: [(Option<&str>, Kind, Option<&str>); 6] = [
        (Some("key"), Kind::Fifo, Some("key")),
        (Some("key"), Kind::Normal, Some("key")),
        (None, Kind::Normal, None),
        (Some(""), Kind::Normal, None),
        (None, Kind::Fifo, Some("orders/m-1/DeliveryError")),
        (Some(""), Kind::Fifo, Some("orders/m-1/DeliveryError")),
    ];
    for (key, kind, expected) in cases {
        let message = Outgoing {
            ordering_key: key.map(str::to_owned),
            ..sample_copy(Headers::new(), b"body")
        };
        let wire = encode(message, kind, MESSAGE_ID).expect("it fits");
        assert_eq!(
            (wire.group.as_deref(), property(&wire, GROUP)),
            (expected, expected),
            "{key:?}"
        );
        assert_eq!(received(&wire).ordering_key.as_deref(), key.filter(|it| !it.is_empty()));
    }
    for unusual in [long.as_str(), "a\u{1}", "a\u{2}"] {
        let message =
            Outgoing { ordering_key: Some(unusual.into()), ..sample_copy(Headers::new(), b"body") };
        let wire = encode(message, Kind::Fifo, MESSAGE_ID).expect("it fits");
        check_limits(&wire).expect("within the limits");
        assert_eq!(wire.group.as_ref().map(String::len), Some(64));
        assert_eq!(received(&wire).ordering_key.as_deref(), Some(unusual));
    }
}

/// The broker drops empty properties, but a dead letter must have `originalMessageType` (C-11). An
/// empty description is omitted on every broker.
#[test]
fn c_11_empty_metadata_is_restored() {
    let rejection = RejectionMetadata {
        original_message_type: String::new(),
        message: String::new(),
        ..sample_metadata()
    };
    let message = Outgoing { rejection: Some(rejection), ..sample_copy(Headers::new(), b"body") };
    let wire = encode_normal(message).expect("it fits");
    check_limits(&wire).expect("within the limits");
    let read = received(&wire).headers;
    assert_eq!((read.text("originalMessageType"), read.text("rejectionMessage")), (Some(""), None));
}

/// Only a message with a rejection reason is a dead letter, and gets unpacked (C-7). In other
/// messages, a sender's own property named `pumphouse` stays unchanged.
#[test]
fn c_7_reserved_properties_from_other_senders_stay_unchanged() {
    let decode = |pairs: &[(&str, &str)], body: &'static str| {
        let properties = pairs.iter().map(|&(name, value)| (name.into(), value.into()));
        let message = RULES.decode(properties.collect(), "k".into(), body.into(), true);
        (message.headers, message.ordering_key, message.body)
    };
    let packed = r#"{"headers":[["a","String","b"]],"orderingKey":"other"}"#;
    let (headers, key, _) = decode(&[(PACKED, packed)], "body");
    assert_eq!((headers.text(PACKED), key.as_deref()), (Some(packed), Some("k")));
    for foreign in ["", "7", "not json", r#"{"behindBody":9}"#, r#"{"behindBody":2}"#] {
        let (headers, _, body) = decode(&[(PACKED, foreign), ("rejectionReason", "None")], "body");
        assert_eq!((headers.text(PACKED), &body[..]), (Some(foreign), &b"body"[..]));
    }
    let spoof = r#"{"headers":[["deliveryCount","String","9"],7,["a"]]}"#;
    let (headers, ..) = decode(&[(PACKED, spoof), ("rejectionReason", "None")], "body");
    assert_eq!(headers.text("deliveryCount"), None);
    let (headers, _, body) = decode(&[(ENCODING, EMPTY)], "not empty");
    assert_eq!((headers.text(ENCODING), &body[..]), (Some(EMPTY), &b"not empty"[..]));
}

#[test]
fn an_ordinary_message_is_sent_unchanged_or_refused() {
    let sent = |headers: Headers| encode_normal(sample_message(headers));
    let refused = |headers: Headers| sent(headers).expect_err("refused").to_string();
    let header =
        |name: &str, value: HeaderValue| -> Headers { [(name, value)].into_iter().collect() };
    assert!(refused([("twice", "1"), ("twice", "2")].into_iter().collect()).contains("\"twice\""));
    let reserved =
        ["DELAY", "TIMER_DELAY_SEC", "UNIQ_KEY", "POP_CK", "CORRELATION_ID", "WAIT", GROUP];
    for name in reserved.into_iter().chain([PACKED, ENCODING]) {
        assert!(refused(header(name, "1".into())).contains(&format!("{name:?}")), "{name}");
    }
    for (name, value) in [("", "1"), ("empty", ""), ("separators", "a\u{2}"), ("na\u{1}me", "v")] {
        assert!(refused(header(name, value.into())).contains(&format!("{name:?}")), "{name}");
    }
    assert!(refused(header("raw", HeaderValue::Binary("b".into()))).contains("\"raw\""));
    let number = sent(header("n", HeaderValue::Number("7".into()))).expect("sent");
    assert_eq!(number.properties, [("n".to_owned(), "7".to_owned())]);
    let keyed = sent([("KEYS", "a b"), ("TAGS", "t")].into_iter().collect()).expect("sent");
    assert_eq!(keyed.properties_text(), "KEYS\u{1}a b\u{2}TAGS\u{1}t\u{2}");
    assert!(sent(header("l", "v".repeat(MAX_PROPERTIES_BYTES - 3).into())).is_ok());
    assert!(refused(header("l", "v".repeat(MAX_PROPERTIES_BYTES - 2).into())).contains("31743"));
    let unusual =
        Outgoing { ordering_key: Some("a\u{1}".into()), ..sample_message(Headers::new()) };
    assert_eq!(encode_normal(unusual).expect("sent").group, Some(hash_key("a\u{1}")));
}

#[test]
fn an_ordinary_message_for_an_ordered_topic_has_a_group() {
    let wire = encode(sample_message(Headers::new()), Kind::Fifo, MESSAGE_ID).expect("it fits");
    assert_eq!(wire.group.as_deref(), Some(MESSAGE_ID));
}

/// RocketMQ doesn't accept empty bodies.
#[test]
fn an_empty_body_is_marked() {
    for message in [Outgoing::default(), sample_copy(Headers::new(), b"")] {
        let wire = encode_normal(message).expect("it fits");
        check_limits(&wire).expect("within the limits");
        let read = received(&wire);
        assert!(read.body.is_empty() && read.headers.get(ENCODING).is_none());
    }
    let large = Outgoing { body: vec![0; MAX_BODY_BYTES + 1].into(), ..Outgoing::default() };
    assert!(encode_normal(large).expect_err("refused").to_string().contains("67108864"));
}

/// C-11: the original can have a header with the same name as the marker for an empty body.
#[test]
fn c_11_a_header_with_the_name_of_the_empty_marker_survives() {
    for body in ["", " ", "body"] {
        for value in [EMPTY, "other"] {
            let custom: Headers = [(ENCODING, value), (ENCODING, "again")].into_iter().collect();
            let sent = sample_copy(custom, body.as_bytes());
            let read = received(&encode_normal(sent.clone()).expect("it fits"));
            assert_eq!(
                sorted_headers(&read.headers),
                sorted_headers(&sent.headers),
                "{body:?}, {value:?}"
            );
            assert_eq!(read.body, sent.body, "{value:?}");
        }
    }
}

proptest! {
    // Few cases, because each has up to 160 headers.
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// RocketMQ accepts every dead letter, and a source that reads dead letters restores the
    /// original (C-7, C-11).
    #[test]
    fn c_11_every_copy_fits_and_is_read_as_the_original(sent in any_copy(), fifo in any::<bool>()) {
        let kind = if fifo { Kind::Fifo } else { Kind::Normal };
        let wire = encode(sent.clone(), kind, MESSAGE_ID)?;
        check_limits(&wire).map_err(TestCaseError::fail)?;
        prop_assert!(!fifo || wire.group.is_some());
        let read = received(&wire);
        prop_assert_eq!(sorted_headers(&read.headers), sorted_headers(&sent.headers));
        prop_assert_eq!(read.ordering_key, sent.ordering_key);
        prop_assert_eq!(read.body, sent.body);
        // `pairs` omits an empty description, so every name that it returns must arrive.
        for (name, _) in sent.rejection.iter().flat_map(RejectionMetadata::pairs) {
            prop_assert!(read.headers.get(name).is_some(), "{}", name);
        }
    }
}

#[test]
fn only_a_redrive_restores_a_senders_reserved_properties() {
    // Returns whether the first header became a property, or `None` if the message was refused.
    let sent = |headers: [(&str, &str); 2]| {
        let all = headers.into_iter().chain([("firstRejection", "2026-01-01T00:00:00Z no")]);
        let message = Outgoing { headers: all.collect(), ..Outgoing::default() };
        let wire = encode(message, Kind::Normal, "id").ok()?;
        Some(wire.properties.iter().any(|(name, _)| name == headers[0].0))
    };
    let redriven = ("redrivenFrom", "m-1");

    assert_eq!(sent([("TTL", "3"), redriven]), Some(true));
    assert_eq!(sent([("TTL", "3"), ("a", "b")]), None);
    assert_eq!(sent([("TTL", "3\u{2}DELAY\u{1}9"), redriven]), None);
    assert_eq!(sent([("DELAY", "9"), redriven]), None);
    assert_eq!(sent([("TRACE_CONTEXT", "a"), ("traceparent", "a")]), Some(false));
}
