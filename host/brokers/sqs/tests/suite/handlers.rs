//! Tests how the messages that handlers publish are checked, delayed, and sent in batches.

use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{PublishError, Sink};
use pumphouse_test_brokers::sqs::SqsProxy;
use pumphouse_test_support::{from_handler, numbered_headers, within_a_minute};
use serde_json::{Value, json};

use crate::common::{self, connect, sink, unique};
use crate::fixture;

against_both!(
    concurrent_messages_share_requests_and_arrive_in_their_natural_form,
    a_delay_is_rounded_up_and_hides_the_message,
    a_fifo_queue_gets_a_valid_group_for_any_key,
);

/// Receives without this crate, as another program would.
async fn receive_raw(endpoint: &str, queue: &str, count: usize) -> Vec<Value> {
    let receive = json!({
        "AttributeNames": ["All"],
        "MessageAttributeNames": ["All"],
        "MaxNumberOfMessages": 10,
        "VisibilityTimeout": 600,
        "WaitTimeSeconds": 1,
    });
    let mut messages = Vec::new();
    within_a_minute(async {
        while messages.len() < count {
            let response = fixture::call(endpoint, queue, "ReceiveMessage", receive.clone()).await;
            messages.extend(response["Messages"].as_array().into_iter().flatten().cloned());
        }
    })
    .await;
    messages
}

/// Publishes concurrently. A test has only one thread, so all messages are queued before the first
/// batch is sent.
async fn publish_all(
    sink: &dyn Sink,
    messages: impl IntoIterator<Item = Outgoing>,
) -> Vec<Result<String, PublishError>> {
    join_all(messages.into_iter().map(|message| sink.publish(message))).await
}

async fn concurrent_messages_share_requests_and_arrive_in_their_natural_form(endpoint: &str) {
    let (proxy, queue) = (SqsProxy::start(endpoint).await.unwrap(), unique("batched"));
    let sink = sink(&connect(&proxy.endpoint()).await, &queue).await;

    let ids = publish_all(sink.as_ref(), (0..21).map(|n| from_handler(n, Some("a key")))).await;
    assert_eq!((proxy.count("SendMessageBatch"), proxy.count("SendMessage")), (2, 1));

    for message in receive_raw(endpoint, &queue, 21).await {
        let number: usize = message["Body"].as_str().unwrap().parse().unwrap();
        assert_eq!(ids[number].as_deref().ok(), message["MessageId"].as_str());

        let attributes = message["MessageAttributes"].as_object().unwrap();
        assert_eq!(attributes.keys().collect::<Vec<_>>(), ["idempotency-key"]);
        assert_eq!(attributes["idempotency-key"]["StringValue"], format!("{number:032x}"));
    }
}

async fn a_delay_is_rounded_up_and_hides_the_message(endpoint: &str) {
    let (proxy, queue) = (SqsProxy::start(endpoint).await.unwrap(), unique("delayed"));
    let sink = sink(&connect(&proxy.endpoint()).await, &queue).await;
    let delayed =
        |n| Outgoing { delay: Some(Duration::from_millis(899_001)), ..from_handler(n, None) };

    sink.publish(delayed(0)).await.unwrap();
    assert_eq!(proxy.requests().last().unwrap()["DelaySeconds"], 900);
    let ids = publish_all(sink.as_ref(), [delayed(1), from_handler(2, None)]).await;
    assert!(ids.iter().all(Result::is_ok), "{ids:?}");

    let received = receive_raw(endpoint, &queue, 1).await;
    assert_eq!(received.iter().map(|message| &message["Body"]).collect::<Vec<_>>(), ["2"]);
}

async fn a_fifo_queue_gets_a_valid_group_for_any_key(endpoint: &str) {
    let queue = unique("keys.fifo");
    let sink = sink(&connect(endpoint).await, &queue).await;
    let keys = [Some("plain"), Some("ü \0"), None, None];
    let messages = || keys.into_iter().enumerate().map(|(n, key)| from_handler(n, key));

    // Publish all four twice. The repeats have the same deduplication ids, so the queue drops them.
    for _ in 0..2 {
        let ids = publish_all(sink.as_ref(), messages()).await;
        assert!(ids.iter().all(Result::is_ok), "{ids:?}");
    }
    assert_eq!(sink.depth().await.unwrap().messages, Some(4));

    let mut received = receive_raw(endpoint, &queue, 4).await;
    received.sort_by_key(|message| message["Body"].to_string());
    let group = |n: usize| received[n]["Attributes"]["MessageGroupId"].as_str().unwrap();
    assert_eq!((group(0), group(1).len()), ("plain", 64));
    assert_ne!(group(2), group(3));
}

