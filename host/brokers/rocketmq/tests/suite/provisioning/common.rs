//! Helpers for topics and groups on test servers.

use pumphouse_rocketmq::{Kind, Provision, ProvisionError, Rocketmq, SinkSpec, SourceSpec};
use pumphouse_test_brokers::remoting::{Answer, call, code};
use serde_json::{Value, json};

pub(crate) use crate::shared::{
    connect, receive_one, settings, start_server, two_brokers as server, unique, wait_for_route,
};
pub(crate) use pumphouse_test_support::{ack, assert_each};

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
    differences.iter().map(ToString::to_string).collect()
}

async fn call_ok(broker: &str, code: i32, fields: &[(&str, &str)], body: &[u8]) -> Answer {
    let response = call(broker, code, fields, body).await.expect("an answer");
    assert_eq!(response.code, code::SUCCESS, "{response:?}");
    response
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
    let response = call(broker, code, &[field], &[]).await.expect("an answer");
    (response.code == code::SUCCESS).then(|| serde_json::from_slice(&response.body).expect("JSON"))
}

/// Creates a topic on one broker, like another program would.
pub(crate) async fn create_topic(broker: &str, name: &str, changes: &[(&str, &str)]) {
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
    call_ok(broker, code::UPDATE_AND_CREATE_TOPIC, &fields, &[]).await;
}

/// Creates a group on one broker, like another program would.
pub(crate) async fn create_group(broker: &str, name: &str, orderly: bool, changes: Value) {
    let mut group =
        json!({ "groupName": name, "consumeEnable": true, "consumeMessageOrderly": orderly });
    for (field, value) in changes.as_object().expect("an object") {
        group[field] = value.clone();
    }
    let code = code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP;
    call_ok(broker, code, &[], group.to_string().as_bytes()).await;
}
