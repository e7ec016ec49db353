use std::time::Duration;

use pumphouse_contract::{Count, Mono};

use super::*;

const LEASE: Lease = Lease { received: Mono(Duration::ZERO), until: Mono(Duration::ZERO) };

pub(crate) fn frame(properties: &[(&str, &str)], body: &str) -> Frame {
    let text = |it: &str| CheetahString::from_slice(it);
    Frame {
        store_size: 0,
        magic_code: 0,
        body_crc: 0,
        queue_id: 3,
        flag: 0,
        queue_offset: 7,
        commit_log_offset: 255,
        sys_flag: 0,
        born_timestamp: 1_700_000_000_000,
        born_host: ([127, 0, 0, 1], 1).into(),
        store_timestamp: 0,
        store_host: ([127, 0, 0, 1], 10_911).into(),
        reconsume_times: 0,
        prepared_transaction_offset: 0,
        body: Bytes::copy_from_slice(body.as_bytes()),
        topic: text("orders"),
        properties_string: text(""),
        properties: properties.iter().map(|(name, it)| (text(name), text(it))).collect(),
    }
}

fn read(frame: Frame, reconsume_times: i32, kind: Kind) -> Delivery {
    let frame = Frame { reconsume_times, ..frame };
    to_delivery(frame, broker_count(reconsume_times), "receipt".into(), LEASE, kind)
}

const NORMAL: Kind = Kind::Normal;

#[test]
fn c_6_the_count_comes_from_reconsume_times() {
    for (wire, presented) in [(0, 0), (1, 1), (16, 16), (i32::MAX, 2_147_483_647)] {
        let broker_count = broker_count(wire);
        assert_eq!(broker_count.count(), Count(presented), "{wire}");
        assert!(matches!(broker_count, BrokerCount::Approximate(_)), "{wire}");
    }
    for unusual in [-1, i32::MIN] {
        assert_eq!(broker_count(unusual), BrokerCount::Unreadable(unusual.to_string()));
    }
}

#[test]
fn c_11_two_messages_with_the_same_id_have_different_positions() {
    let [one, other] = [255, 256].map(|commit_log_offset| {
        read(Frame { commit_log_offset, ..frame(&[("UNIQ_KEY", "the-id")], "a") }, 0, NORMAL)
    });

    assert_eq!(one.message, other.message);
    assert_ne!(one.position, other.position);
}

/// RocketMQ's own properties don't become headers. Neither do properties that look like any
/// broker's delivery counter (C-6).
#[test]
fn c_6_system_properties_are_not_headers() {
    let properties = [
        ("UNIQ_KEY", "the-id"),
        ("__SHARDINGKEY", "group"),
        ("POP_CK", "0 1 2 3 0 b 0 0"),
        ("1ST_POP_TIME", "1700000000500"),
        ("RECONSUME_TIME", "9"),
        ("ApproximateReceiveCount", "9"),
        ("googclient_deliveryattempt", "9"),
        ("REAL_TOPIC", "other"),
        ("TAGS", "new"),
        ("KEYS", "one two"),
        ("b", "2"),
        ("a", "1"),
        ("pumphouse", "{}"),
        ("content-type", "text/plain"),
    ];
    let got = read(frame(&properties, "body"), 2, NORMAL);
    let message = &got.message;
    assert_eq!((message.id.as_str(), &*message.body), ("the-id", b"body".as_slice()));
    let headers: Vec<_> = message.headers.iter().map(|(name, it)| (name, it.as_str())).collect();
    let expected =
        [("KEYS", "one two"), ("TAGS", "new"), ("a", "1"), ("b", "2"), ("pumphouse", "{}")];
    assert_eq!(headers, expected.map(|(name, text)| (name, Some(text))));
    assert_eq!(message.content_type.as_deref(), Some("text/plain"));
    assert_eq!(message.ordering_key.as_deref(), Some("group"));
    assert_eq!(message.published_at, Some(Timestamp(1_700_000_000_000)));
    assert_eq!((got.broker_count.count(), got.undecodable), (Count(2), None));
    assert_eq!(got.receipt, Receipt::from("receipt".to_owned()));
}

