//! Connections, queues and servers that fail.

use std::time::Duration;

use pumphouse_contract::Count;
use pumphouse_contract::ports::{Action, ReceiveError, SettleFailure};
use pumphouse_test_support::{
    ack, body, count, eventually_some, outgoing, release, settle, within_a_minute,
};
use serde_json::json;

use crate::common::{
    CLASSIC, LEASE, Setup, assert_says, next, poll, server, server_alone, wait_for_depth,
};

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

    // Both are the first delivery of their connection.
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

    server.create_queue(&setup.queue, &json!({ "x-delivery-limit": -1 })).await.unwrap();
    sink.publish(outgoing("c")).await.unwrap();
    assert_eq!(body(&next(&*source).await), "c");
}

#[tokio::test]
async fn a_message_that_cannot_be_republished_stays_until_it_can() {
    let server = server().await;
    let arguments =
        json!({ "x-queue-type": "classic", "x-max-length": 1, "x-overflow": "reject-publish" });
    let setup = Setup::existing(&server, arguments, CLASSIC).await;
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    host.send(&["deferred"]).await;
    let delivery = next(&*source).await;

    host.send(&["filler"]).await;
    assert_says(&sink.publish(outgoing("more")).await.unwrap_err(), "at its limit");
    release(&*source, &delivery, Duration::ZERO).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(server.depth(&setup.queue).await.unwrap(), 2);

    ack(&*source, &next(&*source).await).await;
    let again = next(&*source).await;
    assert_eq!((body(&again), count(&again)), ("deferred", Count(1)));
    wait_for_depth(&server, &setup.queue, 1).await;
}

#[tokio::test]
async fn an_alarm_stops_publishing_but_not_receiving() {
    let server = server_alone().await;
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

    // Only our heartbeats have kept its connection open during that wait.
    ack(&*source, &held).await;
    sink.publish(outgoing("c")).await.unwrap();
    assert_eq!(body(&next(&*source).await), "c");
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

        // A copy can be delivered before it is stored. It is stored when its original is gone.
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
        let is_copy = async || Some(next(&*source).await).filter(|it| count(it) == Count(2));
        assert_eq!(eventually_some("the count 2", is_copy).await.message, before.message);
        sink.publish(outgoing("b")).await.unwrap();
    }
}
