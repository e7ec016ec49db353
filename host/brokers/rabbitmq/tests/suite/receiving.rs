//! Tests receiving: credit, delays, large messages, and messages without ids.

use std::time::{Duration, Instant};

use pumphouse_broker_common::delay_queue::MAX_MESSAGES;
use pumphouse_contract::ports::{PublishError, Source};
use pumphouse_contract::{BrokerCount, Count, Outgoing};
use pumphouse_test_support::{
    ack, body, count, eventually, eventually_some, outgoing, release, request, within_a_minute,
};
use serde_json::json;

use crate::common::{CLASSIC, LEASE, Setup, assert_says, next, poll, server, wait_for_depth};

const LONG_WAIT: Duration = Duration::from_secs(600);

#[tokio::test]
async fn c_18_the_host_takes_only_what_its_receives_ask_for() {
    let server = server().await;
    for keys in ["", CLASSIC] {
        let host = Setup::new(&server, keys).connect().await;
        let (source, other) = (host.source().await, host.source().await);
        assert!(poll(&*source, 10).await.unwrap().is_empty());
        host.send(&["a", "b", "c"]).await;

        // The empty receive has left no credit behind.
        assert_eq!(body(&next(&*other).await), "a");
        assert_eq!(body(&next(&*source).await), "b");
        assert_eq!(body(&next(&*other).await), "c");
    }
}

#[tokio::test]
async fn a_pause_ends_the_wait_and_returns_buffered_messages_without_counting() {
    let server = server().await;
    let host = Setup::new(&server, "").connect().await;
    let source = host.source().await;
    let pause = async { source.set_paused(true) };
    let waiting = source.receive(request(1, LONG_WAIT, LEASE));
    assert!(within_a_minute(async { tokio::join!(waiting, pause) }).await.0.unwrap().is_empty());
    source.set_paused(false);

    host.send(&["a"]).await;
    source.receive(request(2, LONG_WAIT, LEASE)).await.unwrap();
    host.send(&["b"]).await;
    eventually("the unused credit brings a message", || source.buffered() == 1).await;
    source.set_paused(true);

    let delivery = next(&*host.source().await).await;
    assert_eq!((body(&delivery), count(&delivery)), ("b", Count(0)));
}

#[tokio::test]
async fn large_messages_wait_at_the_server_while_the_host_has_enough() {
    const MESSAGES: usize = 30;
    let server = server().await;
    for keys in ["", CLASSIC] {
        let host = Setup::new(&server, keys).connect().await;
        let source = host.source().await;
        host.send(&[&*"x".repeat(2 << 20); MESSAGES]).await;

        // This receive grants credit for all 30 messages. But the host stops RabbitMQ once it has
        // buffered 8 MiB, and at most 8 MiB more can be in flight by then.
        let first = source.receive(request(MESSAGES, LONG_WAIT, LEASE)).await.unwrap();
        eventually("a full inbox", || source.buffered() >= 4).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(first.len() <= 8 && source.buffered() <= 8, "{}", source.buffered());
        for delivery in &first {
            ack(&*source, delivery).await;
        }

        let mut deliveries = Vec::new();
        for _ in 0..10 {
            deliveries.push(next(&*source).await);
        }
        // A pause also returns the messages that RabbitMQ has assigned to this host, but not yet
        // sent.
        source.set_paused(true);
        let other = host.source().await;
        assert!(deliveries.iter().all(|delivery| count(delivery) == Count(0)));
        while first.len() + deliveries.len() < MESSAGES {
            deliveries.push(next(&*other).await);
        }
    }
}

#[tokio::test]
async fn many_concurrent_messages_arrive_once() {
    const MESSAGES: usize = 1_000;
    let server = server().await;
    let setup = Setup::new(&server, "");
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);

    // More than RabbitMQ's credit and its window allow at a time.
    let publishes = (0..MESSAGES).map(|number| sink.publish(outgoing(&number.to_string())));
    futures_util::future::try_join_all(publishes).await.unwrap();

    let mut numbers: Vec<usize> = Vec::new();
    while numbers.len() < MESSAGES {
        let receives = [7, 200, 256].map(|max| poll(&*source, max));
        let batch = futures_util::future::try_join_all(receives).await.unwrap().concat();
        futures_util::future::join_all(batch.iter().map(|it| ack(&*source, it))).await;
        numbers.extend(batch.iter().map(|it| body(it).parse::<usize>().unwrap()));
    }
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(0..MESSAGES));
    wait_for_depth(&server, &setup.queue, 0).await;
}

