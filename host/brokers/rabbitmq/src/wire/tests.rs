//! Tests the messages that only a client of AMQP 1.0 can send. `tests/suite` covers the messages of
//! AMQP 0-9-1.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use proptest::prelude::*;
use pumphouse_contract::copy::names::AMQP_ORIGINAL;
use pumphouse_contract::{HeaderValue, Message, Outgoing, Timestamp};

use super::{Decoded, Sections, encode, encode_again};
use crate::amqp::Field::{self, Binary, Encoded, List, Long, Map, Null, Symbol, Text};
use crate::amqp::section::{ANNOTATIONS, APPLICATION_PROPERTIES, DATA, FOOTER, PROPERTIES, VALUE};
use crate::settings::Purpose;

fn decode(payload: &Bytes) -> Decoded {
    super::decode(payload, Purpose::DeadLetters)
}

fn payload(sections: &[(u64, Field<'_>)]) -> Bytes {
    let mut bytes = Vec::new();
    sections.iter().for_each(|(descriptor, value)| value.write_as(*descriptor, &mut bytes));
    bytes.into()
}

fn message(sections: &[(u64, Field<'_>)]) -> Message {
    let decoded = decode(&payload(sections));
    assert_eq!(decoded.error, None);
    decoded.message
}

/// Returns the header that a handler sees for this encoded AMQP value.
fn header(encoded: &[u8]) -> HeaderValue {
    let message = message(&[(APPLICATION_PROPERTIES, Map(&[(Text("h"), Encoded(encoded))]))]);
    message.headers.get("h").unwrap().clone()
}

#[test]
fn a_body_is_its_bytes_or_its_text_or_else_its_encoding() {
    let parts = [(DATA, Binary(b"a")), (DATA, Binary(b"b")), (FOOTER, Map(&[]))];
    assert_eq!(message(&parts).body, "ab");
    assert_eq!(message(&[(VALUE, Text("é"))]).body, "é");
    assert_eq!(message(&[(VALUE, Null)]).body, "");

    let list = [(VALUE, List(&[Long(1)]))];
    assert_eq!(message(&list).body, payload(&list));
    assert_eq!(message(&list).headers.text("amqp-type"), Some("amqp-1.0"));
}

#[test]
fn ids_of_all_types_become_different_texts() {
    let uuid = [&[0x98][..], &[0x12; 16]].concat();
    for (id, text) in [
        (Binary(b"\xff"), "ff"),
        (Binary(b"\xfe"), "fe"),
        (Encoded(&[0x53, 7]), "7"),
        (Encoded(&uuid), "urn:uuid:12121212-1212-1212-1212-121212121212"),
        (Text(""), ""),
    ] {
        assert_eq!(message(&[(PROPERTIES, List(&[id]))]).id, text);
    }
}

#[test]
fn headers_of_all_types_are_read() {
    let number = |text: &str| HeaderValue::Number(text.to_owned());
    for (encoded, expected) in [
        (&[0x43][..], number("0")),
        (&[0x51, 0xff], number("-1")),
        (&[0x61, 0xff, 0xfe], number("-2")),
        (&[0x80, 255, 255, 255, 255, 255, 255, 255, 255], number("18446744073709551615")),
        (&[0x72, 0x3f, 0xc0, 0, 0], number("1.5")),
        (&[0x72, 0x7f, 0xc0, 0, 0], "NaN".into()),
        (&[0x56, 1], "true".into()),
        (&[0xa1, 1, 0xff], HeaderValue::Binary(Bytes::from_static(b"\xff"))),
        (&[0xe0, 4, 2, 0x50, 1, 2], "[1,2]".into()),
    ] {
        assert_eq!(header(encoded), expected, "{encoded:x?}");
    }
}

#[test]
fn a_sender_cannot_exhaust_the_stack_or_the_memory() {
    // 7,000 nested lists. Each has its type code, its size in bytes, and the count 1.
    let mut nested = Vec::new();
    for inner in (0..7_000_u32).rev() {
        nested.extend([&[0xd0][..], &(inner * 9 + 5).to_be_bytes(), &[0, 0, 0, 1]].concat());
    }
    nested.push(0x40);
    assert_eq!(header(&nested), HeaderValue::Binary(nested.clone().into()));

    let four_billion_nulls = [0xf0, 0, 0, 0, 5, 255, 255, 255, 255, 0x40];
    assert!(header(&four_billion_nulls).len() < 100);

    let many = payload(&[(APPLICATION_PROPERTIES, Map(&vec![(Null, Null); 10_001]))]);
    let decoded = decode(&many);
    assert_eq!((decoded.error.is_some(), decoded.message.body), (true, many));
}

#[test]
fn an_invalid_message_keeps_its_id_and_all_its_bytes() {
    let mut bytes = payload(&[(PROPERTIES, List(&[Text("m-1")])), (DATA, Binary(b"body"))]);
    bytes.truncate(bytes.len() - 1);

    let decoded = decode(&bytes);
    assert!(decoded.error.is_some());
    assert_eq!((&*decoded.message.id, decoded.message.body), ("m-1", bytes));
}

#[test]
fn c_11_a_copy_has_the_types_of_its_original() {
    let (short, ulong) = (Encoded(&[0x61, 0, 7]), Encoded(&[0x53, 7]));
    let sent = payload(&[
        (ANNOTATIONS, Map(&[(Symbol("x-list"), List(&[short, Binary(b"\xff")]))])),
        (PROPERTIES, List(&[Null, Null, Null, Null, Text("/exchanges/a/b"), ulong])),
        (APPLICATION_PROPERTIES, Map(&[(Text("a"), short), (Text("b"), Symbol("c"))])),
        (VALUE, Text("é")),
    ]);
    let copy = encode(&decode(&sent).message.into(), "m", Timestamp(5));

    let [sent, copy] = [&sent, &copy].map(|payload| {
        let it = Sections::split(payload);
        let [_, _, _, _, reply_to, id] = it.properties.fields();
        ([it.annotations, it.application_properties, reply_to, id].map(|it| it.encoded), it.rest)
    });
    assert_eq!(copy, sent);
}

/// Dead letters keep the header `pumphouse-amqp` while the host is upgraded, so a newer host must
/// still understand its format.
#[test]
fn c_11_the_format_of_the_types_is_stable() {
    let headers = [(Text("a"), Encoded(&[0x61, 0, 7]))];
    let message = message(&[(APPLICATION_PROPERTIES, Map(&headers)), (VALUE, Text("é"))]);
    assert_eq!(
        message.headers.text("pumphouse-amqp"),
        Some("0AAAACIAAAAF0QAAAA0AAAACsQAAAAFhYQAH0QAAAAQAAAAAQEJB")
    );
}

#[test]
fn forged_types_add_no_route_and_change_no_value() {
    let annotations = [
        (Symbol("x-cc"), List(&[Text("other")])),
        (Symbol("x-pumphouse-count"), Long(9)),
        (Symbol("x-changed"), Text("old")),
        (Symbol("x-removed"), Null),
    ];
    let mut forged = Vec::new();
    List(&[Map(&[(Text("CC"), List(&[Text("other")]))]), Map(&annotations)]).write(&mut forged);

    let other = r#"["other"]"#;
    let headers =
        [("x-cc", other), ("CC", other), ("x-pumphouse-count", "9"), ("x-changed", "new")];
    let mut message = Outgoing { headers: headers.into_iter().collect(), ..Outgoing::default() };
    let expected = encode(&message, "m", Timestamp(5));
    message.headers.set(AMQP_ORIGINAL, BASE64_STANDARD.encode(forged));
    assert_eq!(encode(&message, "m", Timestamp(5)), expected);
}

const ANY_NAME: &str =
    "[a-z]{1,5}|x-cc|amqp-(type|reply-to|priority|correlation-id|app-id|original-user-id)";

fn any_value() -> impl Strategy<Value = HeaderValue> {
    prop_oneof![
        ".{0,5}|[a-z/% ]{80,300}|[0-9]{1,3}".prop_map(HeaderValue::Text),
        any::<Vec<u8>>().prop_map(|bytes| HeaderValue::Binary(bytes.into())),
        any::<i64>().prop_map(|number| HeaderValue::Number(number.to_string())),
        any::<f64>().prop_map(|number| HeaderValue::Number(format!("{number:?}"))),
    ]
}

proptest! {
    #[test]
    fn a_message_survives_publishing_and_republishing(
        headers in proptest::collection::btree_map(ANY_NAME, any_value(), 0..8),
        body in any::<Vec<u8>>(),
        ordering_key in any::<Option<String>>(),
    ) {
        let sent = Outgoing {
            headers: headers.clone().into_iter().collect(),
            body: body.into(),
            ordering_key,
            ..Outgoing::default()
        };
        let first = encode(&sent, "m-1", Timestamp(5));
        let received = decode(&first).message;

        prop_assert_eq!(received.headers.len(), headers.len());
        for (name, value) in &headers {
            let actual = received.headers.get(name).map(HeaderValue::as_bytes);
            prop_assert_eq!(actual, Some(value.as_bytes()));
        }
        prop_assert_eq!((&received.body, &received.ordering_key), (&sent.body, &sent.ordering_key));

        let again = decode(&encode_again(&first, "m-1", 3, None));
        prop_assert_eq!((again.message, again.counters.before_republish), (received, 3));
    }

    #[test]
    fn damaged_messages_cause_no_panic(changes in any::<Vec<(usize, u8)>>()) {
        let headers = [("a", "1"), ("amqp-type", "b")].into_iter().collect();
        let sent = Outgoing { headers, ..Outgoing::default() };
        let mut bytes = encode(&sent, "m", Timestamp(5)).to_vec();
        for (position, byte) in changes.into_iter().take(4) {
            let length = bytes.len();
            bytes[position % length] = byte;
        }
        decode(&encode_again(&bytes, "m", 1, None));
        decode(&bytes.into());
    }
}
