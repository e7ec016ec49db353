//! Shows that Google's emulator loses a key's order when a stream or a pull ends. The tests use a plain gRPC
//! client, so this crate can't be the cause. The randomized end-to-end test tolerates that in its
//! `checker/safety.rs`. If a test fails with a newer emulator, remove that exception.

use std::future::ready;

use futures_util::{StreamExt, stream};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1 as api;
use pumphouse_test_support::within_a_minute;
use tokio_util::sync::CancellationToken;

use crate::common::{RawClient, emulator, subscription, topic, unique};

/// Opens a stream as a new client, and closes it after the first push. Returns the bodies of the
/// pushed messages. Those messages stay leased for ten minutes.
async fn read_one_push(raw: &mut RawClient, name: &str) -> Vec<Vec<u8>> {
    let request = api::StreamingPullRequest {
        subscription: subscription(name),
        stream_ack_deadline_seconds: 600,
        client_id: unique("client"),
        ..Default::default()
    };
    let close = CancellationToken::new();
    let requests = stream::once(ready(request)).chain(stream::pending());
    let requests = requests.take_until(close.clone().cancelled_owned());
    let mut pushes = raw.subscriber.streaming_pull(requests).await.unwrap().into_inner();
    let push = pushes.message().await.unwrap().expect("a push");

    close.cancel();
    assert_eq!(pushes.message().await.unwrap(), None);
    push.received_messages.into_iter().map(|it| it.message.unwrap().data.to_vec()).collect()
}

async fn ordered_subscription() -> (RawClient, String) {
    let (mut raw, name) = (RawClient::connect(&emulator().await).await, unique("overtaken"));
    raw.publisher
        .create_topic(api::Topic { name: topic(&name), ..Default::default() })
        .await
        .unwrap();
    let ordered = api::Subscription {
        name: subscription(&name),
        topic: topic(&name),
        enable_message_ordering: true,
        ack_deadline_seconds: 600,
        ..Default::default()
    };
    raw.subscriber.create_subscription(ordered).await.unwrap();
    (raw, name)
}

async fn publish(raw: &mut RawClient, name: &str, body: &'static str) {
    let message =
        api::PubsubMessage { data: body.into(), ordering_key: "key".into(), ..Default::default() };
    raw.publish(name, message).await;
}

/// Nothing tells the second client that the message `first` exists, so no client could keep the
/// order.
#[tokio::test]
async fn the_emulator_pushes_a_later_message_while_an_ended_stream_has_an_earlier_one() {
    let (mut raw, name) = ordered_subscription().await;
    for body in ["first", "second"] {
        publish(&mut raw, &name, body).await;
        assert_eq!(within_a_minute(read_one_push(&mut raw, &name)).await, [body.as_bytes()]);
    }
}

#[tokio::test]
async fn the_emulator_pushes_a_later_message_while_a_pull_has_an_earlier_one() {
    let (mut raw, name) = ordered_subscription().await;
    publish(&mut raw, &name, "first").await;
    let request = api::PullRequest {
        subscription: subscription(&name),
        max_messages: 1,
        ..Default::default()
    };
    let pulled = raw.subscriber.pull(request).await.unwrap().into_inner().received_messages;
    assert_eq!(pulled.len(), 1);

    publish(&mut raw, &name, "second").await;
    assert_eq!(within_a_minute(read_one_push(&mut raw, &name)).await, [b"second"]);
}
