//! Tests deduplication by a header. The fake source gives the message `k no. 1` the header `type`
//! with the value `k`, which is the deduplication key here.
//!
//! Each call publishes three messages, whose `idempotency-key` headers show their identities.

use std::collections::BTreeSet;
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_pump::DeduplicationKey;
use pumphouse_pump::Recipients::Unfinished;
use tokio::time::sleep;

use super::{handle, strict};
use crate::common::ledger::{Ending, Has, Ledger, Publish, redriven};
use crate::common::{Setup, stop};

const TTL: Duration = Duration::from_mins(10);

fn keyed(has: Has, endings: &[Ending]) -> (Ledger, Setup) {
    let (ledger, mut setup) = strict(has, endings);
    let deduplicate = setup.binding().deduplicate.as_mut().unwrap();
    (deduplicate.key, deduplicate.ttl) = (DeduplicationKey::Header("type".into()), TTL);
    (ledger, setup)
}

fn redriven_with_key(id: &str) -> Message {
    let mut message = redriven(id);
    message.headers.set("type", "k");
    message
}

async fn expire_marks(ledger: &Ledger, setup: &Setup) {
    sleep(TTL).await;
    ledger.records().marks.clear();
    setup.state.handled.lock().unwrap().clear();
}

/// The number of published messages, and the number of different identities among them.
fn count_sent(ledger: &Ledger) -> (usize, usize) {
    let sent = ledger.records().sent.clone();
    let identities = BTreeSet::from_iter(sent.iter().map(|it| it.headers.text("idempotency-key")));
    (sent.len(), identities.len())
}

#[tokio::test(start_paused = true)]
async fn p_3_after_the_ttl_a_new_message_has_new_identities_and_the_old_one_keeps_its_own() {
    for has in [Has::MarksInStore, Has::MarksInDatabase] {
        let (ledger, setup) = keyed(has, &[]);
        for (id, expected) in [("k no. 1", (3, 3)), ("k no. 2", (6, 6)), ("k no. 1", (9, 6))] {
            stop(&handle(&setup, id).await).await;
            assert_eq!(count_sent(&ledger), expected, "{has:?}");
            expire_marks(&ledger, &setup).await;
        }

        setup.start().redrive(redriven_with_key("k no. 2"), Unfinished).await.unwrap();
        assert_eq!(count_sent(&ledger), (12, 6), "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn p_3_a_duplicate_that_finishes_interrupted_work_repeats_its_identities() {
    for has in [Has::MarksInStore, Has::MarksInDatabase] {
        let (ledger, setup) = keyed(has, &[]);
        ledger.records().publishes.extend([
            Publish::Confirmed,
            Publish::Confirmed,
            Publish::Refused,
        ]);

        stop(&handle(&setup, "k no. 1").await).await;
        handle(&setup, "k no. 2").await;

        assert_eq!(count_sent(&ledger), (5, 3), "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn p_3_without_deduplication_messages_with_one_id_are_told_apart_by_their_bodies() {
    let (ledger, setup) = strict(Has::Nothing, &[]);
    let pump = setup.start();

    for (body, expected) in [("first", (3, 3)), ("second", (6, 6)), ("first", (9, 6))] {
        pump.redrive(Message { body: body.into(), ..redriven("a") }, Unfinished).await.unwrap();
        assert_eq!(count_sent(&ledger), expected, "{body}");
    }
}

#[tokio::test(start_paused = true)]
async fn t_7_a_redrive_is_handled_by_its_own_mark_but_not_by_that_of_a_duplicate() {
    for messages in [None, Some(Vec::new())] {
        let (ledger, setup) = keyed(Has::MarksInDatabase, &[Ending::Reject]);
        ledger.records().messages = messages;
        stop(&handle(&setup, "k no. 1").await).await;
        let pump = handle(&setup, "k no. 2").await;

        assert_eq!(pump.has_mark(&redriven_with_key("k no. 1"), Unfinished).await, Some(false));
        assert_eq!(pump.has_mark(&redriven_with_key("k no. 2"), Unfinished).await, Some(true));
        pump.redrive(redriven_with_key("k no. 1"), Unfinished).await.unwrap_err();
        pump.redrive(redriven_with_key("k no. 2"), Unfinished).await.unwrap();
        assert_eq!(ledger.records().calls.len(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s_5_the_case_of_the_headers_name_does_not_matter() {
    for has in [Has::MarksInStore, Has::MarksInDatabase] {
        let (ledger, mut setup) = keyed(has, &[]);
        setup.binding().deduplicate.as_mut().unwrap().key = DeduplicationKey::Header("Type".into());
        setup.source.publish("k no. 1", None);

        handle(&setup, "k no. 2").await;

        assert_eq!(ledger.records().calls.len(), 1, "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn s_5_messages_without_the_header_are_counted() {
    for has in [Has::MarksInStore, Has::MarksInDatabase] {
        let (_, setup) = keyed(has, &[]);
        ["a", "b"].into_iter().for_each(|id| setup.source.publish(id, None));

        handle(&setup, "k no. 1").await;

        assert_eq!(setup.events.count("KeyMissing"), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn t_7_a_redrive_that_commits_but_cannot_publish_says_so() {
    let (ledger, setup) = strict(Has::Database, &[Ending::Reject]);
    let pump = handle(&setup, "a").await;

    ledger.records().is_destination_away = true;
    let error = pump.redrive(redriven("a"), Unfinished).await.unwrap_err();
    assert!(format!("{error:?}").contains("the transaction is committed"), "{error:?}");
}
