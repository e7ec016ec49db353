//! Whether the host accepts, warns about or refuses each setting of a topic, a group and a broker.

use std::time::Duration;

use pumphouse_contract::Outgoing;
use pumphouse_rocketmq::{Provision, Rocketmq, RocketmqBroker, SinkSpec};
use pumphouse_test_brokers::remoting::{RemotingProxy, call, code};
use pumphouse_test_brokers::{RocketMq, Setup};
use serde_json::{Value, json};

use self::Place::{Broker, Destination, Forbidden, Group, Source};
use crate::decisions::Decision::{self, Missing, Refuses, Unverified, Warns};
use crate::decisions::{Subject, WORKS};
use crate::provisioning::common::{create_group, create_topic};
use crate::shared::{connect, one_broker, start_server, unique, wait_for_route};

const UPDATE_BROKER_CONFIG: i32 = 25;
const GET_BROKER_CONFIG: i32 = 26;
const GET_MAX_OFFSET: i32 = 30;
const GET_ALL_SUBSCRIPTIONGROUP_CONFIG: i32 = 201;
const GET_CONSUMER_CONNECTION_LIST: i32 = 203;
const UPDATE_AND_GET_GROUP_FORBIDDEN: i32 = 353;

/// Where a setting is made.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    Source,
    Destination,
    Group,
    /// The group's entry in the broker's `forbiddenTable`, which can keep it from reading a topic.
    Forbidden,
    /// The broker, with the setting's default, which the test restores afterwards.
    Broker(&'static str),
}

/// Each row has a setting's place, name and value, and the warnings or errors that it must cause.
/// `WORKS` means none.
const TABLE: &[(Place, &str, &str, &[Decision])] = &[
    (Source, "perm", "6", WORKS),
    (Source, "perm", "4", WORKS),
    (Source, "perm", "2", &[Refuses("can't be read")]),
    (Source, "readQueueNums", "3", WORKS),
    (Source, "writeQueueNums", "3", &[Refuses("never read")]),
    (Source, "order", "true", &[Warns("keeps no order")]),
    (Source, "topicFilterType", "MULTI_TAG", WORKS),
    (Source, "attributes", "+message.type=DELAY", WORKS),
    (Source, "attributes", "+message.type=TRANSACTION", WORKS),
    (Source, "attributes", "+message.type=FIFO", &[Refuses("FIFO")]),
    (Source, "attributes", "+message.type=PRIORITY", &[Refuses("PRIORITY")]),
    (Source, "attributes", "+message.type=LITE", &[Refuses("LITE")]),
    (Source, "attributes", "+cleanup.policy=COMPACTION", &[Warns("COMPACTION")]),
    (Source, "attributes", "+queue.type=BatchCQ", &[Warns("BatchCQ")]),
    // `reserve.time` applies only to the copy in tiered storage.
    (Source, "attributes", "+reserve.time=1", WORKS),
    (Destination, "perm", "4", &[Refuses("can't be written")]),
    (Destination, "perm", "2", &[Warns("can't be read")]),
    (Destination, "writeQueueNums", "3", &[Warns("never read")]),
    (Destination, "attributes", "+message.type=TRANSACTION", &[Refuses("TRANSACTION")]),
    (Destination, "attributes", "+cleanup.policy=COMPACTION", &[Warns("without KEYS")]),
    // The group is created under another name, so the configured one is missing.
    (Group, "groupName", "\"another\"", &[Missing("group")]),
    (Group, "consumeEnable", "false", &[Refuses("consumeEnable")]),
    (Group, "consumeMessageOrderly", "true", &[Warns("keeps no order")]),
    // RocketMQ ignores the next five settings for POP, the protocol with which the host receives.
    (Group, "retryMaxTimes", "0", WORKS),
    (Group, "retryQueueNums", "0", WORKS),
    (Group, "consumeFromMinEnable", "false", WORKS),
    (Group, "consumeBroadcastEnable", "false", WORKS),
    (Group, "consumeTimeoutMinute", "1", WORKS),
    (Forbidden, "readable", "false", &[Refuses("forbiddenTable")]),
    (Broker("72"), "fileReservedTime", "24", WORKS),
    // This causes two warnings: one for the source's topic, and one for the dead-letter topic.
    (Broker("72"), "fileReservedTime", "2", &[Warns("is 2 h"), Warns("is 2 h")]),
    (Broker("6"), "brokerPermission", "2", &[Warns("can't be read")]),
    (Broker("6"), "brokerPermission", "4", &[Warns("can't be written")]),
    (Broker("true"), "timerWheelEnable", "false", &[Refuses("timerWheelEnable")]),
    (Broker("false"), "timerStopEnqueue", "true", &[Warns("timerStopEnqueue")]),
    (Broker("259200"), "timerMaxDelaySec", "60", &[Warns("timerMaxDelaySec is 60")]),
    (Broker("false"), "enableRetryTopicV2", "true", WORKS),
    (Broker("false"), "autoCreateSubscriptionGroup", "true", WORKS),
];

