//! The behaviour that the broker in memory and the durable broker share. Each case runs on both.
//! The conformance suite tests the delivery rules that all brokers follow.
//!
//! A prefix such as `c_3_` names the rule in `docs/how-it-works/rules.md` that a case tests.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::{
    Action, Counter, PublishError, Queues, ReceiveError, ReceiveRequest, SettleFailure, Settlement,
};
use pumphouse_contract::{
    BrokerCount, HeaderValue, Headers, Outgoing, Reason, Receipt, RejectionMetadata, Timestamp,
};

use crate::support::*;

cases! {
    c_3_releases_and_expired_leases_are_counted_exactly
    s_3_a_redelivery_keeps_the_time_of_the_first_delivery
    s_6_a_delayed_message_blocks_new_messages_of_its_key
    s_6_a_receive_returns_one_message_per_key
    s_6_huge_keys_keep_their_order_and_count_in_a_peek
    competing_receivers_get_each_message_once
    each_settlement_of_a_batch_has_its_own_result
    a_receipt_is_valid_for_one_settlement_within_the_lease
    a_receipt_from_another_queue_or_broker_is_invalid
    a_delay_above_the_maximum_is_refused
    a_purge_deletes_all_messages_of_one_queue
    a_lease_above_the_maximum_is_refused
    depth_and_age_include_leased_and_delayed_messages
    messages_with_the_same_deduplication_id_are_stored_once
    c_11_a_message_arrives_unchanged
    c_11_the_largest_message_can_be_rejected
    errors_name_the_missing_queue
    a_queue_can_be_created_after_its_source_and_sink
    a_message_that_is_too_large_is_refused
    check_finds_what_the_queue_would_refuse
    a_message_with_a_delay_joins_its_key_when_it_is_due
    message_ids_are_unique_and_sort_by_time
    creating_a_queue_twice_changes_nothing
    invalid_queue_names_are_refused
    all_operations_fail_after_closing
}

async fn c_3_releases_and_expired_leases_are_counted_exactly(queue: TestQueue) {
    assert_eq!(queue.source.capabilities().counter, Counter::Exact);
    queue.publish(None, "a").await;
    for n in 1..=6 {
        let expires = n % 2 == 0;
        let delivery = queue.wait_for_one(if expires { SHORT } else { LONG }).await;
        assert!(
            matches!(delivery.broker_count, BrokerCount::Exact(count) if count.deliveries() == n)
        );
        if !expires {
            queue.release(&delivery, Duration::from_millis(1)).await;
        }
    }
}

async fn s_3_a_redelivery_keeps_the_time_of_the_first_delivery(queue: TestQueue) {
    queue.publish(None, "a").await;
    let first = queue.receive_one(LONG).await;
    let first_received_at = first.first_received_at.unwrap();
    assert!(first_received_at >= first.message.published_at.unwrap());
    queue.clock.shift(60_000);
    queue.release(&first, NOW).await;
    assert_eq!(queue.receive_one(LONG).await.first_received_at, Some(first_received_at));
}

async fn s_6_a_delayed_message_blocks_new_messages_of_its_key(queue: TestQueue) {
    queue.publish(Some("a"), "a1").await;
    queue.release(&queue.receive_one(LONG).await, LONG).await;
    queue.publish(Some("a"), "a2").await;
    queue.publish(None, "free").await;
    let delivery = queue.receive_one(LONG).await;
    assert_eq!(body(&delivery), "free");
    queue.assert_none_ready().await;
}

async fn s_6_a_receive_returns_one_message_per_key(queue: TestQueue) {
    assert!(!queue.source.capabilities().batch_may_share_key);
    for n in 0..6 {
        queue.publish(Some(["a", "b"][n % 2]), &n.to_string()).await;
    }
    assert_eq!(bodies(&queue.receive(128, NOW, LONG).await), ["0", "1"]);
    queue.assert_none_ready().await;
}

