//! Tests decoding the response to a pop. A receipt has these parts: the first offset that the pop
//! got from the queue, the pop's time, the lease, an internal queue, 0 for the topic or 1 for its
//! retry topic, the broker, the queue, and the message's offset.

use std::time::Duration;

use bytes::{BufMut, BytesMut};
use pumphouse_contract::{Count, Mono};

use super::*;

const LEASE: Lease = Lease { received: Mono(Duration::ZERO), until: Mono(Duration::from_secs(30)) };

/// The header of a broker's response. Queue 0 of the topic starts at offset 5, and queue 0 of the
/// retry topic at offset 2.
fn header(order_counts: Option<&str>) -> Header {
    Header {
        pop_time: 1_700_000_000_123,
        invisible_time: 30_000,
        revive_qid: 4,
        rest_num: 0,
        start_offset_info: Some("0 0 5;1 0 2".into()),
        msg_offset_info: Some("0 0 5,6,8;1 0 2,5".into()),
        order_count_info: order_counts.map(Into::into),
    }
}

fn response(header: Header, kind: Kind) -> PopResponse<'static> {
    PopResponse { header, broker: "broker-0", lease: LEASE, kind }
}

fn frame(offset: i64, times: i32, properties: &str) -> Bytes {
    frame_with_body(offset, times, properties, b"body")
}

/// Encodes a message of queue 0 as a broker does. `times` is its number of redeliveries.
fn frame_with_body(offset: i64, times: i32, properties: &str, body: &[u8]) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i32(0);
    bytes.put_i32(rocketmq_protocol::protocol::body::message_codec::MESSAGE_MAGIC_CODE);
    bytes.put_u32(0);
    bytes.put_i32(0);
    bytes.put_i32(0);
    bytes.put_i64(offset);
    bytes.put_i64(1_000 + offset);
    bytes.put_i32(0);
    bytes.put_i64(1_700_000_000_000);
    bytes.put_slice(&[127, 0, 0, 1, 0, 0, 0, 1]);
    bytes.put_i64(0);
    bytes.put_slice(&[127, 0, 0, 1, 0, 0, 0, 1]);
    bytes.put_i32(times);
    bytes.put_i64(0);
    bytes.put_i32(i32::try_from(body.len()).expect("short"));
    bytes.put_slice(body);
    bytes.put_u8(6);
    bytes.put_slice(b"orders");
    bytes.put_i16(i16::try_from(properties.len()).expect("short"));
    bytes.put_slice(properties.as_bytes());
    let length = u32::try_from(bytes.len()).expect("short").to_be_bytes();
    bytes[..4].copy_from_slice(&length);
    bytes.freeze()
}

fn concat(parts: &[Bytes]) -> Bytes {
    parts.concat().into()
}

fn receipts(deliveries: &[Delivery]) -> Vec<String> {
    let text = |delivery: &Delivery| delivery.receipt.as_text().into_owned();
    let strip_lease =
        |text: String| text.strip_suffix("|30000").expect("the lease's end").to_owned();
    deliveries.iter().map(text).map(strip_lease).collect()
}

#[test]
fn the_receipt_of_a_first_delivery_is_built_from_the_response() {
    let body = concat(&[frame(5, 0, ""), frame(8, 0, "a\u{1}b\u{2}")]);
    let got = response(header(None), Kind::Normal).deliveries(body);
    let expected = [5, 8].map(|offset| format!("5 1700000000123 30000 4 0 broker-0 0 {offset}"));
    assert_eq!(receipts(&got), expected);
    assert!(got.iter().all(|delivery| delivery.broker_count.count() == Count(0)));
}

#[test]
fn a_retried_message_contains_its_receipt() {
    let stored = "2 1700000000123 30000 4 1 broker-0 0 5";
    let body = frame(5, 3, &format!("POP_CK\u{1}{stored}\u{2}"));
    let got = response(header(None), Kind::Normal).deliveries(body);
    assert_eq!((receipts(&got), got[0].broker_count.count()), (vec![stored.to_owned()], Count(3)));
}

