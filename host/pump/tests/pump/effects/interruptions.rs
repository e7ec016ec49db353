//! Tests failed transactions that look like an outage of the database, although their message may
//! be the cause. Also tests calls that wait for locks in the database.
//!
//! `strict` sets up a subscription that rejects a message after one failure. Its second argument
//! says how the handler's first calls end. Each committed call adds an entry to `rows`.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Budget;
use pumphouse_contract::ports::{LockWait, RunawayStatement};
use tokio::time::sleep;

use super::{assert_rejected, handle, rejections, strict, wait_until_empty};
use crate::common::eventually;
use crate::common::ledger::Ending::{
    Ack, AnswerLost, CommitLost, Crash, Deadline, DiskFull, Slow, SlowCommit,
};
use crate::common::ledger::{Has, SLOW_CALL, STEP};

#[tokio::test(start_paused = true)]
async fn t_1_the_deadline_covers_the_commit() {
    for (ending, deadline, commits) in [
        (SlowCommit, SLOW_CALL * 3 / 2, false),
        (SlowCommit, SLOW_CALL * 3, true),
        (Slow, SLOW_CALL + STEP / 2, true),
    ] {
        let (ledger, mut setup) = strict(Has::MarksInDatabase, &[ending; 10]);
        setup.set_deadline(deadline);

        handle(&setup, "a").await;

        assert_eq!(ledger.records().rows.len(), usize::from(commits));
        if !commits {
            assert_rejected(&setup, "the commit missed its deadline after 5s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn t_4_a_message_that_keeps_losing_its_connection_uses_up_its_deliveries() {
    for has in [Has::Database, Has::MarksInDatabase] {
        let (ledger, mut setup) = strict(has, &[CommitLost; 100]);
        setup.subscription.settings.policy.budget = Budget::Deliveries(3);

        handle(&setup, "a").await;

        assert_rejected(&setup, "keeps failing although the database works: cut off");
        // The first two failures are excused. Each later one uses up one of the three deliveries.
        assert_eq!(ledger.records().calls.len(), 2 + 3);
    }
}

#[tokio::test(start_paused = true)]
async fn t_4_a_lost_connection_does_not_count_if_its_commit_has_succeeded() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[CommitLost, CommitLost, AnswerLost]);

    handle(&setup, "a").await;

    assert_eq!((ledger.records().sent.len(), rejections(&setup).len()), (3, 0));
}

#[tokio::test(start_paused = true)]
async fn t_4_a_database_that_keeps_going_away_rejects_nothing() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[Crash; 10]);
    setup.source.publish("a", None);
    let _pump = setup.start();

    for _ in 0..10 {
        eventually("the crash", || ledger.records().is_database_away).await;
        sleep(Duration::from_secs(5)).await;
        ledger.records().is_database_away = false;
    }

    wait_until_empty(&setup).await;
    assert_eq!((ledger.records().rows.len(), rejections(&setup).len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn t_4_a_full_disk_counts_if_other_messages_keep_committing() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[DiskFull, Ack].repeat(7));
    setup.source.publish("huge", None);
    let _pump = setup.start();

    for n in 0..6 {
        eventually("a failure", || setup.events.count("CallInterrupted") > n).await;
        setup.source.publish(&n.to_string(), None);
    }

    wait_until_empty(&setup).await;
    assert_rejected(&setup, "although the database works: full");
    assert_eq!(ledger.records().rows.len(), 6);
}

#[tokio::test(start_paused = true)]
async fn the_status_and_the_error_say_that_a_call_waited_for_a_lock() {
    let (mut ledger, mut setup) = strict(Has::Database, &[Deadline]);
    ledger.lock_wait = Some(LockWait { holder: 7 });
    setup.binding().grants.database = Some(Arc::new(ledger));

    let pump = handle(&setup, "a").await;

    let text = "call waited for a lock held by database process 7";
    assert_rejected(&setup, text);
    assert!(pump.status().problem.unwrap().contains(text));
}

#[tokio::test(start_paused = true)]
async fn the_status_names_a_runaway_statement_even_if_no_message_waits() {
    let (mut ledger, mut setup) = strict(Has::Database, &[Deadline]);
    ledger.runaway_statement = Some(RunawayStatement { process: 7 });
    setup.binding().grants.database = Some(Arc::new(ledger));

    let pump = handle(&setup, "a").await;

    assert!(pump.status().problem.unwrap().contains("pg_terminate_backend(7)"));
}
