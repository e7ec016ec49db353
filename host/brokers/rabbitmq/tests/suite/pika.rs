//! Exchanges messages with pika, a Python client of AMQP 0-9-1, to test that properties and headers
//! survive the conversion to and from AMQP 1.0.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::copy::for_handler;
use pumphouse_contract::{HeaderValue, Headers, Outgoing, Timestamp};
use pumphouse_test_brokers::RabbitMq;
use pumphouse_test_support::{outgoing, reject, release, sorted_headers};
use serde_json::{Value, json};

use crate::common::{CLASSIC, Setup, assert_says, next, server, wait_for_depth};

const BOUND: &str =
    "source.rabbitmq.exchange = 'QUEUE-shop'\nsource.rabbitmq.routing_keys = ['order.*']";

/// Publishes a message with every property, and with headers of every type.
async fn publish(server: &RabbitMq, setup: &Setup) {
    let code = r#"
import datetime
headers = {
    'text': 'blå', 'long': 'x' * 5000, 'number': -7, 'flag': True, 'nothing': None,
    'bytes': b'\xff\x00', 'time': datetime.datetime(2026, 1, 2), 'table': {'a': 1}, 'array': [1],
    'x-table': {'a': [1, 'b']}, 'x-delivery-count': 99, 'CC': ['QUEUE-dead'],
}
properties = pika.BasicProperties(
    message_id='m-1', correlation_id='c-1', reply_to='answers/é', content_type='text/plain',
    content_encoding='gzip', type='ordér', app_id='shop', user_id='guest', priority=3,
    expiration='600000', timestamp=1700000000, delivery_mode=2, headers=headers)
channel.basic_publish('QUEUE-shop', 'order.placed', b'\x00\xff', properties)"#;
    server.pika(&code.replace("QUEUE", &setup.queue)).await.unwrap();
}

/// Takes one message from the queue with pika, and returns its properties and its body as JSON.
/// Values that JSON can't represent are strings in Python's notation.
async fn read(server: &RabbitMq, queue: &str) -> Value {
    let code = format!(
        "_, properties, body = channel.basic_get('{queue}', auto_ack=True)\n\
         print(json.dumps(dict(vars(properties), body=body), default=repr))"
    );
    serde_json::from_str(&server.pika(&code).await.unwrap()).unwrap()
}

#[track_caller]
fn assert_includes(actual: &Value, expected: &Value) {
    for (name, value) in expected.as_object().unwrap() {
        assert_eq!(&actual[name], value, "{name} in {actual}");
    }
}

/// The body and the properties from `publish` that each copy of that message must still have.
fn properties() -> Value {
    json!({
        "body": r"b'\x00\xff'", "correlation_id": "c-1", "reply_to": "answers/é", "type": "ordér",
        "content_type": "text/plain", "content_encoding": "gzip", "app_id": "shop", "priority": 3,
        "delivery_mode": 2,
    })
}

#[tokio::test]
async fn a_message_arrives_whole_except_for_tables_and_arrays() {
    let server = server().await;
    let setup = Setup::new(&server, BOUND);
    let source = setup.connect().await.source().await;
    publish(&server, &setup).await;

    let texts = [
        ("text", "blå"),
        ("long", &"x".repeat(5_000)),
        ("flag", "true"),
        ("nothing", ""),
        ("time", "2026-01-02T00:00:00.000Z"),
        ("x-table", r#"{"a":[1,"b"]}"#),
        ("x-cc", &format!("[\"{}-dead\"]", setup.queue)),
        ("amqp-correlation-id", "c-1"),
        ("amqp-reply-to", "answers/é"),
        ("amqp-content-encoding", "gzip"),
        ("amqp-type", "ordér"),
        ("amqp-app-id", "shop"),
        ("amqp-user-id", "guest"),
        ("amqp-priority", "3"),
        ("amqp-expiration", "600000"),
        ("amqp-exchange", &format!("{}-shop", setup.queue)),
        ("amqp-routing-key", "order.placed"),
    ];
    let mut expected: Headers = texts.into_iter().collect();
    expected.set("number", HeaderValue::Number("-7".into()));
    expected.set("bytes", HeaderValue::Binary(Bytes::from_static(b"\xff\x00")));

    let delivery = next(&*source).await;
    let message = for_handler(&delivery.message, "", false);
    assert_eq!(sorted_headers(&message.headers), sorted_headers(&expected));
    assert_eq!((&*message.id, &*message.body), ("m-1", &b"\x00\xff"[..]));
    assert_eq!(message.content_type.as_deref(), Some("text/plain"));
    assert_eq!(message.published_at, Some(Timestamp(1_700_000_000_000)));
    assert_eq!(delivery.broker_count.count().0, 0);
}

#[tokio::test]
async fn c_11_pika_reads_a_dead_letter_that_does_not_expire() {
    let server = server().await;
    let setup = Setup::new(&server, BOUND);
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.dead_letter_sink().await.unwrap());
    publish(&server, &setup).await;
    sink.publish(reject(&next(&*source).await, &"é".repeat(100_000))).await.unwrap();

    let copy = read(&server, &format!("{}-dead", setup.queue)).await;
    assert_includes(&copy, &properties());
    assert_includes(&copy, &json!({ "expiration": null }));
    let headers = json!({
        "rejectionReason": "Unacceptable", "originalMessageId": "m-1", "deliveryCount": "1",
        "text": "blå", "number": -7, "amqp-routing-key": "order.placed", "amqp-user-id": "guest",
    });
    assert_includes(&copy["headers"], &headers);
    let age = Duration::from_secs(copy["timestamp"].as_u64().unwrap());
    assert!(std::time::UNIX_EPOCH + age <= std::time::SystemTime::now());
}