fn subject(rocketmq: &Rocketmq, provision: &str, name: &str, group: &str) -> Subject {
    let section = format!("[rocketmq]\nname_servers = ['unused:9876']\nprovision = '{provision}'");
    let keys = format!(
        "source.rocketmq = {{ topic = '{name}', group = '{group}' }}\n\
         dead_letter.rocketmq.topic = '{name}-dead'"
    );
    Subject::new(RocketmqBroker::default(), rocketmq.clone(), &section, &keys)
}

/// Returns the answer's body.
async fn ask(server: &RocketMq, request: i32, fields: &[(&str, &str)], body: &str) -> String {
    let answer =
        call(&server.brokers()[0], request, fields, body.as_bytes()).await.expect("an answer");
    assert_eq!(answer.code, code::SUCCESS, "{answer:?}");
    String::from_utf8_lossy(&answer.body).into_owned()
}

async fn configure(server: &RocketMq, setting: &str, value: &str) {
    ask(server, UPDATE_BROKER_CONFIG, &[], &format!("{setting}={value}")).await;
}

/// Creates two topics and a group as another program would, with one setting changed.
async fn create(server: &RocketMq, name: &str, place: Place, setting: &str, value: &str) {
    let broker = &server.brokers()[0];
    for (topic, role) in [(name, Source), (&format!("{name}-dead"), Destination)] {
        let changes = if place == role { vec![(setting, value)] } else { Vec::new() };
        create_topic(broker, topic, &changes).await;
        wait_for_route(server, topic, 1).await;
    }
    let mut changes = json!({});
    match place {
        Source | Destination => {}
        Group => changes[setting] = value.parse::<Value>().expect("JSON"),
        Broker(_) => configure(server, setting, value).await,
        Forbidden => {
            let fields = [("group", name), ("topic", name), (setting, value)];
            ask(server, UPDATE_AND_GET_GROUP_FORBIDDEN, &fields, "").await;
        }
    }
    create_group(broker, name, false, changes).await;
}

/// This test starts a separate server, because it changes the broker's settings.
#[tokio::test]
async fn each_setting_works_or_causes_a_warning_or_is_refused() {
    let server = start_server(Setup::default()).await;
    let rocketmq = connect(&server.namesrv()).await;
    let ours = subject(&rocketmq, "create", "ours", "ours");
    let info = ours.open().await.expect("created");
    assert_eq!(info.description.as_deref(), Some("topic with 8 queues"));
    assert_eq!(
        (info.retention, info.max_message_bytes),
        (Some(Duration::from_hours(72)), Some(4 << 20))
    );

    // A handler learns of the limit before its commit, also through a sink that is already open.
    let spec = SinkSpec::new("ours", Provision::Validate);
    let sink = rocketmq.sink(spec.clone()).await.expect("a sink");
    configure(&server, "maxMessageSize", "1000").await;
    rocketmq.sink(spec).await.expect("a second sink");
    let large = Outgoing { body: vec![0; 1_001].into(), ..Outgoing::default() };
    let error = sink.check(&large).unwrap_err();
    assert!(error.to_string().contains("limit 1000"), "{error}");
    configure(&server, "maxMessageSize", &(4 << 20).to_string()).await;
    ours.assert_decides("what the host creates", WORKS).await;

    for &(place, setting, value, expected) in TABLE {
        let (name, row) = (unique("theirs"), format!("{place:?}: {setting} = {value}"));
        create(&server, &name, place, setting, value).await;
        subject(&rocketmq, "validate", &name, &name).assert_decides(&row, expected).await;
        if let Broker(default) = place {
            configure(&server, setting, default).await;
        }
    }

    configure(&server, "autoCreateSubscriptionGroup", "true").await;
    let absent = subject(&rocketmq, "validate", "ours", "absent");
    let exists =
        async || ask(&server, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &[], "").await.contains("absent");
    // The broker now creates any group that a client asks for. A check must not make it do that,
    // but a start may.
    absent.validate().await.expect("a start would succeed");
    assert!(!exists().await, "a check has created the group");
    absent.open().await.expect("the broker creates the group");
    assert!(exists().await);
    rocketmq.close().await;
}

#[tokio::test]
async fn what_the_host_may_not_ask_is_unverified() {
    let (server, name) = (one_broker().await, unique("hidden"));
    create(server, &name, Source, "perm", "6").await;
    let dead_letters = format!("%DLQ%{name}");
    create_topic(&server.brokers()[0], &dead_letters, &[]).await;
    wait_for_route(server, &dead_letters, 1).await;

    let proxy = RemotingProxy::start(server).await.expect("a proxy");
    let rocketmq = connect(&proxy.namesrv()).await;
    let cases: [(i32, &[Decision]); 4] = [
        // This case comes first, because later checks would reuse a list of groups that an earlier
        // one has read.
        (GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &[Unverified("Group:*")]),
        // One warning for the source's topic, and one for the dead-letter topic.
        (GET_BROKER_CONFIG, &[Unverified("retention"); 2]),
        (GET_CONSUMER_CONNECTION_LIST, &[Unverified("the clients of group")]),
        (GET_MAX_OFFSET, &[Unverified("%DLQ%")]),
    ];
    for (request, expected) in cases {
        proxy.clear_rules();
        proxy.on(request).answer(code::NO_PERMISSION, "no");
        let subject = subject(&rocketmq, "validate", &name, &name);
        subject.assert_decides(&format!("request {request}"), expected).await;
    }
    rocketmq.close().await;
}
