//! Helpers for tests: waits with a time limit, sample messages, and what processes use. The
//! `lib.rs` of `host/contract` explains the word "copy" in their names.
//!
//! ```
//! use pumphouse_test_support::{numbered_headers, sample_copy};
//!
//! let dead_letter = sample_copy(numbered_headers(3), b"body");
//! assert!(dead_letter.rejection.is_some());
//! ```

#![allow(clippy::expect_used, clippy::panic, reason = "helpers for tests")]

pub mod usage;
mod wait;

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::{Action, ReceiveRequest, SettleError, Settlement, Source};
use pumphouse_contract::{
    Count, Delivery, HeaderValue, Headers, Message, Outgoing, Reason, RejectionCause,
    RejectionMetadata, RejectionOrigin, TextError, Timestamp, to_dead_letter,
};

pub use wait::{TimedOut, eventually, eventually_some, wait_until, within_a_minute};

/// The folder in which all test programs cache their compiled components. Each tenant has its own
/// entries, so tests with a Python or JavaScript handler all use the tenant `acme`, to compile the
/// interpreter only once.
pub fn compile_cache() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tests/compiled")
}

/// Acknowledges or releases one delivery, and returns the broker's answer.
pub async fn settle(
    source: &dyn Source,
    delivery: &Delivery,
    action: Action,
) -> Result<(), SettleError> {
    let settlement = Settlement { receipt: delivery.receipt.clone(), action };
    source.settle(vec![settlement]).await.pop().expect("an answer")
}

/// Acknowledges a delivery, and expects that to succeed.
pub async fn ack(source: &dyn Source, delivery: &Delivery) {
    settle(source, delivery, Action::Remove).await.expect("an acknowledgement");
}

/// Returns a delivery to its queue with a delay, and expects that to succeed.
pub async fn release(source: &dyn Source, delivery: &Delivery, delay: Duration) {
    settle(source, delivery, Action::Release(delay)).await.expect("a release");
}

/// The delivery count that a handler would see.
pub fn count(delivery: &Delivery) -> Count {
    delivery.broker_count.count()
}

/// The arguments of a receive.
pub fn request(max: usize, wait: Duration, lease: Duration) -> ReceiveRequest {
    ReceiveRequest { max, wait, lease }
}

/// The body as text.
pub fn body(delivery: &Delivery) -> &str {
    std::str::from_utf8(&delivery.message.body).expect("a text")
}

/// Checks that there are as many `differences` as `texts`, and that each contains the text with the
/// same index.
pub fn assert_each(differences: &[String], texts: &[&str]) {
    let fits = differences.len() == texts.len()
        && differences.iter().zip(texts).all(|(difference, text)| difference.contains(text));
    assert!(fits, "{differences:#?}, expected {texts:#?}");
}

/// The metadata of a message that was rejected after three deliveries.
pub fn sample_metadata() -> RejectionMetadata {
    RejectionMetadata {
        original_topic: "orders".into(),
        original_message_type: "order".into(),
        reason: Reason::DeliveryError,
        message: "why".into(),
        timestamp: Timestamp(0),
        original_message_id: "m-1".into(),
        original_timestamp: None,
        rejected_by: "orders/acme/orders@abc".into(),
        deliveries: 3,
        cause: None,
        kept: 8,
        diagnosis: None,
    }
}

/// A dead letter with a content type and an ordering key.
pub fn sample_copy(headers: Headers, body: &'static [u8]) -> Outgoing {
    Outgoing {
        headers,
        content_type: Some("text/plain".into()),
        ordering_key: Some("key".into()),
        deduplication_id: Some("orders/m-1/DeliveryError".into()),
        delay: None,
        body: Bytes::from_static(body),
        rejection: Some(sample_metadata()),
    }
}

/// An ordinary message.
pub fn sample_message(headers: Headers) -> Outgoing {
    Outgoing { headers, body: Bytes::from_static(b"text"), ..Outgoing::default() }
}

/// The headers without rejection metadata. They are sorted, because many brokers don't keep their
/// order.
pub fn sorted_headers(headers: &Headers) -> Vec<(String, String)> {
    let is_metadata = |name: &str| names::RESERVED.contains(&name);
    let headers = headers.iter().filter(|(name, _)| !is_metadata(name));
    let mut all: Vec<_> =
        headers.map(|(name, value)| (name.to_owned(), format!("{value:?}"))).collect();
    all.sort();
    all
}

