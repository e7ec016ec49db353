//! Tests what happens to the outgoing messages of a committed transaction if their destination
//! doesn't take them.

use std::collections::BTreeSet;

use pumphouse_pump::Recipients::Unfinished;
use pumphouse_pump::RedriveError;

use super::{assert_rejected, handle, strict};
use crate::common::ledger::{Has, Ledger, Publish, redriven};
use crate::common::{eventually, stop};

const WITH_DATABASE: [Has; 2] = [Has::Database, Has::MarksInDatabase];

#[tokio::test(start_paused = true)]
async fn t_6_without_a_dead_letter_destination_a_committed_message_stays() {
    for has in WITH_DATABASE {
        let (ledger, mut setup) = strict(has, &[]);
        setup.subscription.sinks.dead_letter = None;
        ledger.records().publishes.extend([Publish::Refused; 2]);

        handle(&setup, "a").await;

        let records = ledger.records();
        assert_eq!(records.bodies(), ["0 0", "0 1", "0 2"]);
        assert_eq!((records.rows_of("a"), records.unsent.len()), (1, 0), "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn t_6_a_stop_during_a_destinations_outage_repeats_no_transaction() {
    for has in WITH_DATABASE {
        let ledger = Ledger::default();
        let setup = ledger.setup(has);
        ledger.records().is_destination_away = true;
        setup.source.publish("a", None);
        let pump = setup.start();
        eventually("the outage", || pump.status().problem.is_some()).await;
        stop(&pump).await;

        ledger.records().is_destination_away = false;
        let setup = ledger.setup(has);
        setup.source.add_lost_deliveries("a", 1);
        handle(&setup, "a").await;

        let records = ledger.records();
        assert_eq!(records.bodies(), ["0 0", "0 1", "0 2"]);
        assert_eq!((records.rows_of("a"), records.unsent.len()), (1, 0), "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn t_7_each_redrive_publishes_only_what_is_missing_even_without_a_mark() {
    for has in WITH_DATABASE {
        let (ledger, setup) = strict(has, &[]);
        let one_arrives = [Publish::Confirmed, Publish::Refused];
        ledger.records().publishes.extend(one_arrives.repeat(2));
        let pump = handle(&setup, "a").await;
        assert_rejected(&setup, "the transaction is committed");
        ledger.records().marks.clear();

        assert_eq!(pump.has_mark(&redriven("a"), Unfinished).await, Some(true));
        let error = pump.redrive(redriven("a"), Unfinished).await.unwrap_err();
        assert!(matches!(error, RedriveError::Committed(_)), "{error:?}");
        pump.redrive(redriven("a"), Unfinished).await.unwrap();

        let records = ledger.records();
        assert_eq!(records.bodies(), ["0 0", "0 1", "0 2"]);
        assert_eq!((records.calls.len(), records.unsent.len()), (1, 0), "{has:?}");
        let ids = BTreeSet::from_iter(records.sent.iter().map(|it| &it.deduplication_id));
        assert_eq!(ids.len(), 3, "a broker would drop a message as a repeat");
    }
}

#[tokio::test(start_paused = true)]
async fn t_7_a_redrive_that_commits_during_an_outage_leaves_its_messages_for_the_next() {
    let (ledger, setup) = strict(Has::Database, &[]);
    let pump = handle(&setup, "a").await;

    ledger.records().is_destination_away = true;
    let error = pump.redrive(redriven("b"), Unfinished).await.unwrap_err();
    assert!(matches!(error, RedriveError::Committed(_)), "{error:?}");

    ledger.records().is_destination_away = false;
    pump.redrive(redriven("b"), Unfinished).await.unwrap();
    let records = ledger.records();
    assert_eq!(
        (records.rows_of("b"), &records.bodies()[3..]),
        (1, &["1 0", "1 1", "1 2"].map(String::from)[..])
    );
}

#[tokio::test(start_paused = true)]
async fn t_7_a_redrive_does_not_outwait_an_outage_of_the_database() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    let pump = handle(&setup, "a").await;

    ledger.records().is_database_away = true;
    let error = pump.redrive(redriven("a"), Unfinished).await.unwrap_err();
    assert!(
        matches!(error, RedriveError::Unknown(text) if text.contains("waits for")),
        "{error:?}"
    );

    ledger.records().is_database_away = false;
    pump.redrive(redriven("a"), Unfinished).await.unwrap();
    assert_eq!(ledger.records().calls.len(), 1);
}
