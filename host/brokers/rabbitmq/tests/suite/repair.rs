//! Tests the repair of messages of AMQP 0-9-1 that RabbitMQ can't convert to AMQP 1.0. Such a
//! message crashes the session, which also requeues its *neighbours*: the valid messages that were
//! being delivered with it.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::Source;
use pumphouse_contract::{Delivery, HeaderValue};
use pumphouse_test_brokers::RabbitMq;
use pumphouse_test_support::{body, eventually_some, request};

use crate::access::{permit, sign_in};
use crate::common::{CLASSIC, LEASE, Setup, assert_says, next, server, wait_for_depth};

const DECIMAL: &str = "send('decimal', headers={'d': Decimal('1.5')})";
const TEN_GOOD: &str = "for n in range(10): send(str(n), message_id=str(n))";

/// Runs Python code in which `send(body, **properties)` publishes to the queue.
async fn send(server: &RabbitMq, queue: &str, lines: &[&str]) {
    let code = format!(
        "from decimal import Decimal\n\
         def send(body, exchange='', **properties): \
         channel.basic_publish(exchange, 'QUEUE', body, pika.BasicProperties(**properties))\n{}",
        lines.join("\n")
    );
    server.pika(&code.replace("QUEUE", queue)).await.unwrap();
}

/// Asks for up to 100 messages, so that the crash on a faulty message also hits its neighbours.
async fn receive(source: &dyn Source) -> Result<Vec<Delivery>, String> {
    let result = source.receive(request(100, Duration::from_millis(100), LEASE)).await;
    result.map_err(|error| error.to_string())
}

/// Returns this many messages by their bodies, and leaves them unsettled.
async fn receive_all(source: &dyn Source, count: usize) -> BTreeMap<String, Delivery> {
    let mut all = BTreeMap::new();
    let has_all = async || {
        all.extend(receive(source).await.unwrap().into_iter().map(|it| (body(&it).to_owned(), it)));
        (all.len() == count).then_some(())
    };
    eventually_some("all messages", has_all).await;
    all
}

async fn wait_for_error(source: &dyn Source, text: &str) {
    eventually_some(text, async || receive(source).await.err().filter(|it| it.contains(text)))
        .await;
}

