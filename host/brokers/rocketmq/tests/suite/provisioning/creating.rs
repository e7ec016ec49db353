use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::{Kind, Provision, ProvisionError, Rocketmq, SourceSpec};
use pumphouse_test_brokers::remoting::{RemotingProxy, code};
use pumphouse_test_brokers::{RocketMq, Setup};
use serde_json::json;

use super::common::*;

#[tokio::test]
async fn create_makes_topic_and_group_on_every_broker() {
    let server = server().await;
    let rocketmq = connect(&server.namesrv()).await;
    for (kind, config, orderly) in [(Kind::Normal, "NORMAL", false), (Kind::Fifo, "FIFO", true)] {
        let name = unique("created");
        rocketmq.source(spec(&name, kind, Provision::Create)).await.expect("created");
        for broker in server.brokers() {
            let found = topic(&broker, &name).await.expect("a topic");
            assert_eq!(found["attributes"]["message.type"], config);
            let queues = (&found["readQueueNums"], &found["writeQueueNums"], &found["perm"]);
            assert_eq!(queues, (&json!(3), &json!(3), &json!(6)));
            let found = group(&broker, &name).await.expect("a group");
            let group = (&found["consumeEnable"], &found["consumeMessageOrderly"]);
            assert_eq!(group, (&json!(true), &json!(orderly)));
        }
        // Provisioning again finds no differences.
        for provision in [Provision::Create, Provision::Validate] {
            rocketmq.source(spec(&name, kind, provision)).await.expect("it fits");
            rocketmq.sink(destination(&name, kind, provision)).await.expect("it fits");
        }
        let limit = rocketmq.validate(&spec(&name, kind, Provision::Assume)).await.expect("facts");
        // The first delivery, and RocketMQ's default of 16 retries.
        assert_eq!(limit, Some(17));
    }
    rocketmq.close().await;
}

#[tokio::test]
async fn create_changes_no_existing_settings() {
    let (server, name) = (server().await, unique("theirs"));
    let rocketmq = connect(&server.namesrv()).await;
    let [first, second] = &server.brokers()[..] else { panic!("two brokers") };
    // The topic and the group exist on only one broker, with other numbers of queues and retries
    // than the host would choose.
    create_topic(first, &name, &[("readQueueNums", "7"), ("writeQueueNums", "5")]).await;
    create_group(first, &name, false, json!({ "retryMaxTimes": 3 })).await;
    wait_for_route(server, &name, 1).await;
    let before = (topic(first, &name).await, group(first, &name).await);
    let config = spec(&name, Kind::Normal, Provision::Create);
    rocketmq.source(config.clone()).await.expect("it fits");
    rocketmq.sink(destination(&name, Kind::Normal, Provision::Create)).await.expect("it fits");
    assert_eq!((topic(first, &name).await, group(first, &name).await), before);
    assert_eq!((topic(second, &name).await, group(second, &name).await), (None, None));
    let limit = rocketmq.validate(&config).await.expect("facts");
    assert_eq!(limit, Some(4));
    // If the topic differs from the configuration, `create` doesn't change it, and creates no
    // group.
    let other = SourceSpec { group: unique("other"), kind: Kind::Fifo, ..config };
    let found = differences(&rocketmq, other.clone()).await;
    assert_each(&found, &["broker-0: its message.type is NORMAL, expected FIFO", "group"]);
    assert_eq!((topic(first, &name).await, group(first, &other.group).await), (before.0, None));
    rocketmq.close().await;
}

/// If the broker created the group automatically, the group would have the wrong settings.
#[tokio::test]
async fn create_sets_up_a_group_before_the_broker_auto_creates_it() {
    let server = start_server(Setup::default().auto_create_groups().auto_create_topics()).await;
    let (rocketmq, name) = (connect(&server.namesrv()).await, unique("auto"));
    rocketmq.source(spec(&name, Kind::Fifo, Provision::Create)).await.expect("created");
    let found = group(&server.brokers()[0], &name).await.expect("a group");
    assert_eq!(found["consumeMessageOrderly"], true);
    rocketmq.close().await;
}

#[tokio::test]
async fn hosts_can_create_the_same_topic_concurrently() {
    let (server, name) = (server().await, unique("both"));
    let (one, other) = (connect(&server.namesrv()).await, connect(&server.namesrv()).await);
    let config = spec(&name, Kind::Fifo, Provision::Create);
    let created = tokio::join!(one.source(config.clone()), other.source(config));
    assert!(created.0.is_ok() && created.1.is_ok(), "{:?} {:?}", created.0.err(), created.1.err());
    one.close().await;
    other.close().await;
}