#[tokio::test]
async fn c_11_headers_keep_their_types_through_a_dead_letter_and_a_redrive() {
    let server = server().await;
    let setup = Setup::new(&server, BOUND);
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.dead_letter_sink().await.unwrap());
    assert_eq!(source.topic().unwrap(), format!("{}-shop", setup.queue));
    publish(&server, &setup).await;
    let sent = read(&server, &setup.queue).await;

    publish(&server, &setup).await;
    sink.publish(reject(&next(&*source).await, "")).await.unwrap();
    let letter = next(&*host.dead_letter_reader().await.unwrap().source).await.message;
    assert_eq!(letter.headers.text("originalMessageType"), Some("ordér"));
    host.sink().await.publish((*letter).clone().into()).await.unwrap();

    let copy = read(&server, &setup.queue).await;
    assert_includes(&copy, &properties());
    for name in ["text", "long", "number", "flag", "nothing", "bytes", "time", "x-table"] {
        assert_eq!(copy["headers"].get(name), Some(&sent["headers"][name]), "{name}");
    }
    assert_eq!(copy["headers"].get("pumphouse-amqp"), None);
    assert_eq!(server.depth(&format!("{}-dead", setup.queue)).await.unwrap(), 1);
}

#[tokio::test]
async fn a_republished_message_is_the_same_and_reaches_no_other_queue() {
    let server = server().await;
    let setup = Setup::new(&server, &format!("{BOUND}\n{CLASSIC}"));
    let host = setup.connect().await;
    let source = host.source().await;
    host.dead_letter_sink().await.unwrap();
    publish(&server, &setup).await;

    let first = next(&*source).await;
    release(&*source, &first, Duration::ZERO).await;
    let second = next(&*source).await;
    let mut expected = first.message.headers.clone();
    expected.remove("x-cc");
    expected.remove("amqp-user-id");
    expected.set("amqp-original-user-id", "guest");
    assert_eq!(sorted_headers(&second.message.headers), sorted_headers(&expected));
    release(&*source, &second, Duration::from_secs(600)).await;
    source.close().await;

    wait_for_depth(&server, &setup.queue, 1).await;
    let copy = read(&server, &setup.queue).await;
    assert_includes(&copy, &properties());
    assert_includes(&copy, &json!({ "message_id": "m-1", "timestamp": 1_700_000_000 }));
    assert_includes(&copy["headers"], &json!({ "flag": true, "x-table": { "a": [1, "b"] } }));
    assert_eq!(server.depth(&format!("{}-dead", setup.queue)).await.unwrap(), 0);
}

#[tokio::test]
async fn a_handler_cannot_break_other_clients_or_reach_other_queues() {
    let server = server().await;
    let setup = Setup::new(&server, "");
    let host = setup.connect().await;
    host.source().await;
    let (sink, _) = (host.sink().await, host.dead_letter_sink().await.unwrap());

    let (other, long) = (format!("{}-dead", setup.queue), "x".repeat(300));
    let headers =
        [("x-cc", &other), ("CC", &other), ("amqp-type", &long), ("amqp-user-id", &other)];
    let headers = headers.into_iter().map(|(name, value)| (name, value.as_str())).collect();
    sink.publish(Outgoing { headers, content_type: Some(long.clone()), ..outgoing("a") })
        .await
        .unwrap();

    let message = read(&server, &setup.queue).await;
    assert_includes(&message["headers"], &json!({ "amqp-type": long, "content-type": long }));
    assert_eq!(server.depth(&other).await.unwrap(), 0);

    let headers = [("large", "x".repeat(128 << 10))].into_iter().collect();
    assert_says(
        &sink.check(&Outgoing { headers, ..outgoing("a") }).unwrap_err(),
        "the headers have",
    );
}

#[tokio::test]
async fn a_sender_cannot_forge_its_user_or_its_routing_key() {
    let server = server().await;
    let setup = Setup::new(&server, BOUND);
    let source = setup.connect().await.source().await;
    let code = r"
names = ['amqp-user-id', 'x-pumphouse-user-id', 'amqp-routing-key', 'x-pumphouse-routing-key',
    'x-routing-key', 'rejectionReason']
headers = {name: 'admin' for name in names} | {'x-exchange': ''}
channel.basic_publish('QUEUE-shop', 'order.placed', 'a', pika.BasicProperties(headers=headers))";
    server.pika(&code.replace("QUEUE", &setup.queue)).await.unwrap();

    let headers = &next(&*source).await.message.headers;
    assert_eq!(headers.text("amqp-user-id"), None);
    assert_eq!(headers.text("amqp-routing-key"), Some("order.placed"));
}

#[tokio::test]
async fn a_deeply_nested_header_arrives_as_bytes() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    // RabbitMQ sends nothing while it encodes this header, which takes it about ten seconds.
    setup.broker.max_silence = std::time::Duration::from_mins(2);
    let source = setup.connect().await.source().await;
    let code = r"
import sys
sys.setrecursionlimit(100_000)
pika.data._MAX_FIELD_NESTING_DEPTH = 100_000
nested = []
for _ in range(20_000): nested = [nested]
channel.basic_publish('', 'QUEUE', 'a', pika.BasicProperties(headers={'x-deep': nested}))";
    server.pika(&code.replace("QUEUE", &setup.queue)).await.unwrap();

    let delivery = next(&*source).await;
    let header = delivery.message.headers.get("x-deep").unwrap();
    assert!(matches!(header, HeaderValue::Binary(bytes) if bytes.len() > 100_000));
}
