//! Tests the time limit for the host's statements on `pumphouse_marks`, the table in a handler's
//! database that records which messages were handled. A handler can slow those statements down with
//! a trigger.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Database, DatabaseGrant, Mark};
use pumphouse_sql::databases;
use tokio::time::{sleep, timeout};

use super::{Call, Role, grant, mark};

const DEADLINE: Duration = Duration::from_secs(10);

/// The three parts run concurrently to save time, because each waits for the deadline.
#[tokio::test]
async fn the_deadline_ends_a_trigger_but_not_the_wait_for_a_duplicate() {
    tokio::join!(trigger_on_insert(), trigger_on_delete(), wait_for_duplicate());
}

async fn trigger_on_insert() {
    let role = Role::new().await;
    let pool = pool_with_slow_trigger(&role, "INSERT").await;

    let (begun, ()) =
        tokio::join!(pool.begin(Some(mark("a"))), expect_statement_to_end(&role, "PgSleep"));

    let error = begun.err().unwrap().to_string();
    assert!(error.contains("`pumphouse_marks` within 10s"), "{error}");
}

async fn trigger_on_delete() {
    let role = Role::new().await;
    let pool = pool_with_slow_trigger(&role, "DELETE").await;

    // A second after this commit, the host removes old marks.
    let short = Mark { ttl: Duration::ZERO, ..mark("a") };
    Call::with_mark(&pool, short).await.commit().await.unwrap();

    expect_statement_to_end(&role, "PgSleep").await;
}

async fn wait_for_duplicate() {
    let role = Role::new().await;
    let first = Call::with_mark(&role.pool(1), mark("a")).await;
    let finish = async {
        expect_statement_to_end(&role, "transactionid").await;
        first.0.roll_back();
    };

    let pool = pool_with_deadline(&role);
    let (second, ()) = tokio::join!(Call::with_mark(&pool, mark("a")), finish);
    second.commit().await.unwrap();
}

fn pool_with_deadline(role: &Role) -> Arc<dyn Database> {
    databases(None).open(DatabaseGrant { deadline: DEADLINE, ..grant("acme/ledger", &role.url) })
}

async fn pool_with_slow_trigger(role: &Role, event: &str) -> Arc<dyn Database> {
    let pool = pool_with_deadline(role);
    pool.check(true).await.unwrap();

    let function = "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
        $$BEGIN PERFORM pg_sleep(600); END$$";
    let trigger =
        format!("CREATE TRIGGER slow BEFORE {event} ON pumphouse_marks EXECUTE FUNCTION slow()");
    let call = Call::begin(&pool).await;
    call.run(function).await;
    call.run(&trigger).await;
    call.commit().await.unwrap();
    pool
}

/// Waits until one of the role's statements has this `wait_event`. Then waits until its server
/// process is gone, which should happen at the deadline.
async fn expect_statement_to_end(role: &Role, event: &str) {
    role.wait_for_event(event).await;
    role.admin(&format!(
        "CREATE TABLE @role.waiting AS
         SELECT pid FROM pg_stat_activity WHERE usename = '@role' AND wait_event = '{event}'"
    ))
    .await;

    let rows = "pg_stat_activity JOIN @role.waiting USING (pid)";
    let ended = role.wait_for_no_rows(rows);
    sleep(DEADLINE).await;
    timeout(DEADLINE * 3, ended).await.unwrap();
}
