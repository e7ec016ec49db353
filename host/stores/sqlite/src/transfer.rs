//! Moves the store of a single host into a shared one.

use std::fs;
use std::path::Path;
use std::time::Duration;

use futures_util::future::try_join_all;
use pumphouse_contract::routing::BindingStates;
use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, KeyStore, LockResult, StoreError,
};
use pumphouse_store::Store;
use pumphouse_store::dead_letters::Index;
use pumphouse_store::pauses::Pauses;
use pumphouse_store::tokens::Tokens;
use pumphouse_store::versions::Versions;
use rusqlite::{Connection, Row, params};
use tokio::task::spawn_blocking;

use crate::dead_letters::{self, Export};
use crate::error::{describe, failure};
use crate::keys::binding_states;
use crate::keys::database::{DATABASE_FILE, Database};
use crate::pauses::{self, PauseFiles};
use crate::tenants::{self, TenantDatabase};

/// Where the files go afterwards. They stay there in case the operator chose the wrong database.
const MOVED_DIRECTORY: &str = "moved-to-store";

/// Long enough for the locks of an interrupted move to expire.
const MAX_BUSY_SECONDS: u32 = 20;

/// The main database comes last: while it is in place, the next start repeats the move.
const FILES: [&str; 12] = [
    pauses::DIRECTORY,
    dead_letters::FILE,
    "dead-letters.db-wal",
    "dead-letters.db-shm",
    "dead-letters.reserve",
    "tenants.db-shm",
    "tenants.db-wal",
    tenants::FILE,
    "state.opening",
    "state.db-wal",
    "state.db-shm",
    DATABASE_FILE,
];

/// A table whose rows become changes in the shared store.
#[derive(Clone, Copy)]
struct Table {
    kind: KeyKind,
    /// Selects the scope, the name and a number of the rows after a given scope and name.
    next_page: &'static str,
    to_change: fn(u64) -> Change,
}

const MARKS: Table = Table {
    kind: KeyKind::Deduplication,
    next_page: "
        SELECT scope, key, until - unixepoch() * 1000 AS milliseconds FROM marks
        WHERE (scope, key) > (?, ?) AND milliseconds > 0 ORDER BY scope, key LIMIT 1000",
    to_change: |milliseconds| Change::Mark(Duration::from_millis(milliseconds)),
};

const UNFINISHED_CALLS: Table = Table {
    kind: KeyKind::Suspect,
    next_page: "
        SELECT scope, key, count FROM unfinished_calls
        WHERE (scope, key) > (?, ?) ORDER BY scope, key LIMIT 1000",
    to_change: |calls| Change::UnfinishedCalls(calls.try_into().unwrap_or(u32::MAX)),
};

/// Adds everything in the store in `directory` to `shared`, and then moves its files into a
/// subdirectory. Does nothing if there is no store. Safe to repeat after an interruption.
///
/// # Errors
/// One of the stores fails.
pub async fn move_to(directory: &Path, shared: &Store) -> Result<(), StoreError> {
    let path = directory.join(DATABASE_FILE);
    if !path.exists() && !directory.join(tenants::FILE).exists() {
        return Ok(());
    }
    tracing::info!(folder = %directory.display(), "moving state to the shared store");

    copy_pauses(directory, &*shared.pauses).await?;
    copy_tenants(directory, shared).await?;
    let marks = copy_table(&path, MARKS, &*shared.keys).await?;
    copy_table(&path, UNFINISHED_CALLS, &*shared.keys).await?;
    copy_binding_states(&path, &*shared.binding_states).await?;
    let dead_letters =
        copy_index(&directory.join(dead_letters::FILE), &*shared.dead_letters).await?;

    let moved = directory.join(MOVED_DIRECTORY);
    move_files(directory, &moved).map_err(|error| failure(&moved, error.to_string()))?;
    tracing::info!(marks, dead_letters, old_files = %moved.display(), "state moved; you can delete the old files");
    Ok(())
}

/// Skips the subscriptions that an operator has paused or resumed in the shared store, because that
/// happened later.
async fn copy_pauses(directory: &Path, shared: &dyn Pauses) -> Result<(), StoreError> {
    let known = shared.list().await?;
    for pause in PauseFiles::new(directory).list().await? {
        if !known.iter().any(|it| it.subscription == pause.subscription && it.revision > 0) {
            shared.set(&pause.subscription, true).await?;
        }
    }
    Ok(())
}

/// Keeps what the shared store already has, because that is newer.
async fn copy_tenants(directory: &Path, shared: &Store) -> Result<(), StoreError> {
    if !directory.join(tenants::FILE).exists() {
        return Ok(());
    }

    let own = TenantDatabase::new(directory);
    for token in Tokens::list(&own).await? {
        shared.tokens.add(&token).await?;
    }
    own.copy_values(&*shared.values).await?;
    own.copy_logs(&*shared.logs).await?;
    copy_versions(&own, &*shared.versions).await
}