async fn competing_receivers_get_each_message_once(queue: TestQueue) {
    let queue = Arc::new(queue);
    let mut published = BTreeSet::new();
    for n in 0..300 {
        published.insert(queue.publish(None, &n.to_string()).await);
    }
    let receivers = (0..4).map(|_| {
        let queue = Arc::clone(&queue);
        tokio::spawn(async move {
            let mut received = Vec::new();
            loop {
                let deliveries = queue.receive(7, NOW, LONG).await;
                if deliveries.is_empty() {
                    return received;
                }
                received.extend(deliveries.iter().map(|delivery| delivery.message.id.clone()));
            }
        })
    });
    let mut received = Vec::new();
    for receiver in receivers.collect::<Vec<_>>() {
        received.extend(receiver.await.unwrap());
    }
    assert_eq!(received.len(), 300);
    assert_eq!(received.into_iter().collect::<BTreeSet<_>>(), published);
}

async fn each_settlement_of_a_batch_has_its_own_result(queue: TestQueue) {
    for n in 0..3 {
        queue.publish(None, &n.to_string()).await;
    }
    let deliveries = queue.receive(3, NOW, LONG).await;
    queue.ack(&deliveries[1]).await;
    let batch = vec![
        Settlement { receipt: deliveries[0].receipt.clone(), action: Action::Remove },
        Settlement { receipt: deliveries[1].receipt.clone(), action: Action::Remove },
        Settlement { receipt: Receipt::from("rubbish".to_owned()), action: Action::Remove },
        Settlement { receipt: deliveries[2].receipt.clone(), action: Action::Release(NOW) },
    ];
    let results = queue.source.settle(batch.clone()).await;
    let failures: Vec<_> =
        results.iter().map(|result| result.as_ref().err().map(|error| error.failure)).collect();
    assert_eq!(failures, [None, Some(SettleFailure::Gone), Some(SettleFailure::Gone), None]);
    let returned = results[1].as_ref().unwrap_err();
    assert_eq!(returned.settlement, batch[1]);
    assert_eq!(body(&queue.receive_one(LONG).await), "2");
    assert_eq!(queue.depth(), 1);
}

async fn a_receipt_is_valid_for_one_settlement_within_the_lease(queue: TestQueue) {
    queue.publish(None, "a").await;
    let expired = queue.receive_one(SHORT).await;
    tokio::time::sleep(SHORT * 2).await;
    assert_eq!(queue.settle(&expired, Action::Remove).await, Err(SettleFailure::Gone), "expired");
    let again = queue.receive_one(LONG).await;
    for action in [Action::Remove, Action::Release(NOW)] {
        assert_eq!(queue.settle(&expired, action).await, Err(SettleFailure::Gone), "redelivered");
    }
    queue.assert_none_ready().await;
    queue.release(&again, NOW).await;
    assert_eq!(queue.settle(&again, Action::Remove).await, Err(SettleFailure::Gone), "released");
    let last = queue.receive_one(LONG).await;
    queue.ack(&last).await;
    assert_eq!(queue.settle(&last, Action::Remove).await, Err(SettleFailure::Gone), "acknowledged");
    assert_eq!(queue.depth(), 0);
}

async fn a_receipt_from_another_queue_or_broker_is_invalid(queue: TestQueue) {
    queue.broker.create("other").await.unwrap();
    let other = queue.broker.source("other").unwrap();
    queue.publish(None, "a").await;
    let delivery = queue.receive_one(LONG).await;
    assert_eq!(settle(other.as_ref(), &delivery, Action::Remove).await, Err(SettleFailure::Gone));
    let missing = queue.broker.source("missing").unwrap();
    assert_eq!(settle(missing.as_ref(), &delivery, Action::Remove).await, Err(SettleFailure::Gone));
    let elsewhere = TestQueue::memory().await;
    elsewhere.publish(None, "b").await;
    let foreign = elsewhere.receive_one(LONG).await;
    assert_eq!(queue.settle(&foreign, Action::Remove).await, Err(SettleFailure::Gone));
    assert_eq!(queue.depth(), 1);
    queue.ack(&delivery).await;
}

async fn a_delay_above_the_maximum_is_refused(queue: TestQueue) {
    let max = queue.source.capabilities().max_delay;
    queue.publish(None, "a").await;
    let delivery = queue.receive_one(LONG).await;
    let too_long = Action::Release(max + Duration::from_millis(1));
    assert_eq!(queue.settle(&delivery, too_long).await, Err(SettleFailure::Refused));
    queue.release(&delivery, max).await;
    queue.assert_none_ready().await;
}

