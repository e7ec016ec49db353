//! What every store guarantees (S-5), and what the durable one adds.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::{Commit, MarkKey, State};
use pumphouse_state::{DATABASE_FILE, MemoryState, SqliteState, StateOpenError};
use rusqlite::Connection;

const ORDERS: &str = "acme/orders/acme/orders";

fn mark(scope: &str, key: impl Into<String>) -> MarkKey {
    MarkKey { scope: scope.into(), key: key.into() }
}

fn commit(mark: &MarkKey, until: u64) -> Commit {
    Commit { mark: mark.clone(), until: Timestamp(until) }
}

async fn seen(state: &dyn State, mark: &MarkKey, now: u64) -> bool {
    state.seen(mark, Timestamp(now)).await.unwrap()
}

/// All stores. The directory must live as long as they do.
fn all_stores() -> (tempfile::TempDir, Vec<Arc<dyn State>>) {
    let directory = tempfile::tempdir().unwrap();
    let durable = SqliteState::open(directory.path()).unwrap();
    (directory, vec![Arc::new(durable), Arc::new(MemoryState::new())])
}

fn connect_directly(directory: &Path) -> Connection {
    Connection::open(directory.join(DATABASE_FILE)).unwrap()
}

/// S-5: a message becomes a duplicate only with its commit, and only until its mark expires.
#[tokio::test]
async fn s_5_a_message_is_a_duplicate_until_its_mark_expires() {
    let (_directory, stores) = all_stores();
    for state in stores {
        let message = mark(ORDERS, "m-1");
        assert!(!seen(&*state, &message, 1000).await);
        state.commit(commit(&message, 5000)).await.unwrap();
        assert!(seen(&*state, &message, 1000).await);
        assert!(seen(&*state, &message, 4999).await);
        assert!(!seen(&*state, &message, 5000).await);
    }
}

/// S-5: committing a message again can extend its mark, but never shortens it.
#[tokio::test]
async fn s_5_the_latest_expiry_wins() {
    let (_directory, stores) = all_stores();
    for state in stores {
        let message = mark(ORDERS, "m-1");
        for until in [1000, 9000, 3000] {
            state.commit(commit(&message, until)).await.unwrap();
        }
        assert!(seen(&*state, &message, 8999).await);
    }
}

/// A message that one consumer handled is new to every other consumer.
#[tokio::test]
async fn a_mark_applies_only_to_its_scope() {
    let (_directory, stores) = all_stores();
    for state in stores {
        state.commit(commit(&mark(ORDERS, "m-1"), 5000)).await.unwrap();
        for other in
            ["acme/orders/acme/audit", "acme/returns/acme/orders", "umbra/orders/acme/orders"]
        {
            assert!(!seen(&*state, &mark(other, "m-1"), 1).await, "{other}");
        }
        assert!(!seen(&*state, &mark(ORDERS, "m-2"), 1).await);
        assert!(seen(&*state, &mark(ORDERS, "m-1"), 1).await);
    }
}

/// C-17: only calls that never ended count, each for its own message and handler.
#[tokio::test]
async fn c_17_calls_that_never_ended_are_counted() {
    let (_directory, stores) = all_stores();
    for state in stores {
        let message = mark(ORDERS, "m-1");
        for begun in 0..3 {
            assert_eq!(state.unfinished_calls(&message).await.unwrap(), begun);
            state.call_began(&message).await.unwrap();
        }
        let others = [mark(ORDERS, "m-2"), mark("umbra/orders/acme/orders", "m-1")];
        for other in &others {
            assert_eq!(state.unfinished_calls(other).await.unwrap(), 0);
        }
        state.call_ended(&message).await.unwrap();
        assert_eq!(state.unfinished_calls(&message).await.unwrap(), 0);
        state.check().await.unwrap();
    }
}

