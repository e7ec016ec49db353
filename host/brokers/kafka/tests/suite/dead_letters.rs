//! A topic with dead letters behaves like a queue.

use std::time::Duration;

use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{Action, SettleFailure, Settlement, Source};
use pumphouse_test_brokers::KafkaRecord;
use pumphouse_test_support::{ack, body, keyed, request};
use serde_json::json;

use crate::common::{LEASE, Setup, assert_says, depth, server};

/// Receives until a receive is empty. A reader must return nothing only if it has no more dead
/// letters, even if the request allows no wait.
async fn read_all(reader: &dyn Source) -> Vec<Delivery> {
    let mut all = Vec::new();
    loop {
        let deliveries = reader.receive(request(32, Duration::ZERO, LEASE)).await.unwrap();
        if deliveries.is_empty() {
            return all;
        }
        all.extend(deliveries);
    }
}

#[tokio::test]
async fn d_1_any_dead_letter_can_be_removed() {
    let setup = Setup::new(server().await);
    let (host, topic) = (setup.connect().await, format!("{}-dead", setup.topic));
    let sink = host.dead_letter_sink().await.unwrap();
    let mut ids = Vec::new();
    for text in ["a", "b", "c"] {
        ids.push(sink.publish(keyed(text, "k")).await.unwrap());
    }
    let lag = async || server().await.lag(&topic, &format!("{topic}.pumphouse")).await.unwrap();

    let reader = host.dead_letter_reader().await;
    let letters = read_all(&*reader).await;
    assert_eq!(Vec::from_iter(letters.iter().map(|it| it.message.id.clone())), ids);
    ack(&*reader, &letters[1]).await;
    // Kafka's lag is still 3, because the group's offset can't pass "a", which isn't removed.
    assert_eq!((depth(&*sink).await, lag().await), (2, 3));

    let reader = setup.connect().await.dead_letter_reader().await;
    let letters = read_all(&*reader).await;
    assert_eq!(Vec::from_iter(letters.iter().map(body)), ["a", "c"]);
    ack(&*reader, &letters[0]).await;
    assert_eq!((depth(&*sink).await, lag().await), (1, 1));
}

#[tokio::test]
async fn d_7_a_removal_that_does_not_fit_is_refused_until_older_ones_are_removed() {
    let setup = Setup::new(server().await);
    let host = setup.connect().await;
    let sink = host.dead_letter_sink().await.unwrap();
    // Removing every second record leaves 1,600 separate ranges, more than a commit can list.
    server().await.send(sink.name(), &vec![KafkaRecord::new("", "x"); 3_200]).await.unwrap();

    let remove_every = async |step: usize| {
        let reader = host.dead_letter_reader().await;
        let letters = read_all(&*reader).await.into_iter().skip(step - 1).step_by(step);
        let batch = letters.map(|it| Settlement { receipt: it.receipt, action: Action::Remove });
        Vec::from_iter(reader.settle(batch.collect()).await.into_iter().filter_map(Result::err))
    };

    let errors = remove_every(2).await;
    assert_eq!(errors[0].failure, SettleFailure::Refused);
    assert_says(&errors[0].text, "Kafka can't delete a record");
    assert_eq!(depth(&*sink).await, 1_600 + errors.len() as u64);

    assert_eq!(remove_every(1).await, []);
    assert_eq!(depth(&*sink).await, 0);
}

#[tokio::test]
async fn the_markers_of_transactions_leave_the_depth_after_a_scan() {
    let host = Setup::new(server().await).connect().await;
    let sink = host.dead_letter_sink().await.unwrap();
    for end in ["commit", "abort"] {
        let records = [KafkaRecord::new("", end)];
        let send =
            json!({ "do": "send", "topic": sink.name(), "records": records, "transaction": end });
        server().await.run(send).await.unwrap();
    }

    // Retry, because Kafka writes a transaction's marker shortly after it has confirmed the end of
    // the transaction.
    pumphouse_test_support::eventually_some("one dead letter", async || {
        let letters = read_all(&*host.dead_letter_reader().await).await;
        let is_done = letters.len() == 1 && depth(&*sink).await == 1;
        is_done.then(|| assert_eq!(body(&letters[0]), "commit"))
    })
    .await;
}