async fn a_lease_above_the_maximum_is_refused(queue: TestQueue) {
    let max = queue.source.capabilities().max_lease;
    queue.publish(None, "a").await;
    let request = ReceiveRequest { max: 1, wait: NOW, lease: max + Duration::from_secs(1) };
    let refused = queue.source.receive(request).await;
    assert!(matches!(refused, Err(ReceiveError::Other(_, text)) if text.contains("12 hours")));
    assert_eq!(count(&queue.receive_one(max).await), 0);
}

async fn depth_and_age_include_leased_and_delayed_messages(queue: TestQueue) {
    assert_eq!(queue.broker.depth("missing"), None);
    let empty = queue.sink.depth().await.unwrap();
    assert_eq!((empty.messages, empty.oldest_age), (Some(0), None));
    for body in ["a", "b", "c"] {
        queue.publish(None, body).await;
        queue.clock.shift(100_000);
    }
    let deliveries = queue.receive(2, NOW, LONG).await;
    queue.release(&deliveries[1], LONG).await;
    let full = queue.sink.depth().await.unwrap();
    assert_eq!(full.messages, Some(3), "in progress, delayed and waiting");
    let age = full.oldest_age.unwrap();
    assert!(age >= Duration::from_secs(300) && age < Duration::from_secs(400), "{age:?}");
    queue.ack(&deliveries[0]).await;
    let age = queue.sink.depth().await.unwrap().oldest_age.unwrap();
    assert!(age >= Duration::from_secs(200) && age < Duration::from_secs(300), "{age:?}");
    queue.clock.shift(-3_600_000);
    let age = queue.sink.depth().await.unwrap().oldest_age;
    assert_eq!(age, Some(Duration::ZERO), "a clock that stepped back");
}

async fn messages_with_the_same_deduplication_id_are_stored_once(queue: TestQueue) {
    let copy =
        |id: &str| Outgoing { deduplication_id: Some(id.to_owned()), ..outgoing(None, "a copy") };
    let first = queue.sink.publish(copy("orders/m-1/None")).await.unwrap();
    let again = queue.sink.publish(copy("orders/m-1/None")).await.unwrap();
    let other = queue.sink.publish(copy("orders/m-2/None")).await.unwrap();
    assert_eq!(first, again);
    assert_ne!(first, other);
    assert_eq!(queue.depth(), 2);
    let settled = queue.receive(2, NOW, LONG).await;
    queue.ack(&settled[0]).await;
    let late = queue.sink.publish(copy("orders/m-1/None")).await.unwrap();
    assert_eq!(late, first, "even after the first is acknowledged");
    queue.broker.create("elsewhere").await.unwrap();
    let elsewhere = queue.broker.sink("elsewhere").unwrap();
    let separate = elsewhere.publish(copy("orders/m-1/None")).await.unwrap();
    assert_ne!(separate, first, "queues are independent");
}

async fn c_11_a_message_arrives_unchanged(queue: TestQueue) {
    let headers: Headers = [
        ("type", HeaderValue::from("order")),
        ("n", HeaderValue::Number("1.50".into())),
        ("raw", HeaderValue::Binary(Bytes::from_static(b"\x00\xff"))),
        ("twice", HeaderValue::from("1")),
        ("twice", HeaderValue::from("2")),
        ("", HeaderValue::from("ü")),
    ]
    .into_iter()
    .collect();
    let sent = Outgoing {
        headers: headers.clone(),
        content_type: Some("application/json".into()),
        ordering_key: Some("key ü".into()),
        body: Bytes::from_static(b"\x00\xfe\xff body"),
        ..Outgoing::default()
    };
    let id = queue.sink.publish(sent.clone()).await.unwrap();
    let delivery = queue.receive_one(LONG).await;
    assert_eq!(delivery.undecodable, None);
    let message = &delivery.message;
    assert_eq!(message.id, id);
    assert_eq!(message.headers, headers);
    assert_eq!(message.content_type, sent.content_type);
    assert_eq!(message.ordering_key, sent.ordering_key);
    assert_eq!(message.body, sent.body);
    assert!(message.published_at.is_some());
}