/// C-17: copies the files as a killed host would leave them.
#[tokio::test]
async fn c_17_an_unfinished_call_outlives_a_killed_host_for_14_days() {
    let (directory, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let state = SqliteState::open(directory.path()).unwrap();
    let message = mark(ORDERS, "m-1");
    state.call_began(&message).await.unwrap();
    for file in [DATABASE_FILE.to_owned(), format!("{DATABASE_FILE}-wal")] {
        std::fs::copy(directory.path().join(&file), copy.path().join(&file)).unwrap();
    }
    let reopened = SqliteState::open(copy.path()).unwrap();
    let age = |seconds: i64| {
        let update = "UPDATE unfinished_calls SET last_began = last_began - ?1";
        assert_eq!(connect_directly(copy.path()).execute(update, [seconds]).unwrap(), 1);
    };
    age(14 * 86_400 - 60);
    assert_eq!(reopened.unfinished_calls(&message).await.unwrap(), 1);
    age(120);
    assert_eq!(reopened.unfinished_calls(&message).await.unwrap(), 0);
    reopened.call_began(&message).await.unwrap();
    assert_eq!(reopened.unfinished_calls(&message).await.unwrap(), 1);
}

#[tokio::test]
async fn keys_are_compared_byte_for_byte() {
    let (_directory, stores) = all_stores();
    for state in stores {
        let keys = ["", "M-1", "m-1 ", "'; DROP TABLE marks; --", "m\u{0}1", "ключ"];
        state.commit(commit(&mark(ORDERS, "m-1"), 5000)).await.unwrap();
        for key in keys {
            assert!(!seen(&*state, &mark(ORDERS, key), 1).await, "{key:?}");
            state.commit(commit(&mark(ORDERS, key), 5000)).await.unwrap();
            assert!(seen(&*state, &mark(ORDERS, key), 1).await, "{key:?}");
        }
    }
}

/// S-5: if the host crashes before the acknowledgement, the redelivery isn't handled again.
#[tokio::test]
async fn s_5_marks_outlive_the_host() {
    let directory = tempfile::tempdir().unwrap();
    let message = mark(ORDERS, "m-1");
    let state = SqliteState::open(directory.path()).unwrap();
    state.commit(commit(&message, 5000)).await.unwrap();
    state.close().await;
    let reopened = SqliteState::open(directory.path()).unwrap();
    assert!(seen(&reopened, &message, 4999).await);
    assert!(!seen(&reopened, &message, 5000).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_commits_are_all_stored() {
    let directory = tempfile::tempdir().unwrap();
    let state = Arc::new(SqliteState::open(directory.path()).unwrap());
    let tasks: Vec<_> = (0..2000)
        .map(|n| {
            let state = Arc::clone(&state);
            tokio::spawn(async move {
                let message = mark(ORDERS, format!("m-{n}"));
                assert!(!seen(&*state, &message, 1).await);
                state.commit(commit(&message, 5000)).await.unwrap();
                assert!(seen(&*state, &message, 1).await);
            })
        })
        .collect();
    for task in tasks {
        task.await.unwrap();
    }
    state.close().await;
    let reopened = SqliteState::open(directory.path()).unwrap();
    for n in 0..2000 {
        assert!(seen(&reopened, &mark(ORDERS, format!("m-{n}")), 1).await, "{n}");
    }
}

/// S-5: a store that fails never acknowledges. Here another program locks the database for a while.
#[tokio::test]
async fn s_5_commits_fail_while_the_store_is_locked() {
    let directory = tempfile::tempdir().unwrap();
    let state = SqliteState::open(directory.path()).unwrap();
    let message = mark(ORDERS, "m-1");
    let other = connect_directly(directory.path());
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let error = state.commit(commit(&message, 5000)).await.unwrap_err();
    assert!(error.to_string().contains("locked"), "{error}");
    other.execute_batch("ROLLBACK").unwrap();
    assert!(!seen(&state, &message, 1).await);
    state.commit(commit(&message, 5000)).await.unwrap();
    assert!(seen(&state, &message, 1).await);
}

/// The store waits for a lock that this runtime's only thread releases.
#[tokio::test(flavor = "current_thread")]
async fn a_store_that_waits_does_not_block_the_runtime() {
    let directory = tempfile::tempdir().unwrap();
    let state = SqliteState::open(directory.path()).unwrap();
    let other = connect_directly(directory.path());
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let message = mark(ORDERS, "m-1");
    let release = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        other.execute_batch("ROLLBACK").unwrap();
    };
    let (stored, ()) = tokio::join!(state.commit(commit(&message, 5000)), release);
    stored.unwrap();
}

/// S-5: a store that fails never acknowledges, whatever the cause.
#[tokio::test]
async fn s_5_reads_and_writes_fail_if_the_store_is_broken() {
    let directory = tempfile::tempdir().unwrap();
    let state = SqliteState::open(directory.path()).unwrap();
    connect_directly(directory.path()).execute_batch("DROP TABLE marks").unwrap();
    let message = mark(ORDERS, "m-1");
    let (read, written) =
        (state.seen(&message, Timestamp(1)).await, state.commit(commit(&message, 9)).await);
    for error in [read.unwrap_err(), written.unwrap_err()] {
        assert!(error.path.ends_with(DATABASE_FILE), "{error}");
        assert!(error.text.contains("marks"), "{error}");
    }
}

#[tokio::test]
async fn a_closed_store_answers_with_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let state = SqliteState::open(directory.path()).unwrap();
    state.close().await;
    state.close().await;
    let error = state.commit(commit(&mark(ORDERS, "m-1"), 5000)).await.unwrap_err();
    assert!(error.text.contains("closed"), "{error}");
    assert!(
        !directory.path().join(format!("{DATABASE_FILE}-wal")).exists(),
        "the log still exists"
    );
}

#[tokio::test]
async fn a_store_of_the_first_version_is_migrated() {
    let directory = tempfile::tempdir().unwrap();
    connect_directly(directory.path())
        .execute_batch(
            "CREATE TABLE marks (
                scope TEXT NOT NULL,
                key TEXT NOT NULL,
                until INTEGER NOT NULL,
                PRIMARY KEY (scope, key)
            ) STRICT, WITHOUT ROWID;
            CREATE INDEX marks_by_until ON marks (until);
            INSERT INTO marks VALUES ('acme/orders/acme/orders', 'm-1', 5000);
            PRAGMA application_id = 0x50554d50;
            PRAGMA user_version = 1;",
        )
        .unwrap();
    for calls in [0, 1] {
        let state = SqliteState::open(directory.path()).unwrap();
        let message = mark(ORDERS, "m-1");
        assert!(seen(&state, &message, 1000).await);
        assert_eq!(state.unfinished_calls(&message).await.unwrap(), calls);
        state.call_began(&message).await.unwrap();
        state.close().await;
    }
}

