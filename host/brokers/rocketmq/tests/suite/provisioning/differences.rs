use pumphouse_rocketmq::{Kind, Provision, ProvisionError, SourceSpec};
use serde_json::json;

use super::common::*;

#[tokio::test]
async fn validate_reports_missing_resources_and_creates_nothing() {
    let (server, name) = (server().await, unique("missing"));
    let rocketmq = connect(&server.namesrv()).await;
    let config = spec(&name, Kind::Normal, Provision::Validate);
    let found = differences(&rocketmq, config.clone()).await;
    assert_each(&found, &[&format!("topic {name} does not exist")]);
    let error = rocketmq.sink(destination(&name, Kind::Normal, Provision::Validate)).await;
    let error = error.err().expect("an error");
    assert!(matches!(&error, ProvisionError::Differs { .. }), "{error}");
    let error = rocketmq.validate(&config).await.expect_err("no topic");
    assert!(!error.is_retryable(), "{error}");
    for broker in server.brokers() {
        assert_eq!((topic(&broker, &name).await, group(&broker, &name).await), (None, None));
        create_topic(&broker, &name, &[]).await;
    }
    wait_for_route(server, &name, 2).await;
    let found = differences(&rocketmq, config.clone()).await;
    let missing = |at: u32| format!("broker broker-{at}: group {name} does not exist");
    assert_each(&found, &[&missing(0), &missing(1)]);
    // Only one broker has the group.
    create_group(&server.brokers()[0], &name, false, json!({})).await;
    assert_each(&differences(&rocketmq, config.clone()).await, &[&missing(1)]);
    create_group(&server.brokers()[1], &name, false, json!({})).await;
    rocketmq.source(config).await.expect("it fits");
    rocketmq.close().await;
}

/// Each difference names the broker, and the setting that is wrong there.
#[tokio::test]
async fn validate_names_every_difference_of_every_broker() {
    let (server, name) = (server().await, unique("differing"));
    let rocketmq = connect(&server.namesrv()).await;
    let [first, second] = &server.brokers()[..] else { panic!("two brokers") };
    create_topic(first, &name, &[("attributes", "+message.type=FIFO"), ("perm", "2")]).await;
    create_topic(second, &name, &[("writeQueueNums", "4")]).await;
    create_group(first, &name, true, json!({ "consumeEnable": false })).await;
    create_group(second, &name, false, json!({})).await;
    wait_for_route(server, &name, 2).await;
    let config = |kind| spec(&name, kind, Provision::Validate);
    assert_each(
        &differences(&rocketmq, config(Kind::Normal)).await,
        &[
            "broker broker-0: its message.type is FIFO, expected NORMAL",
            "broker broker-0: its perm is 2, so it can't be read",
            "broker broker-1: its readQueueNums is 2, but its writeQueueNums is 4",
            "broker broker-0: group differing",
        ],
    );
    let found = differences(&rocketmq, config(Kind::Fifo)).await;
    assert_each(
        &found,
        &[
            "broker broker-0: its perm",
            "broker broker-1: its message.type is NORMAL, expected FIFO",
            "broker broker-1: its readQueueNums",
            "consumeEnable is false: set it to true",
        ],
    );
    let sink = destination(&name, Kind::Fifo, Provision::Validate);
    let error = rocketmq.sink(sink).await.err().expect("it differs");
    let ProvisionError::Differs { differences, .. } = error else { panic!("{error}") };
    // The first broker's topic can't be read, but a sink only writes.
    let differences: Vec<_> = differences.iter().map(ToString::to_string).collect();
    assert_each(&differences, &["broker broker-1: its message.type is NORMAL"]);
    create_topic(first, &name, &[("perm", "4")]).await;
    wait_for_route(server, &name, 2).await;
    let sink = destination(&name, Kind::Normal, Provision::Validate);
    let error = rocketmq.sink(sink).await.err().expect("it differs");
    assert!(error.to_string().contains("perm is 4, so it can't be written to"), "{error}");
    rocketmq.close().await;
}

#[tokio::test]
async fn a_topic_without_a_type_is_a_normal_one() {
    let (server, name) = (server().await, unique("untyped"));
    let rocketmq = connect(&server.namesrv()).await;
    for broker in server.brokers() {
        create_topic(&broker, &name, &[]).await;
        create_group(&broker, &name, false, json!({ "retryMaxTimes": 0 })).await;
    }
    wait_for_route(server, &name, 2).await;
    let config = spec(&name, Kind::Normal, Provision::Validate);
    rocketmq.source(config.clone()).await.expect("it fits");
    let limit = rocketmq.validate(&config).await.expect("facts");
    assert_eq!(limit, Some(1));
    let strange = SourceSpec { group: unique("unknown"), ..config };
    rocketmq.validate(&strange).await.expect_err("no group");
    rocketmq.close().await;
}