fn rejection() -> RejectionMetadata {
    RejectionMetadata {
        original_topic: "orders".into(),
        original_message_type: "order".into(),
        reason: Reason::DeliveryError,
        message: "budget: 3 of 3".into(),
        timestamp: Timestamp(0),
        original_message_id: "m-1".into(),
        original_timestamp: None,
        rejected_by: "orders/acme/orders@abc".into(),
        deliveries: 3,
        cause: None,
        kept: 8,
        diagnosis: None,
    }
}

async fn errors_name_the_missing_queue(queue: TestQueue) {
    let source = queue.broker.source("missing").unwrap();
    let error = source.receive(ReceiveRequest { max: 1, wait: NOW, lease: LONG }).await;
    assert!(matches!(error, Err(ReceiveError::Missing(name, _)) if name == "missing"));
    let sink = queue.broker.sink("missing").unwrap();
    let error = sink.publish(outgoing(None, "a")).await;
    assert!(matches!(error, Err(PublishError::Missing(name, _)) if name == "missing"));
    assert!(matches!(sink.depth().await, Err(PublishError::Missing(..))));
    assert!(!queue.broker.exists("missing"), "C-13: publishing creates no queue");
}

async fn a_queue_can_be_created_after_its_source_and_sink(queue: TestQueue) {
    let source = queue.broker.source("later").unwrap();
    let sink = queue.broker.sink("later").unwrap();
    assert!(sink.publish(outgoing(None, "a")).await.is_err());
    queue.broker.create("later").await.unwrap();
    sink.publish(outgoing(None, "a")).await.unwrap();
    let received = source.receive(ReceiveRequest { max: 1, wait: NOW, lease: LONG }).await;
    assert_eq!(received.unwrap().len(), 1);
}

async fn c_11_the_largest_message_can_be_rejected(queue: TestQueue) {
    let max = pumphouse_embedded::Limits::MEMORY.message_bytes;
    let rejection = Some(RejectionMetadata { message: "d".repeat(max + 1), ..rejection() });
    let copy = Outgoing { rejection, body: vec![0; max].into(), ..Outgoing::default() };
    queue.sink.publish(copy).await.unwrap();
    let copy = queue.receive_one(LONG).await;
    assert_eq!((copy.message.body.len(), copy.message.headers.len()), (max, 8));
}

async fn a_message_that_is_too_large_is_refused(queue: TestQueue) {
    let max = pumphouse_embedded::Limits::MEMORY.message_bytes;
    let with_size = |bytes: usize| Outgoing { body: vec![0; bytes].into(), ..Outgoing::default() };
    let refused = queue.sink.publish(with_size(max + 1)).await;
    assert!(
        matches!(&refused, Err(PublishError::Refused(_, text)) if text.contains("4194305")),
        "{refused:?}"
    );
    queue.sink.publish(with_size(max)).await.unwrap();
    assert_eq!(queue.receive_one(LONG).await.message.body.len(), max);
}

async fn check_finds_what_the_queue_would_refuse(queue: TestQueue) {
    let message = || outgoing(Some("k"), "a");
    let delayed = |days| Outgoing { delay: Some(Duration::from_secs(86_400) * days), ..message() };

    assert_eq!(queue.sink.check(&delayed(7)), Ok(()));
    for (message, expected) in [
        (delayed(8), "limit 7 days"),
        (Outgoing { body: vec![0; 4 << 20].into(), ..message() }, "4194305 bytes"),
    ] {
        let error = queue.sink.check(&message).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

async fn a_message_with_a_delay_joins_its_key_when_it_is_due(queue: TestQueue) {
    let delayed = |body, delay| Outgoing { delay: Some(delay), ..outgoing(Some("k"), body) };
    queue.sink.publish(delayed("later", LONG)).await.unwrap();
    queue.publish(Some("k"), "now").await;
    let first = queue.receive_one(LONG).await;
    assert_eq!(body(&first), "now");

    queue.sink.publish(delayed("soon", SHORT)).await.unwrap();
    assert!(queue.receive(10, SHORT * 2, LONG).await.is_empty(), "its key is busy");
    queue.ack(&first).await;
    let second = queue.wait_for_one(LONG).await;
    assert_eq!((body(&second), count(&second)), ("soon", 0));

    queue.ack(&second).await;
    queue.assert_none_ready().await;
}

async fn message_ids_are_unique_and_sort_by_time(queue: TestQueue) {
    let mut ids = Vec::new();
    for _ in 0..100 {
        ids.push(queue.publish(None, "a").await);
    }
    assert!(ids.is_sorted());
    assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), 100);
    assert!(ids.iter().all(|id| id.len() == 32 && id.chars().all(|c| c.is_ascii_hexdigit())));
}

