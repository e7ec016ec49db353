//! How the durable store behaves while its file is locked, damaged, deleted or replaced, and how it recovers.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once};
use std::time::{Duration, Instant};

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::{Commit, MarkKey, State};
use pumphouse_state::{FILE, SqliteState};
use rusqlite::Connection;

/// Maximum time until a check notices that the store fails.
const MAX_CHECK_TIME: Duration = Duration::from_secs(5);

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
struct Rig {
    directory: tempfile::TempDir,
    state: SqliteState,
}

impl Rig {
    /// Creates a store with one mark.
    async fn new() -> Self {
        static SUBSCRIBER: Once = Once::new();
        SUBSCRIBER.call_once(|| tracing_subscriber::fmt().with_writer(|| Log).init());
        let directory = tempfile::tempdir().unwrap();
        let state = SqliteState::open(directory.path()).unwrap();
        let rig = Self { directory, state };
        rig.commit("m-1").await;
        rig
    }

    async fn commit(&self, key: &str) {
        self.state.commit(Commit { mark: mark(key), until: Timestamp(5000) }).await.unwrap();
    }

    async fn seen(&self, key: &str) -> bool {
        self.state.seen(&mark(key), Timestamp(1)).await.unwrap()
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join(FILE)
    }

    /// Stops the host, changes its files and starts it again.
    async fn restart(self, change: impl FnOnce(&Path)) -> Self {
        self.state.close().await;
        change(&self.file());
        let state = SqliteState::open(self.directory.path()).unwrap();
        Self { state, ..self }
    }

    /// Makes a backup with SQLite while the store is in use.
    fn back_up(&self) -> PathBuf {
        let copy = self.directory.path().join("copy.db");
        let target = copy.to_str().unwrap();
        Connection::open(self.file()).unwrap().execute("VACUUM INTO ?1", [target]).unwrap();
        copy
    }

    async fn check_fails(&self) -> String {
        let began = Instant::now();
        let error = self.state.check().await.unwrap_err();
        assert!(began.elapsed() < MAX_CHECK_TIME, "{:?}", began.elapsed());
        error.to_string()
    }

    /// Number of warnings about a lost store.
    fn warnings(&self) -> usize {
        let log = String::from_utf8(LOG.lock().unwrap().clone()).unwrap();
        let path = self.file();
        let is_ours = |line: &&str| line.contains(path.to_str().unwrap());
        log.lines().filter(is_ours).filter(|line| line.contains("may be handled again")).count()
    }
}

fn mark(key: &str) -> MarkKey {
    MarkKey { scope: "acme/orders/acme/orders".into(), key: key.to_owned() }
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
    let rig = Rig::new().await;
    let other = Connection::open(rig.file()).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let error = rig.check_fails().await;
    assert!(error.contains("locked"), "{error}");
    other.execute_batch("ROLLBACK").unwrap();
    rig.state.check().await.unwrap();
    assert!(rig.seen("m-1").await);
    assert_eq!(rig.warnings(), 0);
}

#[tokio::test]
async fn a_store_that_is_locked_at_the_start_is_opened_later() {
    let mut other = None;
    let lock = |file: &Path| {
        let connection = Connection::open(file).unwrap();
        connection.execute_batch("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE").unwrap();
        other = Some(connection);
    };
    let rig = Rig::new().await.restart(lock).await;
    let error = rig.check_fails().await;
    assert!(error.contains("locked"), "{error}");
    drop(other);
    rig.state.check().await.unwrap();
    assert!(rig.seen("m-1").await);
    assert_eq!(rig.warnings(), 0);
}

#[tokio::test]
async fn a_damaged_store_fails_until_its_file_is_deleted() {
    let rig = Rig::new().await.restart(damage).await;
    let error = rig.state.seen(&mark("m-1"), Timestamp(1)).await.unwrap_err().to_string();
    assert!(error.contains("malformed") && error.contains("replace the damaged file"), "{error}");
    for _ in 0..2 {
        let error = rig.check_fails().await;
        assert!(error.contains("malformed"), "{error}");
    }
    fs::remove_file(rig.file()).unwrap();
    rig.state.check().await.unwrap();
    assert!(!rig.seen("m-1").await);
    rig.commit("new").await;
    assert!(rig.seen("new").await);
    assert_eq!(rig.warnings(), 1);
}

