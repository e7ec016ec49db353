//! Tests how the store behaves while `state.db`, which has the marks, is locked, damaged, deleted
//! or replaced, and how it recovers.

use std::fs;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once};

use pumphouse_contract::store::KeyStore;
use pumphouse_sqlite::{DATABASE_FILE, SqliteKeyStore};
use rusqlite::Connection;

use crate::common::{is_handled, key, mark};

/// The log output of all tests in this file.
static LOG: Mutex<Vec<u8>> = Mutex::new(Vec::new());

struct Log;

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        LOG.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// A store with access to its file.
struct Fixture {
    directory: tempfile::TempDir,
    keys: SqliteKeyStore,
}

impl Fixture {
    /// Creates a store with one mark.
    async fn new() -> Self {
        static SUBSCRIBER: Once = Once::new();
        SUBSCRIBER.call_once(|| tracing_subscriber::fmt().with_writer(|| Log).init());
        let directory = tempfile::tempdir().unwrap();
        let keys = SqliteKeyStore::open(Some(directory.path())).unwrap();
        let store = Self { directory, keys };
        store.commit("m-1").await;
        store
    }

    async fn commit(&self, name: &str) {
        mark(&self.keys, name).await.unwrap();
    }

    async fn seen(&self, name: &str) -> bool {
        is_handled(&self.keys, name).await
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join(DATABASE_FILE)
    }

    /// Closes the store, changes its file, and opens it again.
    async fn restart(self, change: impl FnOnce(&Path)) -> Self {
        self.keys.close().await;
        change(&self.file());
        let keys = SqliteKeyStore::open(Some(self.directory.path())).unwrap();
        Self { keys, ..self }
    }

    /// Makes a backup with SQLite while the store is in use.
    fn back_up(&self) -> PathBuf {
        let copy = self.directory.path().join("copy.db");
        let target = copy.to_str().unwrap();
        Connection::open(self.file()).unwrap().execute("VACUUM INTO ?1", [target]).unwrap();
        copy
    }

    async fn expect_check_failure(&self) -> String {
        self.keys.check().await.unwrap_err().to_string()
    }

    /// Number of warnings about a lost store.
    fn warnings(&self) -> usize {
        let log = String::from_utf8(LOG.lock().unwrap().clone()).unwrap();
        let path = self.file();
        let is_ours = |line: &&str| line.contains(path.to_str().unwrap());
        log.lines().filter(is_ours).filter(|line| line.contains("may be handled again")).count()
    }
}

/// Overwrites the first page of the `marks` table.
fn damage(file: &Path) {
    let page: u32 = Connection::open(file)
        .unwrap()
        .query_row("SELECT rootpage FROM sqlite_schema WHERE name = 'marks'", [], |row| row.get(0))
        .unwrap();
    let file = fs::OpenOptions::new().write(true).open(file).unwrap();
    file.write_all_at(&[0xa5; 4096], u64::from(page - 1) * 4096).unwrap();
}

#[tokio::test]
async fn a_check_fails_while_another_program_has_locked_the_store() {
    let store = Fixture::new().await;
    let other = Connection::open(store.file()).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let error = store.expect_check_failure().await;
    assert!(error.contains("locked"), "{error}");
    other.execute_batch("ROLLBACK").unwrap();
    store.keys.check().await.unwrap();
    assert!(store.seen("m-1").await);
    assert_eq!(store.warnings(), 0);
}

#[tokio::test]
async fn a_store_that_is_locked_at_the_start_is_opened_later() {
    let mut other = None;
    let lock = |file: &Path| {
        let connection = Connection::open(file).unwrap();
        connection.execute_batch("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE").unwrap();
        other = Some(connection);
    };
    let store = Fixture::new().await.restart(lock).await;
    let error = store.expect_check_failure().await;
    assert!(error.contains("locked"), "{error}");
    drop(other);
    store.keys.check().await.unwrap();
    assert!(store.seen("m-1").await);
    assert_eq!(store.warnings(), 0);
}

