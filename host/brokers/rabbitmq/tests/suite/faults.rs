//! Tests sources and sinks when connections, queues and servers fail.

use std::time::Duration;

use pumphouse_contract::Count;
use pumphouse_contract::ports::{Action, PublishError, ReceiveError, SettleFailure};
use pumphouse_test_support::{
    ack, body, count, eventually, eventually_some, outgoing, release, request, settle,
    within_a_minute,
};
use serde_json::json;
use tokio::net::TcpListener;

use crate::common::{
    CLASSIC, LEASE, Setup, assert_says, next, poll, server, server_alone, wait_for_depth,
};
use crate::policies::read_policies;

#[tokio::test]
async fn a_receipt_of_a_replaced_connection_is_gone_and_settles_nothing() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    let proxy = setup.add_proxy().await;
    let host = setup.connect().await;
    let source = host.source().await;
    host.send(&["a"]).await;

    let old = next(&*source).await;
    source.extend(old.receipt.clone(), LEASE).await.unwrap();
    proxy.network().disconnect().await;
    within_a_minute(source.wait_until_lost(&old.receipt)).await;

    // Both deliveries are the first of their connection, so RabbitMQ gives them the same number.
    // The old receipt must not settle the new delivery.
    let new = next(&*source).await;
    let extension = source.extend(old.receipt.clone(), LEASE).await;
    for result in [extension, settle(&*source, &old, Action::Remove).await] {
        assert_eq!(result.unwrap_err().failure, SettleFailure::Gone);
    }
    release(&*source, &new, Duration::ZERO).await;
    assert_eq!(count(&next(&*source).await), Count(2));
}

#[tokio::test]
async fn the_host_leaves_a_silent_node_for_the_next_address() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    setup.broker.max_silence = Duration::from_secs(4);
    let proxy = setup.add_proxy().await;
    setup.addresses.push(server.address());
    let host = setup.connect().await;
    let source = host.source().await;
    host.send(&["held", "next"]).await;
    let held = next(&*source).await;

    // The node still accepts connections, but answers none.
    proxy.network().throttle(1);
    proxy.network().freeze();
    within_a_minute(source.wait_until_lost(&held.receipt)).await;
    ack(&*source, &next(&*source).await).await;
}

#[tokio::test]
async fn a_connection_in_progress_does_not_send_the_next_one_to_another_node() {
    let first = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let second = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut setup = Setup::new(&*server().await, "");
    setup.addresses = [&first, &second].map(|it| it.local_addr().unwrap().to_string()).into();
    let host = setup.connect().await;

    let connect_twice = async {
        let (mut attempts, mut streams) = (Vec::new(), Vec::new());
        for _ in 0..2 {
            let mut attempt = Box::pin(host.try_source());
            tokio::select! {
                stream = first.accept() => streams.push(stream),
                _ = second.accept() => panic!("the first node hasn't failed"),
                _ = &mut attempt => panic!("no node has answered"),
            }
            attempts.push(attempt);
        }
    };
    within_a_minute(connect_twice).await;

    // Both attempts were dropped without an answer, so the next one must start at the second node.
    tokio::select! {
        _ = second.accept() => {}
        _ = first.accept() => panic!("the first node was silent"),
        _ = host.try_source() => panic!("no node has answered"),
    }
}

#[tokio::test]
async fn a_deleted_queue_is_reported_and_used_again_when_it_is_back() {
    let server = server().await;
    let setup = Setup::new(&server, "");
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    sink.publish(outgoing("a")).await.unwrap();
    let delivery = next(&*source).await;

    server.pika(&format!("channel.queue_delete('{}')", setup.queue)).await.unwrap();
    within_a_minute(source.wait_until_lost(&delivery.receipt)).await;
    assert!(matches!(poll(&*source, 1).await, Err(ReceiveError::Missing(..))));
    assert_says(&sink.publish(outgoing("b")).await.unwrap_err(), "does not exist");

    // Another host creates the queue again.
    setup.connect().await.source().await;
    sink.publish(outgoing("c")).await.unwrap();
    assert_eq!(body(&next(&*source).await), "c");
}