#[tokio::test]
async fn a_damaged_store_works_again_once_its_file_is_replaced_by_a_backup() {
    let rig = Rig::new().await;
    let copy = rig.back_up();
    let rig = rig.restart(damage).await;
    rig.state.seen(&mark("m-1"), Timestamp(1)).await.unwrap_err();
    rig.check_fails().await;
    fs::copy(copy, rig.file()).unwrap();
    rig.state.check().await.unwrap();
    assert!(rig.seen("m-1").await);
}

#[tokio::test]
async fn a_store_that_is_deleted_or_emptied_while_the_host_runs_begins_again() {
    let delete: fn(&Path) = |file| fs::remove_file(file).unwrap();
    let empty: fn(&Path) = |file| fs::write(file, "").unwrap();
    for lose in [delete, empty] {
        let rig = Rig::new().await;
        lose(&rig.file());
        rig.commit("new").await;
        assert!(!rig.seen("m-1").await);
        let rig = rig.restart(|_| ()).await;
        assert!(rig.seen("new").await, "the mark went to a file that nobody finds again");
        assert_eq!(rig.warnings(), 1);
    }
}

/// SQLite must not apply the old file's log to the copy.
#[tokio::test]
async fn a_store_that_is_replaced_while_the_host_runs_is_used_as_it_is() {
    let rig = Rig::new().await;
    let copy = rig.back_up();
    rig.commit("later").await;
    fs::rename(copy, rig.file()).unwrap();
    assert!(rig.seen("m-1").await);
    assert!(!rig.seen("later").await);
    assert_eq!(rig.warnings(), 1);
    let rig = rig.restart(|_| ()).await;
    let found: String = Connection::open(rig.file())
        .unwrap()
        .query_row("PRAGMA integrity_check", [], |row| row.get(0))
        .unwrap();
    assert_eq!(found, "ok");
    assert_eq!(rig.warnings(), 1);
}

#[tokio::test]
async fn a_store_that_is_gone_at_a_start_is_warned_of_once() {
    let delete: fn(&Path) = |file| fs::remove_file(file).unwrap();
    let empty: fn(&Path) = |file| fs::write(file, "").unwrap();
    for lose in [delete, empty] {
        let rig = Rig::new().await.restart(|_| ()).await;
        assert_eq!(rig.warnings(), 0, "the first start, and an ordinary one");
        let rig = rig.restart(lose).await;
        assert_eq!(rig.warnings(), 1);
        let rig = rig.restart(|_| ()).await;
        assert_eq!(rig.warnings(), 1);
    }
}

#[tokio::test]
async fn a_backup_of_an_earlier_run_is_warned_of_at_the_start() {
    let rig = Rig::new().await;
    let copy = rig.back_up();
    let rig = rig.restart(|_| ()).await;
    let rig = rig.restart(|file| fs::rename(copy, file).unwrap()).await;
    assert!(rig.seen("m-1").await);
    assert_eq!(rig.warnings(), 1);
}

/// Uses a directory in place of the file, because root can write to read-only files.
#[tokio::test]
async fn a_check_fails_while_the_file_cannot_be_written() {
    let rig = Rig::new().await;
    let away = rig.directory.path().join("away");
    fs::rename(rig.file(), &away).unwrap();
    fs::create_dir(rig.file()).unwrap();
    let error = rig.check_fails().await;
    assert!(error.contains("unable to open"), "{error}");
    fs::remove_dir(rig.file()).unwrap();
    fs::rename(away, rig.file()).unwrap();
    rig.state.check().await.unwrap();
    assert!(rig.seen("m-1").await);
    assert_eq!(rig.warnings(), 0);
}