/// A sender may have copied a message with all its properties. The receipt in them would settle
/// another message.
#[test]
fn a_receipt_of_another_pop_is_ignored() {
    let foreign = "POP_CK\u{1}9 1600000000000 1 7 1 broker-9 0 5\u{2}";
    let got = response(header(None), Kind::Normal)
        .deliveries(concat(&[frame(5, 0, foreign), frame(5, 1, foreign)]));
    let expected = [
        "5 1700000000123 30000 4 0 broker-0 0 5".to_owned(),
        "2 1700000000123 30000 4 1 broker-0 0 5".to_owned(),
    ];
    assert_eq!(receipts(&got), expected);
}

/// The response's header must name a message, or there is no receipt for it. The message comes back
/// when its lease ends.
#[test]
fn a_message_without_a_receipt_is_skipped() {
    let body = concat(&[frame(7, 0, ""), frame(6, 0, "")]);
    assert_eq!(response(header(None), Kind::Normal).deliveries(body).len(), 1);
    let without_offsets = Header { start_offset_info: None, msg_offset_info: None, ..header(None) };
    assert!(response(without_offsets, Kind::Normal).deliveries(frame(5, 0, "")).is_empty());
}

#[test]
fn decoding_stops_when_the_bodies_get_too_large() {
    let large = frame_with_body(6, 0, "", &vec![0; MAX_BODY_BYTES / 2]);
    let body = concat(&[large.clone(), large, frame(6, 0, "")]);
    assert_eq!(response(header(None), Kind::Normal).deliveries(body).len(), 2);
}

/// The delivery has the received bytes as its body.
#[test]
fn a_message_that_cannot_be_read_is_undecodable() {
    let mut broken = BytesMut::from(&*frame(6, 0, ""));
    // Damage the byte with the length of the topic's name.
    let at = broken.len() - 9;
    broken[at] = 200;
    let broken = broken.freeze();
    let got =
        response(header(None), Kind::Normal).deliveries(concat(&[broken.clone(), frame(8, 0, "")]));
    assert_eq!(got.len(), 2);
    assert!(got[0].undecodable.is_some() && got[1].undecodable.is_none());
    assert_eq!((&got[0].message.body, &got[0].broker_count), (&broken, &BrokerCount::Unreported));
    assert_eq!(receipts(&got)[0], "5 1700000000123 30000 4 0 broker-0 0 6");
}

#[test]
fn garbage_is_ignored() {
    for body in [&b""[..], b"x", &[0; 3], &[0; 64], &[0x7f; 64], &[0xff; 64]] {
        let body = Bytes::copy_from_slice(body);
        assert!(response(header(None), Kind::Normal).deliveries(body).is_empty());
    }
    for list in ["", ";", " ", "0", "0 0", "x y z", "0 x 5;;1", "0 0 "] {
        let header = Header {
            start_offset_info: Some(list.into()),
            msg_offset_info: Some(list.into()),
            order_count_info: Some(list.into()),
            ..header(None)
        };
        assert!(response(header, Kind::Fifo).deliveries(frame(5, 0, "")).is_empty(), "{list:?}");
    }
}

/// C-6: the response has a count for the message or for its queue. The message's own properties are
/// ignored.
#[test]
fn c_6_the_fifo_count_comes_from_the_response() {
    // An entry is `MARKER KEY COUNT`. The marker 0 is the topic, and 1 its retry topic. The key is
    // a queue's number, or `qo0%5` for the message in queue 0 at offset 5, which this test
    // receives.
    for (counts, expected) in [
        (None, 0),
        (Some(""), 0),
        (Some("0 0 2"), 2),
        (Some("0 qo0%5 3;0 0 2"), 3),
        (Some("0 0 2;0 qo0%5 3"), 3),
        (Some("0 qo0%6 3;0 1 2"), 0),
        (Some("1 0 2"), 0),
    ] {
        let body = frame(5, 0, "RECONSUME_TIME\u{1}9\u{2}");
        let got = response(header(counts), Kind::Fifo).deliveries(body);
        assert_eq!(got[0].broker_count.count(), Count(expected), "{counts:?}");
    }
    for unusual in ["-1", "x", "2147483648"] {
        let got = response(header(Some(&format!("0 0 {unusual}"))), Kind::Fifo)
            .deliveries(frame(5, 0, ""));
        assert_eq!(got[0].broker_count, BrokerCount::Unreadable(unusual.to_owned()));
    }
}