#[tokio::test]
async fn a_damaged_store_fails_until_its_file_is_deleted() {
    let store = Fixture::new().await.restart(damage).await;
    let error = store.keys.lock(&key("m-1")).await.unwrap_err().to_string();
    assert!(error.contains("malformed") && error.contains("replace the damaged file"), "{error}");
    for _ in 0..2 {
        let error = store.expect_check_failure().await;
        assert!(error.contains("malformed"), "{error}");
    }
    fs::remove_file(store.file()).unwrap();
    store.keys.check().await.unwrap();
    assert!(!store.seen("m-1").await);
    store.commit("new").await;
    assert!(store.seen("new").await);
    assert_eq!(store.warnings(), 1);
}

#[tokio::test]
async fn a_damaged_store_works_again_once_its_file_is_replaced_by_a_backup() {
    let store = Fixture::new().await;
    let copy = store.back_up();
    let store = store.restart(damage).await;
    store.keys.lock(&key("m-1")).await.unwrap_err();
    store.expect_check_failure().await;
    fs::copy(copy, store.file()).unwrap();
    store.keys.check().await.unwrap();
    assert!(store.seen("m-1").await);
}

#[tokio::test]
async fn a_store_that_is_deleted_or_emptied_while_in_use_is_recreated() {
    let delete: fn(&Path) = |file| fs::remove_file(file).unwrap();
    let empty: fn(&Path) = |file| fs::write(file, "").unwrap();
    for lose in [delete, empty] {
        let store = Fixture::new().await;
        lose(&store.file());
        store.commit("new").await;
        assert!(!store.seen("m-1").await);
        let store = store.restart(|_| ()).await;
        assert!(store.seen("new").await, "the mark was written to the deleted file");
        assert_eq!(store.warnings(), 1);
    }
}

/// The store must use the backup as it is. SQLite must not apply the replaced file's write-ahead
/// log to it.
#[tokio::test]
async fn a_store_that_is_replaced_while_the_host_runs_is_used_as_it_is() {
    let store = Fixture::new().await;
    let copy = store.back_up();
    store.commit("later").await;
    fs::rename(copy, store.file()).unwrap();
    assert!(store.seen("m-1").await);
    assert!(!store.seen("later").await);
    assert_eq!(store.warnings(), 1);
    let store = store.restart(|_| ()).await;
    let found: String = Connection::open(store.file())
        .unwrap()
        .query_row("PRAGMA integrity_check", [], |row| row.get(0))
        .unwrap();
    assert_eq!(found, "ok");
    assert_eq!(store.warnings(), 1);
}

#[tokio::test]
async fn a_lost_store_causes_one_warning_at_startup() {
    let delete: fn(&Path) = |file| fs::remove_file(file).unwrap();
    let empty: fn(&Path) = |file| fs::write(file, "").unwrap();
    for lose in [delete, empty] {
        let store = Fixture::new().await.restart(|_| ()).await;
        assert_eq!(store.warnings(), 0, "the first start, and an ordinary one");
        let store = store.restart(lose).await;
        assert_eq!(store.warnings(), 1);
        let store = store.restart(|_| ()).await;
        assert_eq!(store.warnings(), 1);
    }
}

#[tokio::test]
async fn a_restored_backup_causes_a_warning_at_startup() {
    let store = Fixture::new().await;
    let copy = store.back_up();
    let store = store.restart(|_| ()).await;
    let store = store.restart(|file| fs::rename(copy, file).unwrap()).await;
    assert!(store.seen("m-1").await);
    assert_eq!(store.warnings(), 1);
}

/// Puts a directory in place of the file. A read-only file wouldn't do, because tests may run as
/// root.
#[tokio::test]
async fn a_check_fails_while_the_file_cannot_be_written() {
    let store = Fixture::new().await;
    let moved = store.directory.path().join("away");
    fs::rename(store.file(), &moved).unwrap();
    fs::create_dir(store.file()).unwrap();
    let error = store.expect_check_failure().await;
    assert!(error.contains("unable to open"), "{error}");
    fs::remove_dir(store.file()).unwrap();
    fs::rename(moved, store.file()).unwrap();
    store.keys.check().await.unwrap();
    assert!(store.seen("m-1").await);
    assert_eq!(store.warnings(), 0);
}
