use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{Depth, PublishError};
use pumphouse_contract::{Headers, Outgoing};
use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::{Kind, Provision, Rocketmq, SinkSpec};
use pumphouse_test_brokers::remoting::{RemotingProxy, call, code};
use pumphouse_test_brokers::{RocketMq, Setup, TopicKind};
use pumphouse_test_support::within_a_minute;

use super::common::*;

async fn has_topic(server: &RocketMq, name: &str) -> bool {
    let response =
        call(&server.brokers()[0], code::GET_TOPIC_CONFIG, &[("topic", name)], &[]).await;
    response.expect("an answer").code == code::SUCCESS
}

async fn delete(server: &RocketMq, name: &str) {
    let topic = [("topic", name)];
    for broker in server.brokers() {
        let gone = call(&broker, code::DELETE_TOPIC_IN_BROKER, &topic, &[]).await;
        assert_eq!(gone.expect("an answer").code, code::SUCCESS);
    }
}

/// C-13: publishing never creates the topic, even if the broker creates topics automatically or the
/// topic was deleted a moment ago.
#[tokio::test]
async fn c_13_publishing_to_a_missing_topic_fails_and_does_not_create_it() {
    let server = start_server(Setup::default().auto_create_topics()).await;
    let name = unique("absent");
    let rocketmq = connect(&server.namesrv()).await;
    let sink = unchecked_sink(&rocketmq, &name, Kind::Normal).await;
    for message in [outgoing("body"), keyed("body", "key")] {
        let error = sink.publish(message).await.expect_err("no topic");
        assert!(matches!(&error, PublishError::Missing(at, _) if *at == name), "{error}");
    }
    assert!(!has_topic(&server, &name).await);
    assert_eq!(sink.depth().await, Ok(Depth::default()));
    // The same sink works after the topic was created.
    server.create_topic(&name, 2, TopicKind::Normal).await.expect("created");
    let until = Instant::now() + ARRIVAL_TIMEOUT;
    while let Err(error) = sink.publish(outgoing("body")).await {
        assert!(Instant::now() < until, "{error}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    // After the topic was deleted, the broker reports it as missing, although the sink still knows
    // the route.
    delete(&server, &name).await;
    for _ in 0..2 {
        let error = sink.publish(outgoing("body")).await.expect_err("no topic");
        assert!(matches!(error, PublishError::Missing(..)), "{error}");
    }
    assert!(!has_topic(&server, &name).await);
    rocketmq.close().await;
}

/// C-9: the error depends on the broker's answer, and nothing is retried.
#[tokio::test]
async fn c_9_a_failed_publish_is_reported_and_not_retried() {
    let (server, name) = (server().await, unique("failing"));
    let proxy = RemotingProxy::start(server).await.expect("a proxy");
    let rocketmq = connect(&proxy.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Fifo).await;
    let source = open(&rocketmq, spec(&name, Kind::Fifo)).await;
    let cases: [(i32, &str); 8] = [
        (code::SYSTEM_ERROR, "unavailable"),
        (code::SYSTEM_BUSY, "unavailable"),
        (code::SERVICE_NOT_AVAILABLE, "unavailable"),
        // The message is stored, but not as safely as configured.
        (code::FLUSH_DISK_TIMEOUT, "not flushed"),
        // SLAVE_NOT_AVAILABLE
        (11, "not replicated"),
        // A missing permission affects every message. So the topic counts as unavailable, and no
        // message is rejected because of it (P-7).
        (code::NO_PERMISSION, "unavailable"),
        (code::MESSAGE_ILLEGAL, "refused"),
        (code::TOPIC_NOT_EXIST, "does not exist"),
    ];
    for (at, (status, expected)) in cases.into_iter().enumerate() {
        let rule = proxy.on(code::SEND_MESSAGE_V2).times(1).answer(status, "scripted error");
        let error = sink.publish(keyed("body", "key")).await.expect_err("failed").to_string();
        assert!(error.contains(expected) && error.contains("scripted error"), "{status}: {error}");
        assert_eq!((rule.count(), proxy.count(code::SEND_MESSAGE_V2)), (1, at as u64 + 1));
    }
    sink.publish(keyed("body", "key")).await.expect("the group is not blocked");
    ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    rocketmq.close().await;
}

/// C-9: without an answer, the publish counts as failed, although the broker may have stored the
/// message.
#[tokio::test]
async fn c_9_an_answer_that_is_lost_or_late_is_a_failed_publish() {
    let (server, name) = (server().await, unique("unknown"));
    let proxy = RemotingProxy::start(server).await.expect("a proxy");
    let mut settings = settings(&proxy.namesrv());
    settings.timeouts.publish = Duration::from_secs(2);
    let rocketmq =
        Rocketmq::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    let sink = sink(&rocketmq, &name, Kind::Normal).await;
    let source = open(&rocketmq, spec(&name, Kind::Normal)).await;
    // A new server may be slow to answer the first request.
    within_a_minute(async { while sink.publish(outgoing("first")).await.is_err() {} }).await;
    ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    let lost = proxy.on(code::SEND_MESSAGE_V2).times(1).drop_after();
    let start = Instant::now();
    let error = within_a_minute(sink.publish(outgoing("lost"))).await.expect_err("no answer");
    let waited = start.elapsed();
    assert!(matches!(error, PublishError::Unavailable(..)) && lost.count() == 1, "{error}");
    assert!(waited >= Duration::from_millis(1_900), "{waited:?}");
    // The client library gets the same timeout as our own timer, so either may report it.
    let timeouts = ["no answer within 2s", "response timed out"];
    assert!(timeouts.iter().any(|text| error.to_string().contains(text)), "{error}");
    let got = receive_one(source.as_ref()).await;
    assert_eq!(got.message.body, "lost");
    ack(source.as_ref(), &got).await;
    let closed = proxy.on(code::SEND_MESSAGE_V2).times(1).close_before();
    let error = sink.publish(outgoing("never")).await.expect_err("no answer");
    assert!(matches!(error, PublishError::Unavailable(..)) && closed.count() == 1, "{error}");
    sink.publish(outgoing("after")).await.expect("published");
    assert_eq!(receive_one(source.as_ref()).await.message.body, "after");
    rocketmq.close().await;
}

/// The error contains the broker's message, or the name of the header that RocketMQ would act on.
#[tokio::test]
async fn reserved_headers_and_oversized_bodies_are_refused() {
    let (server, name) = (server().await, unique("refused"));
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Normal).await;
    let refused = async |message: Outgoing| match sink.publish(message).await {
        Err(PublishError::Refused(_, text)) => text,
        response => panic!("{response:?}"),
    };
    for name in ["DELAY", "TIMER_DELIVER_MS", "UNIQ_KEY", "POP_CK", "__SHARDINGKEY"] {
        let headers: Headers = [(name, "1")].into_iter().collect();
        let text = refused(Outgoing { headers, ..outgoing("body") }).await;
        assert!(text.contains(name), "{text}");
    }
    // The broker refuses 5 MiB. The sink itself refuses 17 MiB, because the broker would close the
    // connection for such a frame.
    for megabytes in [5, 17] {
        let body = random_bytes(megabytes * 1024 * 1024).into();
        let text = refused(Outgoing { body, ..Outgoing::default() }).await;
        assert!(text.contains("4194304") || text.contains("16252928"), "{text}");
    }
    // The shared connection still works.
    sink.publish(outgoing("body")).await.expect("published");
    rocketmq.close().await;
}

#[tokio::test]
async fn publishing_skips_a_failed_broker() {
    let mut server = start_server(Setup::default().two_brokers()).await;
    let name = unique("unavailable");
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Normal).await;
    for _ in 0..8 {
        sink.publish(outgoing("before")).await.expect("published");
    }
    server.kill_broker(1);
    let mut failed = 0;
    for _ in 0..16 {
        match sink.publish(outgoing("meanwhile")).await {
            Ok(_) => {}
            Err(PublishError::Unavailable(..)) => failed += 1,
            Err(error) => panic!("{error}"),
        }
    }
    assert!(failed <= 1, "{failed}");
    server.kill_broker(0);
    let start = Instant::now();
    // If these failures went through the client library, its circuit breaker would block the broker
    // for 30 seconds.
    for _ in 0..10 {
        let error = sink.publish(outgoing("nobody")).await.expect_err("unavailable");
        assert!(matches!(error, PublishError::Unavailable(..)), "{error}");
    }
    // The publishes must fail quickly. Ten timeouts would take 100 s.
    assert!(start.elapsed() < Duration::from_secs(60), "{:?}", start.elapsed());
    server.restart_broker(0).await.expect("restarted");
    let until = Instant::now() + ARRIVAL_TIMEOUT;
    while let Err(error) = sink.publish(outgoing("after")).await {
        assert!(matches!(error, PublishError::Unavailable(..)), "{error}");
        assert!(Instant::now() < until, "{error}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    rocketmq.close().await;
}

/// Publishing continues with a known route. Without one, the error is retryable.
#[tokio::test]
async fn publishing_continues_without_the_name_server() {
    let mut server = start_server(Setup::default()).await;
    let name = unique("alone");
    let rocketmq = connect(&server.namesrv()).await;
    let known = sink(&rocketmq, &name, Kind::Normal).await;
    known.publish(outgoing("before")).await.expect("published");
    server.kill_namesrv();
    known.publish(outgoing("meanwhile")).await.expect("published");
    let unknown = unchecked_sink(&rocketmq, &name, Kind::Normal).await;
    let error = unknown.publish(outgoing("nobody")).await.expect_err("no route");
    assert!(matches!(error, PublishError::Unavailable(..)), "{error}");
    let spec = SinkSpec::new(&name, Provision::Validate);
    let error = rocketmq.sink(spec).await.err().expect("no name server");
    assert!(error.is_retryable(), "{error}");
    server.restart_namesrv().await.expect("restarted");
    unknown.publish(outgoing("after")).await.expect("published");
    rocketmq.close().await;
}
