//! Tests the parts of the key store that are specific to SQLite. `tests/store` checks the
//! guarantees of every store.

use std::path::Path;
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey};
use pumphouse_contract::store::{Change, Key, KeyKind, KeyStore};
use pumphouse_disk::SchemaMismatch;
use pumphouse_sqlite::{DATABASE_FILE, SqliteKeyStore, StoreOpenError};
use rusqlite::Connection;

use crate::common::{commit, is_handled, key, mark};

/// The key of a message that may have crashed the host.
fn suspect() -> Key {
    Key { kind: KeyKind::Suspect, ..key("m-1") }
}

fn message() -> MessageKey {
    MessageKey::new("acme/orders".into(), "m-1", &Message::default())
}

fn connect_directly(directory: &Path) -> Connection {
    Connection::open(directory.join(DATABASE_FILE)).unwrap()
}

/// Copies the files of the open store, so the copy is what a killed host would leave behind (C-17).
#[tokio::test]
async fn c_17_an_unfinished_call_outlives_a_killed_host_for_14_days() {
    let (directory, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    let message = suspect();
    commit(&keys, &message, Change::UnfinishedCalls(1)).await.unwrap();
    for file in [DATABASE_FILE.to_owned(), format!("{DATABASE_FILE}-wal")] {
        std::fs::copy(directory.path().join(&file), copy.path().join(&file)).unwrap();
    }
    let reopened = SqliteKeyStore::open(Some(copy.path())).unwrap();
    let age = |seconds: i64| {
        let update = "UPDATE unfinished_calls SET last_began = last_began - ?1";
        assert_eq!(connect_directly(copy.path()).execute(update, [seconds]).unwrap(), 1);
    };
    age(14 * 86_400 - 60);
    assert_eq!(reopened.unfinished_calls(&message).await.unwrap(), 1);
    age(120);
    assert_eq!(reopened.unfinished_calls(&message).await.unwrap(), 0);
    commit(&reopened, &message, Change::UnfinishedCalls(1)).await.unwrap();
    assert_eq!(reopened.unfinished_calls(&message).await.unwrap(), 1);
}

/// If the host stops between the mark and the acknowledgement, the redelivery must not be handled
/// again (S-5).
#[tokio::test]
async fn s_5_marks_outlive_the_host() {
    let directory = tempfile::tempdir().unwrap();
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    mark(&keys, "m-1").await.unwrap();
    keys.close().await;
    let reopened = SqliteKeyStore::open(Some(directory.path())).unwrap();
    assert!(is_handled(&reopened, "m-1").await);
}

#[tokio::test]
async fn expired_binding_states_mean_nothing_and_a_write_removes_them() {
    let directory = tempfile::tempdir().unwrap();
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    let (message, due) = (message(), BindingState::DueIn(Duration::ZERO));
    for handler in ["acme/billing", "acme/shipping"] {
        keys.save(&message, handler, BindingState::Done).await.unwrap();
    }

    let other = connect_directly(directory.path());
    other.execute("UPDATE binding_states SET until = 0", []).unwrap();
    assert!(keys.load(&message).await.unwrap().is_empty());
    assert!(keys.handlers(&message.scope).await.unwrap().is_empty());

    keys.save(&message, "acme/billing", due).await.unwrap();
    assert_eq!(keys.load(&message).await.unwrap(), [("acme/billing".to_owned(), due)].into());
    assert_eq!(other.query_row("SELECT count(*) FROM binding_states", [], |row| row.get(0)), Ok(1));
}

/// If a mark can't be stored, the host must learn that, so that it doesn't acknowledge the message
/// (S-5). Here another program locks the database for a while.
#[tokio::test]
async fn s_5_commits_fail_while_the_store_is_locked() {
    let directory = tempfile::tempdir().unwrap();
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    let other = connect_directly(directory.path());
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let error = mark(&keys, "m-1").await.unwrap_err();
    assert!(error.to_string().contains("locked"), "{error}");
    other.execute_batch("ROLLBACK").unwrap();
    assert!(!is_handled(&keys, "m-1").await);
    mark(&keys, "m-1").await.unwrap();
    assert!(is_handled(&keys, "m-1").await);
}

/// The store waits for a lock that only this runtime's single thread can release. If the wait
/// blocked that thread, the write would time out.
#[tokio::test(flavor = "current_thread")]
async fn a_store_that_waits_does_not_block_the_runtime() {
    let directory = tempfile::tempdir().unwrap();
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    let other = connect_directly(directory.path());
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let release = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        other.execute_batch("ROLLBACK").unwrap();
    };
    let (stored, ()) = tokio::join!(mark(&keys, "m-1"), release);
    stored.unwrap();
}

/// A broken store must report errors, so that the host acknowledges no message without a mark
/// (S-5).
#[tokio::test]
async fn s_5_reads_and_checks_fail_if_the_store_is_broken() {
    let directory = tempfile::tempdir().unwrap();
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    connect_directly(directory.path()).execute_batch("DROP TABLE marks").unwrap();
    for error in [keys.lock(&key("m-1")).await.unwrap_err(), keys.check().await.unwrap_err()] {
        assert!(error.location.ends_with(DATABASE_FILE), "{error}");
        assert!(error.text.contains("marks"), "{error}");
    }
}

#[tokio::test]
async fn a_closed_store_answers_with_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
    keys.close().await;
    keys.close().await;
    let error = mark(&keys, "m-1").await.unwrap_err();
    assert!(error.text.contains("closed"), "{error}");
    assert!(
        !directory.path().join(format!("{DATABASE_FILE}-wal")).exists(),
        "the log still exists"
    );
}

#[test]
fn a_store_of_another_version_is_refused_and_left_alone() {
    for (found, expected) in [(3, SchemaMismatch::Older(3)), (7, SchemaMismatch::Newer(7))] {
        let directory = tempfile::tempdir().unwrap();
        drop(SqliteKeyStore::open(Some(directory.path())).unwrap());
        connect_directly(directory.path()).pragma_update(None, "user_version", found).unwrap();
        let error = SqliteKeyStore::open(Some(directory.path())).unwrap_err();
        let text = error.to_string();
        assert!(
            matches!(error, StoreOpenError::Schema { mismatch, .. } if mismatch == expected),
            "{text}"
        );
        assert!(
            text.contains(&format!("schema version {found}")) && text.contains(DATABASE_FILE),
            "{text}"
        );
        let version: i64 = connect_directly(directory.path())
            .pragma_query_value(None, "user_version", |row| row.get(0))
            .unwrap();
        assert_eq!(version, found);
    }
}

#[test]
fn a_foreign_database_or_an_unusable_directory_is_refused() {
    let foreign = tempfile::tempdir().unwrap();
    connect_directly(foreign.path()).execute_batch("CREATE TABLE notes (text)").unwrap();
    let error = SqliteKeyStore::open(Some(foreign.path())).unwrap_err();
    assert!(
        matches!(error, StoreOpenError::Schema { mismatch: SchemaMismatch::Foreign, .. }),
        "{error}"
    );

    let file = tempfile::NamedTempFile::new().unwrap();
    let error = SqliteKeyStore::open(Some(&file.path().join("below"))).unwrap_err();
    assert!(matches!(error, StoreOpenError::Directory { .. }), "{error}");
}