#[tokio::test]
async fn a_message_that_cannot_be_republished_is_retried_from_memory() {
    let server = server().await;
    let arguments =
        json!({ "x-queue-type": "classic", "x-max-length": 1, "x-overflow": "reject-publish" });
    let setup = Setup::existing(&server, arguments, CLASSIC).await;
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    host.send(&["deferred"]).await;
    let delivery = next(&*source).await;

    host.send(&["filler"]).await;
    let error = sink.publish(outgoing("more")).await.unwrap_err();
    assert!(matches!(&error, PublishError::Full(_, it) if it.contains("at its limit")), "{error}");
    release(&*source, &delivery, Duration::ZERO).await;
    eventually("the copy is refused", || source.buffered() == 1).await;
    let again = next(&*source).await;
    assert_eq!((&again.message, count(&again)), (&delivery.message, Count(1)));
    assert_eq!(server.depth(&setup.queue).await.unwrap(), 2);

    // Acknowledge the filler. The queue then has room for the copy, which carries the count.
    ack(&*source, &next(&*source).await).await;
    release(&*source, &again, Duration::from_secs(2)).await;
    source.close().await;
    let copy = next(&*host.source().await).await;
    assert_eq!((body(&copy), count(&copy)), ("deferred", Count(2)));
    wait_for_depth(&server, &setup.queue, 1).await;
}

/// Suspends the queue's Erlang process, so that it behaves like a queue on a node that is cut off
/// from its cluster.
#[tokio::test]
async fn a_queue_that_does_not_answer_sends_the_host_to_the_next_node_and_delays_no_other() {
    let server = server().await;
    let check = async |call: &str| {
        let next_node = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut setup = Setup::new(&server, CLASSIC);
        setup.broker.max_silence = Duration::from_secs(4);
        setup.addresses.push(next_node.local_addr().unwrap().to_string());
        let host = setup.connect().await;
        let (source, sink) = (host.source().await, host.sink().await);
        let other = host.dead_letter_sink().await.unwrap();
        poll(&*source, 1).await.unwrap();

        let find =
            format!("{{ok, Q}} = rabbit_amqqueue:lookup(control:queue(<<{:?}>>))", setup.queue);
        server.eval(&format!("{find}, sys:suspend(amqqueue:get_pid(Q))")).await.unwrap();
        let keep_calling = async {
            loop {
                match call {
                    "receive" => drop(poll(&*source, 1).await),
                    "publish" => drop(sink.publish(outgoing("a")).await),
                    _ => tokio::select! {
                        biased;
                        _ = sink.depth() => panic!("the other queue had to wait"),
                        _ = other.depth() => drop(sink.depth().await),
                    },
                }
            }
        };
        tokio::select! {
            () = keep_calling => {}
            connection = within_a_minute(next_node.accept()) => drop(connection.unwrap()),
        }
        server.eval(&format!("{find}, sys:resume(amqqueue:get_pid(Q))")).await.unwrap();
    };
    tokio::join!(check("receive"), check("publish"), check("depth"));
}

#[tokio::test]
async fn an_alarm_stops_publishing_but_not_receiving() {
    let server = server_alone().await;
    // The short heartbeat interval applies to the connections that open before it is reset below.
    server.eval("application:set_env(rabbit, heartbeat, 2)").await.unwrap();
    let host = Setup::new(&server, "").connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    host.send(&["a", "b"]).await;
    let held = next(&*source).await;
    server.eval("application:set_env(rabbit, heartbeat, 60)").await.unwrap();

    let alarm = "{resource_limit, disk, node()}";
    server.eval(&format!("rabbit_alarm:set_alarm({{{alarm}, []}})")).await.unwrap();
    let error = sink.publish(outgoing("refused")).await;
    let received = poll(&*source, 1).await;
    server.eval(&format!("rabbit_alarm:clear_alarm({alarm})")).await.unwrap();
    assert_says(&error.unwrap_err(), "memory or disk alarm");
    assert_eq!(body(&received.unwrap()[0]), "b");

    // The source's connection was idle while the publish timed out, and the server expects a
    // heartbeat every two seconds. So this ack succeeds only if we have sent heartbeats.
    ack(&*source, &held).await;
    sink.publish(outgoing("c")).await.unwrap();
    assert_eq!(body(&next(&*source).await), "c");
}

/// The source must not wait for the alarm to end, because an alarm may last until the host has
/// emptied the queue.
#[tokio::test]
async fn a_source_connects_during_an_alarm() {
    let server = server_alone().await;
    let mut setup = Setup::new(&server, "");
    let proxy = setup.add_proxy().await;
    let host = setup.connect().await;
    let source = host.source().await;
    host.send(&["a"]).await;

    let alarm = "{resource_limit, disk, node()}";
    server.eval(&format!("rabbit_alarm:set_alarm({{{alarm}, []}})")).await.unwrap();
    proxy.network().disconnect().await;
    let error = setup.connect().await.dead_letter_reader().await.err();
    let received = poll(&*source, 1).await;
    server.eval(&format!("rabbit_alarm:clear_alarm({alarm})")).await.unwrap();
    assert_says(&error.unwrap(), "memory or disk alarm");
    assert_eq!(body(&received.unwrap()[0]), "a");
}