/// The broker adds the time of the first delivery when it redelivers a message of a normal topic.
/// `retry.window` counts from that time (S-3).
#[test]
fn s_3_only_redeliveries_on_normal_topics_have_a_first_receive_time() {
    let fifo = Kind::Fifo;
    let at = Some(Timestamp(1_700_000_000_500));
    for (times, kind, expected) in
        [(0, NORMAL, None), (1, NORMAL, at), (5, NORMAL, at), (1, fifo, None)]
    {
        let frame = frame(&[("1ST_POP_TIME", "1700000000500")], "body");
        assert_eq!(read(frame, times, kind).first_received_at, expected, "{times} {kind:?}");
    }
    assert_eq!(read(frame(&[("1ST_POP_TIME", "x")], ""), 1, NORMAL).first_received_at, None);
}

#[test]
fn a_message_without_an_id_gets_its_offset_id() {
    let got = read(frame(&[], "body"), 0, NORMAL);
    assert_eq!(got.message.id, "7F00000100002A9F00000000000000FF");
    assert_eq!(got.message.ordering_key, None);
    let before = Frame { born_timestamp: -1, ..frame(&[("__SHARDINGKEY", "")], "") };
    let got = read(before, 0, NORMAL);
    assert_eq!((got.message.published_at, got.message.ordering_key.as_ref()), (None, None));
}

#[test]
fn rocketmq_trace_context_becomes_traceparent() {
    const CONTEXT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let headers = |properties: &[(&str, &str)]| {
        let got = read(frame(properties, ""), 0, NORMAL);
        let headers = got.message.headers.iter();
        headers
            .map(|(name, it)| format!("{name}={}", it.as_str().unwrap_or("")))
            .collect::<Vec<_>>()
    };
    let copied = ["TRACE_CONTEXT", "traceparent"].map(|name| format!("{name}={CONTEXT}"));
    assert_eq!(headers(&[("TRACE_CONTEXT", CONTEXT)]), copied);
    assert_eq!(headers(&[("TRACE_CONTEXT", "x")]), ["TRACE_CONTEXT=x"]);
    let both = headers(&[("TRACE_CONTEXT", CONTEXT), ("traceparent", "mine")]);
    assert_eq!(both, [format!("TRACE_CONTEXT={CONTEXT}"), "traceparent=mine".to_owned()]);
}

/// The delivery has the properties, and the body as received.
#[test]
fn a_body_that_cannot_be_read_is_undecodable() {
    let compressed = MessageSysFlag::COMPRESSED_FLAG | MessageSysFlag::COMPRESSION_ZLIB_TYPE;
    for sys_flag in [compressed, BATCH_FLAGS] {
        let frame = Frame { sys_flag, ..frame(&[("UNIQ_KEY", "the-id"), ("a", "1")], "nonsense") };
        let got = read(frame, 1, NORMAL);
        assert!(got.undecodable.is_some(), "{sys_flag}");
        assert_eq!((&*got.message.id, &*got.message.body), ("the-id", b"nonsense".as_slice()));
        assert_eq!(
            (got.message.headers.text("a"), got.broker_count.count()),
            (Some("1"), Count(1))
        );
    }
}

/// Headers that can't be properties, such as the reserved `WAIT`, are stored as JSON in the
/// property `pumphouse`. A space stands for an empty body.
#[test]
fn c_7_copies_are_unpacked() {
    let properties = [
        ("rejectionReason", "DeliveryError"),
        ("pumphouse", r#"{"headers":[["WAIT","String","x"]]}"#),
        ("pumphouse-encoding", "empty"),
    ];
    let got = read(frame(&properties, " "), 0, NORMAL);
    assert_eq!(got.message.headers.text("WAIT"), Some("x"));
    assert_eq!(got.message.headers.get("pumphouse"), None);
    assert!(got.message.body.is_empty());
}