#[test]
fn a_store_of_a_later_version_is_refused_and_left_alone() {
    let directory = tempfile::tempdir().unwrap();
    drop(SqliteState::open(directory.path()).unwrap());
    connect_directly(directory.path()).pragma_update(None, "user_version", 7).unwrap();
    let error = SqliteState::open(directory.path()).unwrap_err();
    let text = error.to_string();
    assert!(matches!(error, StateOpenError::Newer { found: 7, supported: 2, .. }), "{text}");
    assert!(text.contains("schema version 7") && text.contains(DATABASE_FILE), "{text}");
    let version: i64 = connect_directly(directory.path())
        .pragma_query_value(None, "user_version", |row| row.get(0))
        .unwrap();
    assert_eq!(version, 7);
}

#[test]
fn a_foreign_database_or_an_unusable_directory_is_refused() {
    let foreign = tempfile::tempdir().unwrap();
    connect_directly(foreign.path()).execute_batch("CREATE TABLE notes (text)").unwrap();
    let error = SqliteState::open(foreign.path()).unwrap_err();
    assert!(matches!(error, StateOpenError::Foreign { .. }), "{error}");

    let file = tempfile::NamedTempFile::new().unwrap();
    let error = SqliteState::open(&file.path().join("below")).unwrap_err();
    assert!(matches!(error, StateOpenError::Directory { .. }), "{error}");
}