#[tokio::test]
async fn a_delay_lasts_at_most_half_of_the_consumer_timeout() {
    let server = server().await;
    let arguments = json!({ "x-consumer-timeout": 4_000, "x-delivery-limit": -1 });
    let host = Setup::existing(&server, arguments, "").await.connect().await;
    let source = host.source().await;
    assert_eq!(source.capabilities().max_delay, Duration::from_secs(2));
    host.send(&["late"]).await;

    let (delivery, delay) = (next(&*source).await, Duration::from_secs(2));
    let released_at = Instant::now();
    release(&*source, &delivery, delay).await;
    let again = next(&*source).await;
    assert!(released_at.elapsed() >= delay);
    assert_eq!((body(&again), count(&again)), ("late", Count(1)));

    host.send(&["next"]).await;
    assert_eq!(body(&next(&*source).await), "next");
}

#[tokio::test]
async fn restarts_neither_end_a_delay_nor_count() {
    const DELAY: Duration = Duration::from_secs(8);
    let server = server().await;
    // RabbitMQ counts each restart as a delivery. Two restarts bring a message near this limit, and
    // six would exceed it.
    let limited = Setup::existing(&server, json!({ "x-delivery-limit": 5 }), "max_deliveries = 2");
    let setups = [Setup::new(&server, ""), Setup::new(&server, CLASSIC), limited.await];

    let restart_during_delay = async |setup: Setup| {
        let host = setup.connect().await;
        let mut source = host.source().await;
        server.pika(&format!("channel.basic_publish('', '{}', 'a')", setup.queue)).await.unwrap();
        let (first, released_at) = (next(&*source).await, Instant::now());
        release(&*source, &first, DELAY).await;

        let again = eventually_some("the end of the delay", async || {
            if released_at.elapsed() < DELAY / 2 {
                source.close().await;
                source = host.source().await;
            }
            source.receive(request(1, Duration::from_millis(200), LEASE)).await.unwrap().pop()
        });
        let again = again.await;
        assert!(released_at.elapsed() > DELAY - Duration::from_secs(1), "{}", setup.keys);
        assert_eq!((&again.message, count(&again)), (&first.message, Count(1)), "{}", setup.keys);
    };
    futures_util::future::join_all(setups.map(restart_during_delay)).await;
}

#[tokio::test]
async fn a_sender_cannot_forge_a_long_delay_or_one_through_an_exchange() {
    let server = server().await;
    let keys = "source.rabbitmq.exchange = 'QUEUE'\nsource.rabbitmq.routing_keys = ['#']";
    let setup = Setup::new(&server, keys);
    let (source, queue) = (setup.connect().await.source().await, &*setup.queue);

    for (exchange, seconds) in [("", 86_400), (queue, 600)] {
        let publish = format!(
            "import time\n\
             headers = {{'x-pumphouse-due': str(int(time.time() + {seconds}) * 1000)}}\n\
             channel.basic_publish('{exchange}', '{queue}', 'a', pika.BasicProperties(headers=headers))"
        );
        server.pika(&publish).await.unwrap();
        release(&*source, &next(&*source).await, Duration::ZERO).await;
        next(&*source).await;
    }
}

#[tokio::test]
async fn a_large_message_arrives_and_a_larger_one_is_refused() {
    let server = server().await;
    let host = Setup::new(&server, CLASSIC).connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    let sized =
        |bytes: usize| Outgoing { body: b"0123456".repeat(bytes / 7).into(), ..outgoing("") };

    let too_large = sized(17 << 20);
    assert_says(&sink.check(&too_large).unwrap_err(), "the limit is 16777216");
    assert!(matches!(sink.publish(too_large).await, Err(PublishError::Refused(..))));

    let large = sized(13 << 20);
    sink.publish(large.clone()).await.unwrap();
    assert!(next(&*source).await.message.body == large.body);
}

#[tokio::test]
async fn messages_that_are_too_large_to_republish_count_and_stop_no_others() {
    let server = server().await;
    // With this limit, the host wants to republish a message after its first return to the queue.
    let limited = Setup::existing(&server, json!({ "x-delivery-limit": 4 }), "max_deliveries = 1");
    for setup in [Setup::new(&server, CLASSIC), limited.await] {
        let host = setup.connect().await;
        let source = host.source().await;
        let publish = format!("channel.basic_publish('', '{}', b'x' * (16 << 20))", setup.queue);

        // Four such messages would fill the host's memory for deferred messages, if it kept them
        // all.
        for deliveries in [3, 2, 2, 2] {
            server.pika(&publish).await.unwrap();
            for expected in 0..deliveries {
                let delivery = next(&*source).await;
                assert_eq!((body(&delivery).len(), count(&delivery)), (16 << 20, Count(expected)));
                let is_last = expected + 1 == deliveries;
                release(&*source, &delivery, if is_last { LONG_WAIT } else { Duration::ZERO })
                    .await;
            }
        }
        host.send(&["small"]).await;
        assert_eq!(body(&next(&*source).await), "small");
        wait_for_depth(&server, &setup.queue, 5).await;
    }
}