#[tokio::test]
async fn assume_calls_nothing() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let rocketmq = connect(&silent.local_addr().expect("an address").to_string()).await;

    // Time is paused, so it would jump ahead if a call waited for the silent server.
    tokio::time::pause();
    let start = tokio::time::Instant::now();
    rocketmq.source(spec("any", Kind::Fifo, Provision::Assume)).await.expect("a source");
    rocketmq.sink(destination("any", Kind::Normal, Provision::Assume)).await.expect("a sink");
    assert_eq!(start.elapsed(), Duration::ZERO);
    rocketmq.close().await;
}

async fn assert_unavailable(rocketmq: &Rocketmq, provision: Provision) {
    let start = Instant::now();
    for error in [
        failure(rocketmq, spec("any", Kind::Normal, provision)).await,
        rocketmq.sink(destination("any", Kind::Normal, provision)).await.err().expect("an error"),
    ] {
        assert!(matches!(error, ProvisionError::Unavailable { .. }), "{error}");
        assert!(error.is_retryable(), "{error}");
    }
    assert!(start.elapsed() < Duration::from_secs(60), "{:?}", start.elapsed());
}

/// Unavailable servers are a retryable error, not a missing topic.
#[tokio::test]
async fn unavailable_servers_are_a_retryable_error() {
    let mut settings = settings("127.0.0.1:9");
    settings.timeouts.admin = Duration::from_secs(2);
    let rocketmq = Rocketmq::connect(settings.clone(), Arc::new(SystemClock::new()))
        .await
        .expect("a connection");
    assert_unavailable(&rocketmq, Provision::Validate).await;
    assert_unavailable(&rocketmq, Provision::Create).await;
    rocketmq.close().await;
    let mut server = start_server(Setup::default()).await;
    settings.name_servers = vec![server.namesrv()];
    let rocketmq =
        Rocketmq::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    // Retry, because a new server may need longer than the timeout of 2 s.
    let create = || rocketmq.source(spec("any", Kind::Normal, Provision::Create));
    pumphouse_test_support::within_a_minute(async {
        while let Err(error) = create().await {
            assert!(error.is_retryable(), "{error}");
        }
    })
    .await;
    server.kill_broker(0);
    assert_unavailable(&rocketmq, Provision::Validate).await;
    assert_unavailable(&rocketmq, Provision::Create).await;
    rocketmq.close().await;
}

#[tokio::test]
async fn errors_contain_the_brokers_message() {
    let server = server().await;
    let proxy = RemotingProxy::start(server).await.expect("a proxy");
    let rocketmq = connect(&proxy.namesrv()).await;
    let cases = [
        (code::UPDATE_AND_CREATE_TOPIC, code::NO_PERMISSION, "denied"),
        (code::UPDATE_AND_CREATE_TOPIC, code::REQUEST_CODE_NOT_SUPPORTED, "failed"),
        (code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, code::SYSTEM_ERROR, "had no answer"),
        (code::GET_TOPIC_CONFIG, code::SYSTEM_BUSY, "had no answer"),
        (code::GET_SUBSCRIPTIONGROUP_CONFIG, code::NO_PERMISSION, "denied"),
    ];
    for (request, response, expected) in cases {
        let rule = proxy.on(request).times(1).answer(response, "scripted error");
        let error =
            failure(&rocketmq, spec(&unique("deny"), Kind::Normal, Provision::Create)).await;
        let text = error.to_string();
        assert!(text.contains(expected) && text.contains("scripted error"), "{request}: {text}");
        assert!(text.contains("broker-0") && rule.count() == 1, "{request}: {text}");
        assert_eq!(error.is_retryable(), expected == "had no answer", "{text}");
    }
    rocketmq.close().await;
}

#[tokio::test]
async fn a_namespace_is_part_of_every_name() {
    let (server, name): (&RocketMq, _) = (server().await, unique("spaced"));
    let mut settings = settings(&server.namesrv());
    settings.namespace = Some("acme".into());
    let rocketmq =
        Rocketmq::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    rocketmq.source(spec(&name, Kind::Normal, Provision::Create)).await.expect("created");
    let broker = &server.brokers()[0];
    let spaced = format!("acme%{name}");
    assert!(topic(broker, &spaced).await.is_some() && group(broker, &spaced).await.is_some());
    assert!(topic(broker, &name).await.is_none() && group(broker, &name).await.is_none());
    rocketmq.close().await;
}