#[tokio::test]
async fn a_host_that_starts_during_an_alarm_waits_if_a_limit_could_drop_messages() {
    let server = server_alone().await;
    let full = json!({ "x-delivery-limit": -1, "x-max-length": 10 });
    for (arguments, has_port, expected) in [
        (json!({}), false, "only through `management_port`"),
        (json!({}), true, "could drop messages"),
        (full, true, "could drop messages"),
    ] {
        let mut setup = Setup::existing(&server, arguments, "max_deliveries = 3").await;
        let _password =
            if has_port { Some(read_policies(&server, &mut setup).await) } else { None };
        setup.connect().await.send(&["a"]).await;

        let alarm = "{resource_limit, memory, node()}";
        server.eval(&format!("rabbit_alarm:set_alarm({{{alarm}, []}})")).await.unwrap();
        let source = setup.connect().await.source().await;
        let received = poll(&*source, 1).await;
        server.eval(&format!("rabbit_alarm:clear_alarm({alarm})")).await.unwrap();
        assert_says(&received.unwrap_err(), expected);

        let first =
            eventually_some("a message", async || poll(&*source, 1).await.ok()?.pop()).await;
        assert_eq!(count(&first), Count(0));
    }
}

#[tokio::test]
async fn a_host_that_starts_during_an_alarm_receives_and_provisions_afterwards() {
    let server = server_alone().await;
    let keys = "max_deliveries = 3\nsource.rabbitmq.exchange = 'QUEUE'\nsource.rabbitmq.routing_keys = ['k']";
    let mut setup = Setup::existing(&server, json!({ "x-delivery-limit": -1 }), keys).await;
    let _password = read_policies(&server, &mut setup).await;
    let earlier = setup.connect().await;
    earlier.event_sink().await.unwrap();
    earlier.send(&["handled", "deferred"]).await;

    let alarm = "{resource_limit, memory, node()}";
    server.eval(&format!("rabbit_alarm:set_alarm({{{alarm}, []}})")).await.unwrap();
    let host = setup.connect().await;
    // In a task, so that a failure doesn't leave the alarm on for other tests.
    let started = tokio::spawn(async move {
        let (source, sink) = (host.source().await, host.dead_letter_sink().await.unwrap());
        host.event_sink().await.unwrap();
        let rehearsal = host.connection.validate_source(&host.subscription.source).await;
        assert_says(&rehearsal.unwrap_err(), "memory or disk alarm");
        let request = request(1, LEASE, LEASE);
        for action in [Action::Remove, Action::Release(Duration::ZERO)] {
            settle(&*source, &source.receive(request).await.unwrap()[0], action).await.unwrap();
        }
        assert!(poll(&*source, 1).await.unwrap().is_empty(), "the limit is still unknown");
        (host, source, sink)
    });
    let started = started.await;
    server.eval(&format!("rabbit_alarm:clear_alarm({alarm})")).await.unwrap();

    let (host, source, sink) = started.unwrap();
    let again = next(&*source).await;
    assert_eq!((body(&again), count(&again)), ("deferred", Count(1)));
    sink.publish(outgoing("dead")).await.unwrap();
    assert!(!host.source_warnings().await.contains("alarm"));
}

#[tokio::test]
async fn c_1_messages_and_counts_survive_a_crash_of_the_server() {
    let mut server = server_alone().await;
    let mut sources = Vec::new();
    for keys in ["", CLASSIC] {
        let setup = Setup::new(&server, keys);
        let host = setup.connect().await;
        let (source, sink) = (host.source().await, host.sink().await);
        sink.publish(outgoing("a")).await.unwrap();
        release(&*source, &next(&*source).await, Duration::ZERO).await;
        sources.push((next(&*source).await, source, sink));

        // RabbitMQ can deliver a republished copy before it has stored it. The host removes the
        // original only once the copy is stored, so wait for that before the crash.
        wait_for_depth(&server, &setup.queue, 1).await;
    }

    server.kill().await.unwrap();
    let (delivery, source, _) = &sources[0];
    within_a_minute(source.wait_until_lost(&delivery.receipt)).await;
    let error = poll(&**source, 1).await;
    server.restart().await.unwrap();
    assert_says(&error.unwrap_err(), "is unavailable");

    for (before, source, sink) in sources {
        // A classic queue may also bring back the original of a republished message.
        let is_copy = async || {
            let delivery = next(&*source).await;
            if count(&delivery) == Count(2) { Some(delivery) } else { None }
        };
        assert_eq!(eventually_some("the count 2", is_copy).await.message, before.message);
        sink.publish(outgoing("b")).await.unwrap();
    }
}
