//! Tests `transactions = "manual"`, with which a handler begins and ends its own transactions.

use std::sync::Arc;

use pumphouse_contract::ports::TransactionStatus::{Failed, Idle, Open};
use pumphouse_contract::ports::{
    CommitError, Database, DatabaseGrant, Interruption, TransactionMode,
};
use pumphouse_sql::databases;

use super::{Call, Role, grant, mark};

const INSERT: &str = "INSERT INTO t VALUES (1)";

/// Creates a database role with the table `t`, and a pool with one connection for that role.
async fn set_up() -> (Role, Arc<dyn Database>) {
    let role = Role::new().await;
    role.admin("CREATE TABLE @role.t (n int); ALTER TABLE @role.t OWNER TO @role").await;
    let transactions = TransactionMode::Manual;
    let grant = DatabaseGrant { transactions, ..grant("acme/ledger", &role.url) };
    (role, databases(None).open(grant))
}

#[tokio::test]
async fn t_8_a_commit_is_visible_during_the_call_and_outlasts_it() {
    let (role, pool) = set_up().await;
    let call = Call::begin(&pool).await;

    // Each row has a statement, its value or error code, the transaction's status afterwards, and
    // the number of rows that other connections then see.
    for (statement, value, status, rows) in [
        (INSERT, "", Idle, 1),
        ("SELECT 1 / 0", "22012", Idle, 1),
        ("/* */ BEGIN", "", Open, 1),
        ("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "", Open, 1),
        (INSERT, "", Open, 1),
        ("COMMIT AND CHAIN", "", Open, 2),
        (INSERT, "", Open, 2),
        ("SELECT 1 / 0", "22012", Failed, 2),
        ("COMMIT", "25P02", Idle, 2),
        ("DO 'BEGIN INSERT INTO t VALUES (1); COMMIT; RAISE ''no''; END'", "P0001", Idle, 3),
        ("VACUUM t", "", Idle, 3),
        ("START TRANSACTION", "", Open, 3),
        (INSERT, "", Open, 3),
    ] {
        assert_eq!(call.value(statement).await, value, "{statement}");
        assert_eq!((call.0.status(), role.count("@role.t").await), (status, rows), "{statement}");
    }

    drop(call);
    assert_eq!(Call::begin(&pool).await.value("SELECT count(*) FROM t").await, "3");
    assert!(pool.begin(Some(mark("key"))).await.is_err());
}

#[tokio::test]
async fn t_8_an_ack_fails_if_changes_are_left_uncommitted() {
    let (role, pool) = set_up().await;

    for (statements, refusal) in [
        (&["SELECT 1 / 0"][..], None),
        (&["BEGIN", "SELECT FROM t"], None),
        (&["BEGIN", INSERT, "ROLLBACK"], None),
        (&["BEGIN", INSERT], Some("left it open")),
        (&["BEGIN", "SAVEPOINT a", INSERT], Some("left it open")),
        (&["BEGIN", INSERT, "SELECT 1 / 0"], Some("didn't roll back: SQLSTATE 22012")),
        (&["BEGIN", INSERT, "SELECT generate_series(1, 100001)"], Some("connection was closed")),
    ] {
        let call = Call::begin(&pool).await;
        for statement in statements {
            call.value(statement).await;
        }

        match (call.commit().await, refusal) {
            (Ok(()), None) => {}
            (Err(CommitError::Refused(why)), Some(text)) if why.contains(text) => {}
            (result, _) => panic!("{statements:?}: {result:?}"),
        }
    }
    assert_eq!(role.count("@role.t").await, 0);
}

#[tokio::test]
async fn t_8_only_an_outage_repeats_the_call() {
    let (role, pool) = set_up().await;
    let call = Call::begin(&pool).await;

    let conflict = "DO 'BEGIN RAISE deadlock_detected; END'";
    assert_eq!(call.value(conflict).await, "40P01");
    call.run("BEGIN READ ONLY").await;
    assert_eq!(call.value(INSERT).await, "25006");
    assert_eq!(call.0.interruption(), None);
    drop(call);

    // Changes the table between two runs of a query. If the host kept the query as a prepared
    // statement, the second run would fail.
    for column in ["a", "b"] {
        Call::begin(&pool).await.query("SELECT * FROM t WHERE n = $1", &["1"]).await.unwrap();
        role.admin(&format!("ALTER TABLE @role.t ADD {column} int")).await;
    }

    // After losing its connection, the call must not get a new one. Outside the lost transaction,
    // each remaining statement would commit separately.
    let call = Call::begin(&pool).await;
    call.run("BEGIN").await;
    assert_eq!(call.value("SELECT pg_terminate_backend(pg_backend_pid())").await, "08006");
    call.query(INSERT, &[]).await.unwrap_err();
    let result = call.commit().await;
    assert!(matches!(result, Err(CommitError::Interrupted(Interruption::Outage(_)))), "{result:?}");
}

#[tokio::test]
async fn t_8_a_transaction_without_its_connection_is_failed_until_the_handler_ends_it() {
    const CLOSE: &str = "SELECT pg_terminate_backend(pg_backend_pid())";
    let (_role, pool) = set_up().await;

    for (end, answer) in [("COMMIT", "08006"), ("ROLLBACK", "")] {
        let call = Call::begin(&pool).await;
        for (statement, value, status) in [
            ("BEGIN", "", Open),
            (CLOSE, "08006", Failed),
            ("ROLLBACK TO a", "08006", Failed),
            (end, answer, Idle),
            ("BEGIN", "08006", Idle),
        ] {
            assert_eq!(call.value(statement).await, value, "{statement}");
            assert_eq!(call.0.status(), status, "{statement}");
        }
    }

    let call = Call::begin(&pool).await;
    call.value(CLOSE).await;
    assert_eq!(call.0.status(), Idle);
}

#[tokio::test]
async fn t_8_commits_are_durable_even_if_the_role_or_the_handler_turns_that_off() {
    let (role, pool) = set_up().await;
    role.admin("ALTER ROLE @role SET synchronous_commit = off").await;
    let call = Call::begin(&pool).await;

    for statement in [
        "SELECT 1",
        "SET SYNCHRONOUS_COMMIT = off",
        "SELECT set_config('synchronous_commit', 'off', false)",
        "RESET ALL",
        "DISCARD ALL",
        "BEGIN",
        "SET LOCAL synchronous_commit = off",
    ] {
        call.run(statement).await;
        let setting = call.value("SELECT current_setting('synchronous' || '_commit')").await;
        assert_eq!(setting, "on", "{statement}");
    }
}
