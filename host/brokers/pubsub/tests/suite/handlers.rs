//! Tests how the messages that handlers publish are checked, and sent in batches.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::Outgoing;
use pumphouse_test_brokers::grpc::GrpcProxy;
use pumphouse_test_support::from_handler;

use crate::common::{RawClient, connect, emulator, sink, unique};

/// The test has one thread, so all messages are queued before the first batch is sent.
#[tokio::test]
async fn concurrent_messages_share_a_request_for_each_key_and_arrive_in_their_natural_form() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.unwrap();
    let name = unique("batched");
    let sink = sink(&connect(&proxy.endpoint()).await, &name).await;
    let key = |number: usize| [None, Some("a"), Some("b")][number % 3];

    let ids = join_all((0..12).map(|n| sink.publish(from_handler(n, key(n))))).await;
    assert_eq!(proxy.count("Publish"), 3);

    let mut raw = RawClient::connect(&endpoint).await;
    for _ in 0..ids.len() {
        let message = raw.pull(&name).await;
        let number: usize = std::str::from_utf8(&message.data).unwrap().parse().unwrap();
        assert_eq!(ids[number], Ok(message.message_id));
        assert_eq!(message.ordering_key, key(number).unwrap_or_default());

        let identity = ("idempotency-key".to_owned(), format!("{number:032x}"));
        assert_eq!(message.attributes, HashMap::from([identity]));
    }
}

#[tokio::test]
async fn check_finds_what_the_topic_would_refuse() {
    let sink = sink(&connect(&emulator().await).await, &unique("check")).await;
    let message = || from_handler(0, Some(&"k".repeat(2_000)));
    let header = |name| Outgoing { headers: [(name, "v")].into_iter().collect(), ..message() };

    assert_eq!(sink.check(&message()), Ok(()));
    for (message, expected) in [
        (Outgoing { delay: Some(Duration::from_secs(1)), ..message() }, "can't delay"),
        (Outgoing { body: vec![0; 10_000_000].into(), ..message() }, "too large"),
        (header("Google-Id"), "reserved"),
        (header("pumphouse-2"), "reserved"),
        (header("pumphouse-encoding"), "reserved"),
    ] {
        let error = sink.check(&message).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