#[tokio::test]
async fn each_kind_of_fault_is_repaired_and_keeps_its_value() {
    let code = r"
send('decimal', 'QUEUE-shop', headers={'d': Decimal('-0.05'), 'n': 7, 'CC': ['QUEUE-dead']},
    user_id='guest', priority=1, timestamp=5, app_id='shop')
send('nested', headers={'x-d': {'a': [Decimal('1.5')]}})
deep = Decimal(1)
for _ in range(20): deep = [deep]
send('deep', headers={'x-d': deep})
send('{}', type='amqp-1.0')
send('reply', reply_to=b'\xe9')
send('id', message_id='urn:uuid:' + 'z' * 36)
send('correlation', correlation_id='urn:uuid:' + '-' * 36)
send('section', headers={'x-amqp-1.0-footer': 'a'})
texts = ['content_type', 'content_encoding', 'type', 'app_id', 'correlation_id', 'message_id']
send('harmless', headers={b'\xff': 1, b'x-\xff': {b'\xff': None}}, timestamp=2**64 - 1,
    reply_to='é', **{name: b'\xff' for name in texts})";
    let server = server().await;
    let keys = "source.rabbitmq.exchange = 'QUEUE-shop'\nsource.rabbitmq.routing_keys = ['#']";
    let setup = Setup::new(&server, &format!("{keys}\n{CLASSIC}"));
    let host = setup.connect().await;
    let (source, _) = (host.source().await, host.dead_letter_sink().await.unwrap());
    send(&server, &setup.queue, &[code]).await;

    let all = receive_all(&*source, 9).await;
    for (body, name, value) in [
        ("decimal", "d", "-0.05"),
        ("decimal", "n", "7"),
        ("decimal", "amqp-app-id", "shop"),
        ("decimal", "amqp-original-user-id", "guest"),
        ("decimal", "amqp-routing-key", &setup.queue),
        ("nested", "x-d", r#"{"a":["1.5"]}"#),
        ("{}", "amqp-type", "amqp-1.0"),
        ("correlation", "amqp-correlation-id", &format!("urn:uuid:{}", "-".repeat(36))),
        ("section", "amqp-1.0-footer", "a"),
    ] {
        assert_eq!(all[body].message.headers.text(name), Some(value), "{name} of {body}");
    }
    let reply_to = all["reply"].message.headers.get("amqp-reply-to");
    assert_eq!(reply_to, Some(&HeaderValue::Binary(Bytes::from_static(b"\xe9"))));
    assert_eq!(all["id"].message.id, format!("urn:uuid:{}", "z".repeat(36)));
    assert_eq!(server.depth(&format!("{}-dead", setup.queue)).await.unwrap(), 0);
}

#[tokio::test]
async fn the_neighbours_arrive_and_only_the_crash_counts_for_them() {
    let server = server().await;
    let setup = Setup::with_default_limit(&server, "max_deliveries = 10").await;
    let source = setup.connect().await.source().await;
    send(&server, &setup.queue, &[DECIMAL, TEN_GOOD]).await;

    let all = receive_all(&*source, 11).await;
    assert_eq!(all["decimal"].message.headers.text("d"), Some("1.5"));
    assert_eq!(all["0"].broker_count.count().0, 1);
    wait_for_depth(&server, &setup.queue, 11).await;
}

#[tokio::test]
async fn a_repair_pushes_no_neighbour_over_the_limit() {
    let server = server().await;
    let setup =
        Setup::new(&server, "native = { delivery_limit = 1, dead_letter.queue = 'QUEUE-dead' }");
    let source = setup.connect().await.source().await;
    send(&server, &setup.queue, &[DECIMAL, TEN_GOOD]).await;

    receive_all(&*source, 11).await;
}

#[tokio::test]
async fn the_host_stops_before_failing_repairs_make_the_limit_drop_messages() {
    let server = server().await;
    let setup = Setup::with_default_limit(&server, "max_deliveries = 10").await;
    let source = setup.connect().await.source().await;
    // The repair turns decimals into text. These headers then no longer fit into a frame, so each
    // repair fails.
    let too_large = "send('a', headers={str(n): Decimal('1e-255') for n in range(1000)})";
    send(&server, &setup.queue, &[too_large, TEN_GOOD]).await;

    wait_for_error(&*source, "the host has stopped receiving").await;
    for _ in 0..25 {
        assert_says(&receive(&*source).await.unwrap_err(), "remove the message with a client");
    }
    wait_for_depth(&server, &setup.queue, 11).await;
}

#[tokio::test]
async fn dead_letters_are_repaired_as_soon_as_the_user_may_write() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    let (user, _file) = sign_in(&server, &mut setup).await;
    let host = setup.connect().await;
    host.dead_letter_sink().await.unwrap();
    let reader = host.dead_letter_reader().await.unwrap().source;
    send(&server, &format!("{}-dead", setup.queue), &[DECIMAL, TEN_GOOD]).await;

    permit(&server, &user, ["", "", ".*"]).await;
    wait_for_error(&*reader, "write access to exchange 'amq.default'").await;
    permit(&server, &user, ["", ".*", ".*"]).await;
    receive_all(&*reader, 11).await;
}

#[tokio::test]
async fn a_body_that_only_looks_valid_is_repaired_in_the_second_pass() {
    let server = server().await;
    let setup = Setup::new(&server, CLASSIC);
    let source = setup.connect().await.source().await;
    // The body is a well-formed AMQP 1.0 section with a list, but the list's item has no known
    // type.
    let code = r"send(b'\x00\x53\x77\xc0\x02\x01\x01', type='amqp-1.0')";
    send(&server, &setup.queue, &[code]).await;

    wait_for_error(&*source, "found none that it can repair").await;
    assert_eq!(*next(&*source).await.message.body, *b"\x00\x53\x77\xc0\x02\x01\x01");
}