async fn creating_a_queue_twice_changes_nothing(queue: TestQueue) {
    queue.publish(None, "a").await;
    queue.broker.create(QUEUE).await.unwrap();
    assert_eq!(queue.depth(), 1);
    let (one, two) = tokio::join!(queue.broker.create("x"), queue.broker.create("x"));
    assert!(one.is_ok() && two.is_ok());
    assert_eq!(queue.broker.names(), ["orders", "x"]);
}

async fn invalid_queue_names_are_refused(queue: TestQueue) {
    for name in ["", "a\nb", &"x".repeat(256)] {
        let error = queue.broker.create(name).await.unwrap_err();
        assert!(error.to_string().contains("invalid queue name"), "{error}");
        assert!(queue.broker.source(name).is_err() && queue.broker.sink(name).is_err());
    }
}

async fn all_operations_fail_after_closing(queue: TestQueue) {
    queue.publish(None, "a").await;
    let leased = queue.receive_one(LONG).await;
    queue.broker.close().await;

    let received = queue.source.receive(ReceiveRequest { max: 1, wait: NOW, lease: LONG }).await;
    assert!(matches!(received, Err(ReceiveError::Unavailable(_, text)) if text.contains("closed")));
    assert_eq!(queue.settle(&leased, Action::Remove).await, Err(SettleFailure::Refused));
    let published = queue.sink.publish(outgoing(None, "b")).await;
    assert!(matches!(published, Err(PublishError::Unavailable(..))));
    assert!(queue.broker.source(QUEUE).is_err());
    assert!(queue.broker.create("new").await.is_err());
    queue.broker.close().await;
}

async fn s_6_huge_keys_keep_their_order_and_count_in_a_peek(mut queue: TestQueue) {
    // The keys differ only in their last byte. Each has 3 MiB, so a peek, which returns at most 8
    // MiB, has room for two of the three messages.
    let [a, b] = ["a", "b"].map(|end| "k".repeat(3 << 20) + end);
    queue.publish(Some(&a), "a1").await;
    if queue.directory.is_some() {
        queue = queue.reopen().await;
    }
    queue.publish(Some(&a), "a2").await;
    queue.publish(Some(&b), "b1").await;
    assert_eq!(queue.broker.peek(QUEUE, 3).await.unwrap().len(), 2);

    let deliveries = queue.receive(3, Duration::ZERO, LONG).await;
    assert_eq!(bodies(&deliveries), ["a1", "b1"]);
    assert!(deliveries[0].message.ordering_key == Some(a));
}

async fn a_purge_deletes_all_messages_of_one_queue(mut queue: TestQueue) {
    let with_id =
        |body| Outgoing { deduplication_id: Some("d".into()), ..outgoing(Some("k"), body) };
    queue.broker.create("other").await.unwrap();
    queue.broker.publish("other", outgoing(None, "kept")).await.unwrap();
    queue.sink.publish(with_id("leased")).await.unwrap();
    let leased = queue.receive_one(LONG).await;
    queue.publish(Some("k"), "behind").await;
    queue.publish(None, "delayed").await;
    queue.release(&queue.receive_one(LONG).await, LONG).await;
    queue.publish(None, "ready").await;

    assert_eq!(queue.broker.purge(QUEUE).await.unwrap(), 4);
    assert_eq!(queue.settle(&leased, Action::Release(NOW)).await, Err(SettleFailure::Gone));
    queue.sink.publish(with_id("new")).await.unwrap();
    if queue.directory.is_some() {
        queue = queue.reopen().await;
    }

    assert_eq!(queue.depth(), 1);
    let new = queue.receive_one(LONG).await;
    assert_eq!((body(&new), count(&new)), ("new", count(&leased)));
    assert_eq!(queue.broker.peek("other", 9).await.unwrap().len(), 1);
}