/// Receives two messages, checks that their delivery count is `expected`, and releases them for a
/// retry after `delay`. Returns their sorted ids.
async fn release_two(source: &dyn Source, expected: u32, delay: Duration) -> Vec<String> {
    let deliveries = [next(source).await, next(source).await];
    let mut ids = Vec::new();
    for delivery in &deliveries {
        assert_eq!(count(delivery), Count(expected));
        release(source, delivery, delay).await;
        ids.push(delivery.message.id.clone());
    }
    ids.sort();
    ids
}

#[tokio::test]
async fn equal_messages_without_ids_get_different_ids_that_outlast_the_host() {
    let server = server().await;
    for keys in ["", CLASSIC] {
        let setup = Setup::new(&server, keys);
        let host = setup.connect().await;
        let source = host.source().await;
        let publish =
            format!("for _ in 1, 2: channel.basic_publish('', '{}', 'same')", setup.queue);
        server.pika(&publish).await.unwrap();

        let ids = release_two(&*source, 0, Duration::from_secs(2)).await;
        assert_ne!(ids[0], ids[1]);
        source.close().await;
        assert_eq!(release_two(&*host.source().await, 1, LONG_WAIT).await, ids, "{keys}");
    }
}

#[tokio::test]
async fn c_8_a_classic_queue_counts_only_if_the_host_may_republish() {
    let server = server().await;
    let host = Setup::new(&server, "source.rabbitmq.kind = 'classic'").connect().await;
    let source = host.source().await;
    assert!(!source.capabilities().count_advances);

    host.send(&["a"]).await;
    release(&*source, &next(&*source).await, Duration::ZERO).await;
    assert_eq!(next(&*source).await.broker_count, BrokerCount::Unreported);
}

#[tokio::test]
async fn equal_dead_letters_without_ids_keep_different_ids_in_a_classic_queue() {
    let server = server().await;
    let setup = Setup::new(&server, "");
    let queue = format!("{}-dead", setup.queue);
    server.create_queue(&queue, &json!({ "x-queue-type": "classic" })).await.unwrap();
    server
        .pika(&format!("for _ in 1, 2: channel.basic_publish('', '{queue}', 'same')"))
        .await
        .unwrap();

    let host = setup.connect().await;
    let mut reader = host.dead_letter_reader().await.unwrap().source;
    let ids = release_two(&*reader, 0, Duration::ZERO).await;
    assert_ne!(ids[0], ids[1]);
    for _ in 0..2 {
        assert_eq!(release_two(&*reader, 0, Duration::ZERO).await, ids);
        reader.close().await;
        reader = host.dead_letter_reader().await.unwrap().source;
    }
}

#[tokio::test]
async fn forged_delays_stop_no_other_message() {
    let server = server().await;
    let setup = Setup::new(&server, "source.rabbitmq.kind = 'classic'");
    let source = setup.connect().await.source().await;
    let publish = format!(
        "import time\n\
         forged = pika.BasicProperties(headers={{'x-pumphouse-due': str(int(time.time() + 800) * 1000)}})\n\
         fast = connection.channel()\n\
         for _ in range({MAX_MESSAGES} + 300): fast.basic_publish('', '{0}', 'forged', forged)\n\
         fast.basic_publish('', '{0}', 'honest')",
        setup.queue
    );
    server.pika(&publish).await.unwrap();

    let mut received = Vec::new();
    while received.last().is_none_or(|it| body(it) != "honest") {
        let batch = source.receive(request(256, LONG_WAIT, LEASE));
        received.extend(within_a_minute(batch).await.unwrap());
    }
    // The host holds back `MAX_MESSAGES` of the forged messages, and delivers the other 300.
    assert_eq!(received.len(), 301);
    server.pika(&format!("channel.queue_delete('{}')", setup.queue)).await.unwrap();
}

#[tokio::test]
async fn a_paused_single_active_consumer_finishes_its_calls_and_gives_the_queue_up() {
    let server = server().await;
    for (kind, keys) in [("quorum", "native.delivery_limit = 20"), ("classic", CLASSIC)] {
        let setup = Setup::new(&server, &format!("{keys}\nmax_deliveries = 3"));
        let arguments = format!("{{'x-queue-type': '{kind}', 'x-single-active-consumer': True}}");
        let declare = format!(
            "channel.queue_declare('{}', durable=True, arguments={arguments})",
            setup.queue
        );
        server.pika(&declare).await.unwrap();
        let host = setup.connect().await;
        let (first, standby) = (host.source().await, host.source().await);
        host.send(&["a", "b", "c"]).await;

        let running = next(&*first).await;
        first.set_paused(true);
        assert!(poll(&*standby, 1).await.unwrap().is_empty());
        ack(&*first, &running).await;
        let delivery = next(&*standby).await;
        assert_eq!((body(&delivery), count(&delivery)), ("b", Count(0)), "{kind}");

        release(&*standby, &delivery, LONG_WAIT).await;
        standby.set_paused(true);
        first.set_paused(false);
        assert_eq!(body(&next(&*first).await), "c");
    }
}
