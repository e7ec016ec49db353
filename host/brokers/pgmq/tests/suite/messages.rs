//! Tests how messages are stored in the table, and that unusual bodies, headers and rows do no
//! harm.

use std::time::Duration;

use futures_util::future::join_all;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use pumphouse_contract::ports::PublishError;
use pumphouse_contract::{HeaderValue, Headers, Outgoing};
use pumphouse_pgmq::Order;
use pumphouse_test_support::{
    ack, any_copy, body, count, keyed, outgoing, reject, sample_message, sorted_headers,
};

use crate::common::{Fixture, bodies};

const MIB: usize = 1 << 20;

#[tokio::test]
async fn c_11_every_body_arrives_unchanged_and_json_stays_json() {
    let fixture = Fixture::new(Order::Unordered).await;
    let deep = "[".repeat(100_000) + &"]".repeat(100_000);
    let growing = format!("[{}1]", "1e999,".repeat(100));

    // The body, its JSON type in the table, and its encoding.
    let table: [(&[u8], _); _] = [
        (br#"{"a": 1}"#, "object"),
        (r#" {"bb":1.0e2, "a":-0,"a":"\u00e9\ud83d\ude00 é [1e99999"}"#.as_bytes(), "object"),
        (b"[1E+2,true ,1e-7 ]", "array"),
        (br#""text""#, "string"),
        (b"null", "null"),
        (b"", "string text"),
        ("plain \"é\"\n".as_bytes(), "string text"),
        (br#"{"a":"\u0000"}"#, "string text"),
        (br#"{"\ud800":1}"#, "string text"),
        (b"1e-99999", "string text"),
        (growing.as_bytes(), "string text"),
        (deep.as_bytes(), "string text"),
        (b"a\0b", "string base64"),
        (b"\xff\xfe", "string base64"),
    ];
    for (bytes, stored) in table {
        let message = Outgoing { body: bytes.to_vec().into(), ..Outgoing::default() };
        let id = fixture.sink.publish(message).await.unwrap();
        let format = "concat_ws(' ', jsonb_typeof(message), headers ->> 'pumphouse-encoding')";
        assert_eq!(fixture.select(&format!("SELECT {format} FROM pgmq.q_orders")).await, stored);

        let delivery = fixture.receive_one().await;
        assert_eq!((&delivery.message.id, &*delivery.message.body), (&id, bytes));
        assert!(delivery.message.headers.is_empty() && delivery.undecodable.is_none());
        ack(&*fixture.source, &delivery).await;
    }
}

#[tokio::test]
async fn a_message_that_was_changed_in_the_table_arrives_changed() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.sink.publish(outgoing(r#"{"a":1}"#)).await.unwrap();

    fixture.execute(r#"UPDATE pgmq.q_orders SET message = '{"a":2}'"#).await;
    assert_eq!(body(&fixture.receive_one().await), r#"{"a": 2}"#);
}

#[tokio::test]
async fn c_11_a_copy_keeps_any_headers_key_and_body() {
    let fixture = Fixture::new(Order::Unordered).await;
    let numbers = ["-0", "-0.0", "1e3", "1.50", "-7", "01", " 1", "1.", "-"];
    let numbers = numbers.map(|number| (number, HeaderValue::Number(number.into())));
    let names = ["x-pgmq-group", "pumphouse-body", "\0"].map(|name| (name, "value".into()));
    let unusual = Outgoing {
        headers: numbers.into_iter().chain(names).collect(),
        content_type: Some("text/plain".into()),
        ..keyed("{}", "a\0")
    };

    let (strategy, mut runner) = (any_copy(), TestRunner::default());
    let copies = (0..30).map(|_| strategy.new_tree(&mut runner).unwrap().current());
    let sent = Vec::from_iter(copies.chain([unusual]));
    // Concurrent publishes share statements, and each must still get the right message id.
    let ids = join_all(sent.iter().map(|copy| fixture.sink.publish(copy.clone()))).await;

    let received = fixture.receive().await;
    for (sent, id) in sent.iter().zip(ids) {
        let id = id.unwrap();
        let copy = &received.iter().find(|it| it.message.id == id).unwrap().message;
        assert_eq!(sorted_headers(&copy.headers), sorted_headers(&sent.headers));
        assert_eq!((&copy.body, &copy.ordering_key), (&sent.body, &sent.ordering_key));
        assert_eq!(copy.content_type, sent.content_type);
    }
}

#[tokio::test]
async fn c_11_a_rejection_whose_text_contains_nul_arrives() {
    let fixture = Fixture::new(Order::Unordered).await;
    let message = sample_message([("type", "a\0")].into_iter().collect());
    fixture.sink.publish(message).await.unwrap();

    fixture.sink.publish(reject(&fixture.receive_one().await, "bad\0byte")).await.unwrap();
    let copy = fixture.receive_one().await.message;
    assert_eq!(copy.headers.text("rejectionMessage"), Some("bad\u{fffd}byte"));
    assert_eq!(copy.headers.text("type"), Some("a\0"));
}

#[tokio::test]
async fn a_forged_list_of_json_headers_adds_no_field_and_no_huge_number() {
    let fixture = Fixture::new(Order::Unordered).await;
    let headers = [("a", r#"1, "c": 2"#), ("b", "1e99999")];
    let mut message = sample_message(Headers::from_iter(headers));
    message.headers.set("pumphouse-json-headers", r#"["a", "b"]"#);

    fixture.sink.publish(message).await.unwrap();
    assert_eq!(fixture.receive_one().await.message.headers, Headers::from_iter(headers));
}

#[tokio::test]
async fn unusual_rows_do_not_stop_the_queue() {
    let fixture = Fixture::new(Order::ByKey).await;
    fixture
        .execute(
            r#"INSERT INTO pgmq.q_orders (vt, read_ct, enqueued_at, message, headers) VALUES
            ('-infinity', 2147483647, 'infinity', NULL, '7'),
            (now(), -5, '-infinity', '1', '["pumphouse-body"]'),
            (now(), 0, now(), '2', '{"pumphouse-body": 1, "x-pgmq-group": null}'),
            (now(), 0, now(), '3', '{"pumphouse": "own", "x-pgmq-group": 7}'),
            (now(), 0, now(), '"?"', '{"pumphouse-encoding": "base64"}'),
            (now(), 0, now(), '5', '{"pumphouse-encoding": "text"}')"#,
        )
        .await;
    assert_eq!(fixture.sink.depth().await.unwrap().messages, Some(6));

    let all = fixture.receive().await;
    assert_eq!(bodies(&all), ["", "1", "2", "3", "\"?\"", "5"]);
    assert_eq!((count(&all[0]).0, count(&all[1]).0), (2_147_483_646, 0));
    assert_eq!(all[0].message.headers.text("headers"), Some("7"));
    assert_eq!(all[2].message.ordering_key, None);
    assert_eq!(all[3].message.ordering_key.as_deref(), Some("7"));
    assert_eq!(all[3].message.headers.text("pumphouse"), Some("own"));

    for (index, delivery) in all.iter().enumerate() {
        assert_eq!(delivery.undecodable.is_some(), index >= 4, "{delivery:?}");
        ack(&*fixture.source, delivery).await;
    }
}

#[tokio::test]
async fn a_sink_accepts_exactly_what_a_source_can_read() {
    let fixture = Fixture::new(Order::Unordered).await;
    let sized = |body: usize, headers: usize| {
        let value = "x".repeat(headers - r#"{"a": "", "b": "\n"}"#.len());
        let headers = Headers::from_iter([("a", value.as_str()), ("b", "\n")]);
        Outgoing { headers, ..outgoing(&format!("\"{}\"", "x".repeat(body - 2))) }
    };

    fixture.sink.publish(sized(8 * MIB, MIB)).await.unwrap();
    assert_eq!(fixture.receive_one().await.message.body.len(), 8 * MIB);

    let late = Outgoing { delay: Some(Duration::MAX), ..outgoing("") };
    for (message, problem) in [
        (sized(8 * MIB + 1, 99), "body too large"),
        (sized(9, MIB + 1), "headers too large"),
        (late, "delay too long"),
    ] {
        assert!(fixture.sink.check(&message).unwrap_err().to_string().starts_with(problem));
        assert!(matches!(fixture.sink.publish(message).await, Err(PublishError::Refused(..))));
    }
}

#[tokio::test]
async fn a_constraint_or_a_trigger_refuses_only_its_own_message() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture
        .execute(
            "ALTER TABLE pgmq.q_orders ADD CHECK (message <> '2');
             CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
             CREATE TRIGGER skip BEFORE INSERT ON pgmq.q_orders FOR EACH ROW
                 WHEN (NEW.message = '4') EXECUTE FUNCTION skip()",
        )
        .await;

    for pair in [["2", "1"], ["4", "3"]] {
        let results = join_all(pair.map(|body| fixture.sink.publish(outgoing(body)))).await;
        assert!(matches!(*results, [Err(PublishError::Refused(..)), Ok(_)]), "{results:?}");
    }
    // "3" arrives twice. Unlike the constraint, the trigger doesn't roll back the rest of its
    // batch, and the host then sends each message of that batch again.
    assert_eq!(bodies(&fixture.receive().await), ["1", "3", "3"]);
}
