//! Helpers for topics and groups on test servers.

use std::time::{Duration, Instant};

use pumphouse_rocketmq::{Kind, Provision, ProvisionError, Rocketmq, SinkSpec, SourceSpec};
use pumphouse_test_brokers::remoting::{Answer, call, code};
use pumphouse_test_brokers::{RocketMq, Setup};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

pub(crate) use crate::shared::{own, settings, unique};

/// A server with two brokers. Tests that don't stop it share it.
pub(crate) async fn server() -> &'static RocketMq {
    static SERVER: OnceCell<RocketMq> = OnceCell::const_new();
    SERVER.get_or_init(|| own(Setup::default().two_brokers())).await
}

pub(crate) async fn connect(namesrv: &str) -> Rocketmq {
    Rocketmq::connect(settings(namesrv)).await.expect("a connection")
}

/// A topic and a group with the same name.
pub(crate) fn spec(name: &str, kind: Kind, provision: Provision) -> SourceSpec {
    SourceSpec { kind, queues: 3, ..SourceSpec::new(name, name, provision) }
}

pub(crate) fn destination(name: &str, kind: Kind, provision: Provision) -> SinkSpec {
    SinkSpec { kind, queues: 3, ..SinkSpec::new(name, provision) }
}

pub(crate) async fn failure(rocketmq: &Rocketmq, spec: SourceSpec) -> ProvisionError {
    rocketmq.source(spec).await.err().expect("an error")
}

/// The differences that provisioning reports.
pub(crate) async fn differences(rocketmq: &Rocketmq, spec: SourceSpec) -> Vec<String> {
    let error = failure(rocketmq, spec).await;
    let ProvisionError::Differs { differences, .. } = error else { panic!("{error}") };
    differences
}

/// Checks that each difference contains the text at the same position.
pub(crate) fn assert_each(differences: &[String], texts: &[&str]) {
    let fits = differences.len() == texts.len()
        && differences.iter().zip(texts).all(|(difference, text)| difference.contains(text));
    assert!(fits, "{differences:#?} where {texts:#?} was expected");
}

async fn told(broker: &str, code: i32, fields: &[(&str, &str)], body: &[u8]) -> Answer {
    let answer = call(broker, code, fields, body).await.expect("an answer");
    assert_eq!(answer.code, code::SUCCESS, "{answer:?}");
    answer
}

/// The topic's settings on a broker. `None` if it doesn't exist.
pub(crate) async fn topic(broker: &str, name: &str) -> Option<Value> {
    read(broker, code::GET_TOPIC_CONFIG, ("topic", name)).await
}

/// The group's settings on a broker. `None` if it doesn't exist.
pub(crate) async fn group(broker: &str, name: &str) -> Option<Value> {
    read(broker, code::GET_SUBSCRIPTIONGROUP_CONFIG, ("group", name)).await
}

async fn read(broker: &str, code: i32, field: (&str, &str)) -> Option<Value> {
    let answer = call(broker, code, &[field], &[]).await.expect("an answer");
    (answer.code == code::SUCCESS).then(|| serde_json::from_slice(&answer.body).expect("JSON"))
}

/// Creates a topic on one broker, like another program would.
pub(crate) async fn make_topic(broker: &str, name: &str, changes: &[(&str, &str)]) {
    let mut fields = vec![
        ("topic", name),
        ("defaultTopic", "TBW102"),
        ("readQueueNums", "2"),
        ("writeQueueNums", "2"),
        ("perm", "6"),
        ("topicFilterType", "SINGLE_TAG"),
        ("topicSysFlag", "0"),
        ("order", "false"),
    ];
    for change in changes {
        fields.retain(|field| field.0 != change.0);
        fields.push(*change);
    }
    told(broker, code::UPDATE_AND_CREATE_TOPIC, &fields, &[]).await;
}

/// Creates a group on one broker, like another program would.
pub(crate) async fn make_group(broker: &str, name: &str, orderly: bool, changes: Value) {
    let mut group =
        json!({ "groupName": name, "consumeEnable": true, "consumeMessageOrderly": orderly });
    for (field, value) in changes.as_object().expect("an object") {
        group[field] = value.clone();
    }
    let code = code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP;
    told(broker, code, &[], group.to_string().as_bytes()).await;
}

/// Waits until the topic's route has this number of brokers.
pub(crate) async fn wait_for_route(server: &RocketMq, name: &str, brokers: usize) {
    let until = Instant::now() + Duration::from_secs(20);
    loop {
        let fields = [("topic", name)];
        let answer = call(&server.namesrv(), code::GET_ROUTEINFO_BY_TOPIC, &fields, &[]).await;
        let body = answer.expect("an answer").body;
        let text = String::from_utf8_lossy(&body);
        if server.brokers().iter().filter(|broker| text.contains(*broker)).count() == brokers {
            return;
        }
        assert!(Instant::now() < until, "no route: {text}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
