//! Tests what counts as an outage of a handler's database: a server that is down, silent or
//! read-only does, but an error that the handler fakes doesn't.

use pumphouse_contract::ports::{
    CommitError, DatabaseGrant, Interruption, LockWait, TransactionMode,
};
use pumphouse_sql::databases;
use pumphouse_test_brokers::Postgres;

use super::{Call, Role, grant, mark, open};
use crate::common::eventually;

fn is_outage(result: &Result<(), CommitError>) -> bool {
    matches!(result, Err(CommitError::Interrupted(Interruption::Outage(_))))
}

#[tokio::test]
async fn a_server_that_is_away_or_silent_is_an_outage() {
    let mut server = Postgres::start().await.unwrap();
    let role = Role::in_database(&server.create_database().await.unwrap()).await;
    let (pool, idle_pool) = (role.pool(2), role.pool(1));
    idle_pool.check(true).await.unwrap();

    let (querying, committing) = (Call::begin(&pool).await, Call::begin(&pool).await);
    server.crash();
    assert_eq!(querying.value("SELECT 1").await, "08006");
    assert!(matches!(querying.0.interruption(), Some(Interruption::Outage(_))));
    assert!(is_outage(&committing.commit().await));
    pool.check(false).await.unwrap_err();

    server.restart().await.unwrap();
    idle_pool.check(true).await.unwrap();
    let committing = Call::begin(&pool).await;

    server.freeze();
    let (committed, begun, queued, checked) = tokio::join!(
        committing.commit(),
        idle_pool.begin(Some(mark("a"))),
        idle_pool.begin(None),
        pool.check(false)
    );
    assert!(is_outage(&committed) && begun.is_err() && queued.is_err());
    assert!(checked.unwrap_err().to_string().contains("doesn't answer"));

    server.thaw();
    eventually("the database works", async || idle_pool.check(true).await.ok()).await;
}

#[tokio::test]
async fn a_read_only_database_is_an_outage_unless_the_url_asks_for_one() {
    let role = Role::new().await;
    role.admin("ALTER ROLE @role SET default_transaction_read_only = on").await;
    let error = role.pool(1).check(false).await.unwrap_err().to_string();
    assert!(error.contains("is read-only"), "{error}");

    let url = format!("{}?target_session_attrs=read-only", role.url);
    let call = Call::begin(&open(&*databases(None), "acme/ledger", &url, 1)).await;
    assert_eq!(call.value("SELECT FROM pg_class FOR UPDATE").await, "25006");
    assert_eq!(call.0.interruption(), None);
}

#[tokio::test]
async fn a_former_primary_gets_no_calls_although_it_keeps_its_connections() {
    let (old_server, new) = (Postgres::start().await.unwrap(), Role::new().await);
    let old = Postgres::connect(&old_server.create_database().await.unwrap()).await.unwrap();
    for statement in ["CREATE ROLE @role LOGIN PASSWORD 'sesame'", "CREATE DATABASE @database"] {
        old.batch_execute(&new.expand(statement)).await.unwrap();
    }

    // The shared server plays the standby, so it starts out read-only.
    new.admin("ALTER ROLE @role SET default_transaction_read_only = on").await;
    let url = new.url.replace('@', &format!("@{},", old_server.address()));
    let pools = [TransactionMode::PerCall, TransactionMode::Manual].map(|transactions| {
        databases(None).open(DatabaseGrant { transactions, ..grant("acme/ledger", &url) })
    });
    let calls = [Call::begin(&pools[0]).await, Call::begin(&pools[1]).await];

    old.batch_execute("ALTER SYSTEM SET default_transaction_read_only = on").await.unwrap();
    old.batch_execute("SELECT pg_reload_conf()").await.unwrap();
    new.admin("ALTER ROLE @role RESET ALL").await;
    for call in calls {
        let fence = "SELECT current_setting('default_transaction_read_only')";
        eventually("the fence", async || (call.value(fence).await == "on").then_some(())).await;
    }

    // New calls must go straight to the new primary. Each runs `SET` first: the host then blames a
    // refused write on the handler, so it can't recover by noticing the failover late.
    for (pool, table) in pools.iter().zip(["a", "b"]) {
        let call = Call::begin(pool).await;
        call.run("SET lock_timeout = '1min'").await;
        call.run(&format!("CREATE TABLE {table} AS SELECT 1")).await;
        call.commit().await.unwrap();
        assert_eq!(new.count(&format!("@role.{table}")).await, 1);
    }
}

#[tokio::test]
async fn a_handler_cannot_fake_an_outage_with_an_error_code() {
    let role = Role::new().await;
    let pool = role.pool(1);

    for code in ["57P01", "53100", "25006", "08006"] {
        let call = Call::begin(&pool).await;
        let raise = format!("DO $$BEGIN RAISE SQLSTATE '{code}'; END$$");
        assert_eq!(call.value(&raise).await, code);
        assert!(matches!(call.commit().await, Err(CommitError::Refused(_))), "{code}");
    }

    let call = Call::begin(&pool).await;
    call.run("SET TRANSACTION READ ONLY").await;
    assert_eq!(call.value("CREATE TABLE t ()").await, "25006");
    assert_eq!(call.0.interruption(), None);
}

#[tokio::test]
async fn a_wait_for_a_lock_names_its_holder_and_differs_from_a_slow_statement() {
    let role = Role::new().await;
    role.admin("CREATE TABLE @role.t AS SELECT 1 AS n; GRANT ALL ON @role.t TO @role").await;
    let update = "UPDATE t SET n = n + 1";
    let frozen = Call::begin(&role.pool(1)).await;
    frozen.run(update).await;
    let wait =
        Some(LockWait { holder: frozen.value("SELECT pg_backend_pid()").await.parse().unwrap() });

    let pool = role.pool(3);
    let (slow, a, b) = tokio::join!(Call::begin(&pool), Call::begin(&pool), Call::begin(&pool));
    let waits = || [slow.0.lock_wait(), a.0.lock_wait(), b.0.lock_wait()];
    let run =
        async { tokio::join!(slow.run("SELECT pg_sleep(600)"), a.run(update), b.run(update)) };
    let is_noticed = || waits() == [None, wait, wait] && pool.lock_wait() == wait;
    tokio::select! {
        results = run => panic!("{results:?}"),
        () = eventually("the waits", async || is_noticed().then_some(())) => {}
    }

    // The `select!` has dropped the running statements, as a call's deadline would. The waits must
    // still be reported.
    assert_eq!(waits(), [None, wait, wait]);
}