async fn copy_versions(own: &dyn Versions, shared: &dyn Versions) -> Result<(), StoreError> {
    let (handlers, known) = (own.list().await?.value, shared.list().await?.value);

    for handler in handlers.keys().filter(|handler| !known.contains_key(*handler)) {
        let history = own.history(handler).await?.value;
        for digest in history.digests() {
            let mut index = 0;
            while let Some(chunk) = own.chunk(handler, digest, index).await? {
                shared.put_chunk(handler, digest, index, chunk).await?;
                index += 1;
            }
        }
        shared.replace(handler, 0, &history).await?;
    }
    Ok(())
}

/// Returns the number of rows.
async fn copy_table(path: &Path, table: Table, shared: &dyn KeyStore) -> Result<usize, StoreError> {
    let mut connection = connect(path)?;
    let mut last = Key { kind: table.kind, scope: "".into(), name: String::new() };
    let mut rows = 0;

    loop {
        let page;
        (page, connection) = read(path, connection, move |it| read_page(it, table, &last)).await?;

        try_join_all(page.iter().map(|(key, change)| copy_row(key, *change, shared))).await?;
        rows += page.len();
        match page.last() {
            Some((key, _)) => last = key.clone(),
            None => return Ok(rows),
        }
    }
}

fn read_page(
    connection: &Connection,
    table: Table,
    after: &Key,
) -> rusqlite::Result<Vec<(Key, Change)>> {
    let read_row = |row: &Row<'_>| {
        let (scope, name, number): (String, String, i64) = row.try_into()?;
        let key = Key { kind: table.kind, scope: scope.into(), name };
        Ok((key, (table.to_change)(number.unsigned_abs())))
    };
    let mut statement = connection.prepare_cached(table.next_page)?;
    statement.query_map(params![&*after.scope, after.name], read_row)?.collect()
}

/// Skips a key that stays busy, because another host is handling its message.
async fn copy_row(key: &Key, mut change: Change, shared: &dyn KeyStore) -> Result<(), StoreError> {
    for _ in 0..MAX_BUSY_SECONDS {
        match shared.lock(key).await? {
            LockResult::Granted(lock) => {
                if let Change::UnfinishedCalls(calls) = &mut change {
                    *calls = shared.unfinished_calls(key).await?.max(*calls);
                }
                if shared.commit(&lock, change).await? == CommitResult::Stored {
                    break;
                }
            }
            LockResult::Busy => tokio::time::sleep(Duration::from_secs(1)).await,
            LockResult::Handled => break,
        }
    }
    Ok(())
}

async fn copy_binding_states(path: &Path, shared: &dyn BindingStates) -> Result<(), StoreError> {
    let mut connection = connect(path)?;
    let mut last = None;

    loop {
        let mut page;
        (page, connection) =
            read(path, connection, |it| binding_states::next_page(it, last)).await?;

        try_join_all(page.iter().map(|it| shared.save(&it.key, &it.handler, it.state))).await?;
        last = page.pop();
        if last.is_none() {
            return Ok(());
        }
    }
}

/// Returns the number of entries.
async fn copy_index(path: &Path, shared: &dyn Index) -> Result<usize, StoreError> {
    if !path.exists() {
        return Ok(0);
    }
    let file = dead_letters::open_file(path).map_err(|error| failure(path, describe(&error)))?;
    let mut export = Export::new(file);
    let mut entries = 0;

    loop {
        let page;
        (page, export) = read(path, export, Export::next_page).await?;

        if page.is_empty() {
            return Ok(entries);
        }
        entries += page.len();
        shared.import(page).await?;
    }
}

fn connect(path: &Path) -> Result<Connection, StoreError> {
    let database = Database::open(path, None).map_err(|error| failure(path, error.cause()))?;
    Ok(database.connection)
}

/// Runs `query` on a thread that may block, and returns `source` with the result.
async fn read<S: Send + 'static, T: Send + 'static>(
    path: &Path,
    mut source: S,
    query: impl FnOnce(&mut S) -> rusqlite::Result<T> + Send + 'static,
) -> Result<(T, S), StoreError> {
    let task = spawn_blocking(move || query(&mut source).map(|result| (result, source)));
    let result = task.await.map_err(|error| failure(path, error.to_string()))?;
    result.map_err(|error| failure(path, describe(&error)))
}

fn move_files(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    if from.join(pauses::DIRECTORY).exists() {
        // A rename can't replace the directory of an earlier move.
        let _ = fs::remove_dir_all(to.join(pauses::DIRECTORY));
    }

    for name in FILES.into_iter().filter(|name| from.join(name).exists()) {
        fs::rename(from.join(name), to.join(name))?;
    }
    Ok(())
}