fn any_header() -> impl Strategy<Value = (String, HeaderValue)> {
    let value = prop_oneof![
        6 => ".{0,40}".prop_map(HeaderValue::Text),
        2 => "[ab\u{1}\u{2}\u{0}]{0,4}".prop_map(HeaderValue::Text),
        1 => ".{900,1100}".prop_map(HeaderValue::Text),
        2 => "[0-9]{0,40}".prop_map(HeaderValue::Number),
        1 => proptest::collection::vec(any::<u8>(), 0..3_000)
            .prop_map(|bytes| HeaderValue::Binary(Bytes::from(bytes))),
    ];
    let name = prop_oneof![
        8 => "[a-zA-Zä_-]{1,12}",
        2 => "[ -~\u{1}\u{2}]{0,3}",
        1 => "[a-z]{250,270}",
        1 => proptest::sample::select(vec!["KEYS", "TAGS", "DELAY", "POP_CK", "TTL", "__SHARDINGKEY"])
            .prop_map(str::to_owned),
        1 => "goog[a-z]{1,5}",
        3 => "pumphouse(|-encoding|-[0-9]{0,2})",
    ];
    (name, value)
}

/// Generates random dead letters, including ones whose headers break the limits of each broker.
pub fn any_copy() -> impl Strategy<Value = Outgoing> {
    let headers = prop_oneof![
        3 => proptest::collection::vec(any_header(), 0..12),
        1 => proptest::collection::vec(any_header(), 85..160),
    ];
    let body = proptest::collection::vec(any::<u8>(), 0..200);
    let key = proptest::option::of(prop_oneof![".{1,20}", ".{900,1100}", "[a\u{1}\u{2}]{1,2}"]);
    let description = prop_oneof![3 => "\\PC{0,1500}", 1 => "\\PC{10000,20000}"];
    (headers, body, key, description).prop_map(|(headers, body, ordering_key, description)| {
        Outgoing {
            headers: headers.into_iter().collect(),
            content_type: None,
            ordering_key,
            deduplication_id: None,
            delay: None,
            body: Bytes::from(body),
            rejection: Some(RejectionMetadata { message: description, ..sample_metadata() }),
        }
    })
}

/// Headers named `h0`, `h1` and so on.
pub fn numbered_headers(count: usize) -> Headers {
    (0..count).map(|index| (format!("h{index}"), HeaderValue::from("v"))).collect()
}

/// A message without headers.
pub fn outgoing(body: &str) -> Outgoing {
    Outgoing { body: body.as_bytes().to_vec().into(), ..Outgoing::default() }
}

/// A message with an ordering key.
pub fn keyed(body: &str, key: &str) -> Outgoing {
    Outgoing { ordering_key: Some(key.to_owned()), ..outgoing(body) }
}

/// A message that a handler has published, as the host sends it. `number` is its body, and also
/// determines its idempotency key.
pub fn from_handler(number: usize, key: Option<&str>) -> Outgoing {
    let identity = format!("{number:032x}");
    Outgoing {
        headers: [(names::IDEMPOTENCY_KEY, identity.as_str())].into_iter().collect(),
        ordering_key: key.map(str::to_owned),
        deduplication_id: Some(identity),
        ..outgoing(&number.to_string())
    }
}

/// The dead letter that the host publishes for a rejected delivery.
pub fn reject(original: &Delivery, description: &str) -> Outgoing {
    reject_message(&original.message, original.broker_count.count(), description)
}

/// The dead letter that the host publishes for a rejected message.
pub fn reject_message(message: &Message, count: Count, description: &str) -> Outgoing {
    let origin = RejectionOrigin {
        source: "orders",
        position: None,
        rejected_by: "orders/acme/orders@abc",
        now: Timestamp(1_796_007_014_123),
    };
    let cause = RejectionCause::Handler(description.to_owned());
    to_dead_letter(message, count, Reason::Unacceptable, &cause, origin)
}

/// Shortens a dead letter's metadata until `encode` accepts it, as the host does. Returns the
/// encoded message.
pub fn shrink_until_ok<T>(
    copy: &mut Outgoing,
    encode: impl Fn(Outgoing) -> Result<T, TextError>,
) -> T {
    loop {
        match encode(copy.clone()) {
            Ok(encoded) => return encoded,
            Err(text) => assert!(copy.reduce_metadata(), "{text}"),
        }
    }
}
