//! Tests which of a handler's headers are published.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_contract::HeaderValue::{Binary, Number};
use pumphouse_contract::copy::names;
use pumphouse_contract::lambda::TYPES_HEADER;
use pumphouse_contract::ports::{BoxFuture, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Message, Outgoing};
use pumphouse_pump::{CallOutbox, NamedSinks};

use super::{completed, with_headers};

type Pairs<'a> = &'a [(&'a str, &'a str)];

const KEY: &str = "idempotency-key";

fn incoming(id: &str, headers: Pairs<'_>) -> Message {
    Message { id: id.into(), headers: headers.iter().copied().collect(), ..Message::default() }
}

#[test]
fn p_3_a_handlers_own_key_stays() {
    let incoming = incoming("a", &[(KEY, "cart-1")]);
    for (given, expected) in [
        (&[(KEY, "order-7")][..], (KEY, "order-7")),
        (&[("Idempotency-Key", "order-7")], ("Idempotency-Key", "order-7")),
        (&[("Idempotency-Key", "cart-1"), (KEY, "order-7")], (KEY, "order-7")),
    ] {
        let message = completed(&incoming, with_headers(given));
        assert_eq!(message.headers, [expected].into_iter().collect());
    }

    let message = completed(&incoming, with_headers(&[(KEY, "")]));
    assert_eq!(message.headers.text(KEY), message.deduplication_id.as_deref());
}

#[test]
fn p_3_a_forwarded_key_gives_each_message_its_own_key_on_which_all_copies_agree() {
    let keys = |id, header| {
        let outbox = CallOutbox::for_any_destination(Arc::new(incoming(id, &[header])));
        (0..2).for_each(|_| outbox.add("events", with_headers(&[header])).unwrap());
        Vec::from_iter(outbox.take().into_iter().map(|it| it.message.headers))
    };

    let first = keys("a", (KEY, "order-7"));
    assert_ne!(first[0], first[1]);
    assert_eq!(first, keys("b", ("Idempotency-Key", "order-7")));
    assert_ne!(first, keys("a", (KEY, "order-8")));
}

#[test]
fn p_6_forwarded_headers_lose_the_hosts_metadata_and_keep_what_the_sender_wrote() {
    let names = names::RESERVED.into_iter().chain(names::REDRIVE);
    let senders = Vec::from_iter(names.map(|name| (name, "7")));
    let dead_letter = [
        ("rejectionReason", "None"),
        ("rejectedBy", "a/b/c"),
        ("pumphouse-sent-rejectedBy", "Jane"),
    ];
    let redriven = [
        ("redrivenFrom", "m-1"),
        ("firstRejection", "2026-01-01T00:00:00Z no"),
        ("firstMessageId", "thread-1"),
        ("pumphouse-firstMessageId", "m-1"),
    ];
    let internal =
        ["pumphouse", "pumphouse-2", "CloudPubSubDeadLetterSourceSubscription"].map(|it| (it, "x"));

    for (headers, expected) in [
        (&senders[..], &senders[..]),
        (&dead_letter, &[("rejectedBy", "Jane")]),
        (&redriven, &[("firstMessageId", "thread-1")]),
        (&internal, &[]),
    ] {
        let mut message = completed(&incoming("a", headers), with_headers(headers));
        message.headers.remove(KEY);
        assert_eq!(message.headers, expected.iter().copied().collect());
    }
}

#[test]
fn p_6_a_handler_cannot_add_a_reserved_name() {
    for name in ["deliveryCount", "REJECTEDBY", "redrivenFrom", "RECONSUME_TIME", "pumphouse-2"] {
        let outbox = CallOutbox::for_any_destination(Arc::default());
        let error = outbox.add("events", with_headers(&[(name, "x")])).unwrap_err().to_string();
        assert!(error.contains(&format!("the header {name:?} is reserved")), "{error}");
    }
}

#[test]
fn c_7_a_handler_cannot_turn_a_senders_headers_into_metadata() {
    let sent = [("rejectionReason", "x"), ("redrivenFrom", "x"), ("firstRejection", "x")];
    for forged in [
        &[("rejectionReason", "x"), ("rejectionReason", "None")][..],
        &[("redrivenFrom", "m-1"), ("firstRejection", "2026-01-01T00:00:00Z no")],
    ] {
        let Outgoing { headers, .. } = completed(&incoming("a", &sent), with_headers(forged));
        assert_eq!(Vec::from_iter(headers.iter().map(|(name, _)| name)), [KEY]);
    }
}

/// Accepts every message.
struct TypedSink(HeaderTypes);

impl Sink for TypedSink {
    fn name(&self) -> &str {
        "events"
    }

    fn header_types(&self) -> HeaderTypes {
        self.0
    }

    fn publish(&self, _: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async { Ok(String::new()) })
    }
}

#[test]
fn headers_keep_the_types_that_their_destination_has() {
    let (number, bytes) = (|it: &str| Number(it.into()), Binary(vec![255].into()));
    let types = r#"{"id":"String.uuid","changed":"Number.int"}"#;
    let sent = [
        ("count", number("7")),
        ("raw", bytes.clone()),
        ("id", "x".into()),
        ("changed", number("1")),
        (TYPES_HEADER, types.into()),
    ];
    let incoming = Arc::new(Message { headers: sent.into_iter().collect(), ..Message::default() });
    let given = [
        ("count", "7"),
        ("raw", "/w=="),
        ("id", "x"),
        ("changed", "none"),
        ("price", "250"),
        ("tags", r#"["gift"]"#),
        (TYPES_HEADER, types),
        ("pumphouse-new-types", r#"{"price":"Number","tags":"String.Array"}"#),
    ];
    let named = [
        ("count", number("7")),
        ("raw", bytes.clone()),
        ("price", number("250")),
        (TYPES_HEADER, r#"{"id":"String.uuid","tags":"String.Array"}"#.into()),
    ];

    for (supported, typed) in [
        (HeaderTypes::Text, &[][..]),
        (HeaderTypes::Bytes, &[("raw", bytes)]),
        (HeaderTypes::Named, &named),
    ] {
        let sinks = NamedSinks::from([("events".into(), Arc::new(TypedSink(supported)) as _)]);
        let outbox = CallOutbox::new(incoming.clone(), "", "", Arc::new(sinks));
        outbox.add("events", with_headers(&given)).unwrap();
        let mut headers = outbox.take().remove(0).message.headers;
        headers.remove(KEY);

        let mut expected = with_headers(&given[..6]).headers;
        typed.iter().for_each(|(name, value)| expected.set(*name, value.clone()));
        assert_eq!(BTreeMap::from_iter(headers.iter()), BTreeMap::from_iter(expected.iter()));
    }
}