#[tokio::test]
async fn a_message_is_refused_only_for_its_own_fault() {
    let proxy = SqsProxy::start(&fixture::fauxqs().await).await.unwrap();
    let sink = sink(&connect(&proxy.endpoint()).await, &unique("partly")).await;
    let publish_two = || publish_all(sink.as_ref(), (0..2).map(|n| from_handler(n, None)));

    proxy.on("SendMessageBatch").nth(1).fail_entries(1, "InvalidMessageContents", true);
    let results = publish_two().await;
    assert!(matches!(results[..], [Err(PublishError::Refused(..)), Ok(_)]), "{results:?}");

    proxy.on("SendMessageBatch").nth(1).error(400, "BatchRequestTooLong", "no");
    let results = publish_two().await;
    assert!(matches!(results[..], [Ok(_), Ok(_)]), "{results:?}");

    for code in ["KmsDisabled", "KMS.NotFoundException", "AccessDenied", "ExpiredToken", "New"] {
        proxy.on("SendMessageBatch").nth(1).fail_entries(1, code, true);
        let results = publish_two().await;
        assert!(matches!(results[..], [Err(PublishError::Unavailable(..)), Ok(_)]), "{results:?}");
    }
}

#[tokio::test]
async fn check_finds_what_the_queue_would_refuse() {
    let sqs = connect(&fixture::fauxqs().await).await;
    let (standard, fifo) =
        (sink(&sqs, &unique("check")).await, sink(&sqs, &unique("c.fifo")).await);
    let message = || from_handler(0, Some("ü"));
    let delayed = |seconds| Outgoing { delay: Some(Duration::from_secs(seconds)), ..message() };
    let header =
        |name, value| Outgoing { headers: [(name, value)].into_iter().collect(), ..message() };
    let body = vec![b'a'; standard.max_message_bytes().unwrap()].into();

    assert_eq!((standard.check(&delayed(900)), fifo.check(&message())), (Ok(()), Ok(())));
    for (sink, message, expected) in [
        (&standard, delayed(901), "limit 15 minutes"),
        (&fifo, delayed(1), "use a standard queue"),
        (&standard, Outgoing { body, ..message() }, "too large"),
        (&standard, Outgoing { headers: numbered_headers(11), ..message() }, "limit 10: h0, h1"),
        (&standard, header("empty", ""), "the value is empty"),
        (&standard, header("pumphouse", "{}"), "reserved"),
        (&standard, header("pumphouse-encoding", "base64"), "reserved"),
    ] {
        let error = sink.check(&message).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// Only against ElasticMQ: fauxqs drops `AWSTraceHeader`.
#[tokio::test]
async fn p_4_a_trace_continues_even_if_no_attribute_is_free() {
    let (sqs, queue) = (connect(&fixture::elasticmq().await).await, unique("traced"));
    let (source, sink) = (common::source(&sqs, &queue).await, sink(&sqs, &queue).await);
    let traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    for (count, tracestate) in [(8, Some("a=1")), (9, None), (10, None)] {
        let mut headers = numbered_headers(count);
        headers.set("traceparent", traceparent);
        headers.set("tracestate", "a=1");
        sink.publish(Outgoing { headers, ..from_handler(0, None) }).await.unwrap();

        let delivery = common::receive_one(source.as_ref(), common::LEASE).await;
        common::ack(source.as_ref(), &delivery).await;
        let headers = &delivery.message.headers;
        assert_eq!(headers.iter().filter(|(name, _)| name.starts_with('h')).count(), count);
        assert_eq!(headers.text("traceparent"), Some(traceparent), "{count}");
        assert_eq!(headers.text("tracestate"), tracestate, "{count}");
    }
}
