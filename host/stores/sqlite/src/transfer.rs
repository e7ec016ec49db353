//! Moves the data of a single host from its SQLite files into a shared store. A host does this at
//! its first start with a shared store.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use futures_util::future::try_join_all;
use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, KeyStore, LockResult, StoreError,
};
use pumphouse_store::Store;
use pumphouse_store::dead_letters::{Index, StoredLetter, stored_size, tenant_of_job_share};
use pumphouse_store::pauses::Pauses;
use pumphouse_store::queues::{QueueName, StoreQueues};
use pumphouse_store::tenants::TenantRecords;
use pumphouse_store::tokens::Tokens;
use pumphouse_store::versions::Versions;
use rusqlite::{Connection, Row};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use crate::dead_letters::{self, read_entry, read_letter};
use crate::error::{describe, failure};
use crate::keys::binding_states::{SavedState, read_saved};
use crate::keys::database::{DATABASE_FILE, Database};
use crate::pauses::{self, PauseFiles};
use crate::queues::{self, SqliteQueues};
use crate::tenants::{self, TenantDatabase};

/// The subdirectory to which the files go afterwards. They aren't deleted, in case the operator
/// chose the wrong database.
const MOVED_DIRECTORY: &str = "moved-to-store";

/// How long to wait for a key that is locked in the shared store. An earlier, interrupted move may
/// have left the key locked, and this is long enough for that lock to expire.
const MAX_BUSY_SECONDS: u32 = 20;

/// The files to move away, in order. The main database comes last: as long as it is in place, the
/// next start repeats an interrupted move.
const FILES: [&str; 15] = [
    pauses::DIRECTORY,
    dead_letters::FILE,
    "dead-letters.db-wal",
    "dead-letters.db-shm",
    "dead-letters.reserve",
    queues::FILE,
    "queues.db-wal",
    "queues.db-shm",
    "tenants.db-shm",
    "tenants.db-wal",
    tenants::FILE,
    "state.opening",
    "state.db-wal",
    "state.db-shm",
    DATABASE_FILE,
];

/// A page ends after this many rows, or when their messages have this many bytes.
const MAX_PAGE_ROWS: usize = 500;
const MAX_PAGE_BYTES: i64 = 4 << 20;

/// How to read all rows of a table.
struct Table<T> {
    select: &'static str,
    read: fn(&Row<'_>) -> rusqlite::Result<T>,
    message_bytes: fn(&T) -> i64,
}

const MARKS: Table<(Key, Change)> = Table {
    select: "
        SELECT scope, key, until - unixepoch() * 1000 AS milliseconds FROM marks
        WHERE milliseconds > 0",
    read: |row| {
        let ttl = Duration::from_millis(row.get::<_, i64>("milliseconds")?.unsigned_abs());
        Ok((read_key(row, KeyKind::Deduplication)?, Change::Mark(ttl)))
    },
    message_bytes: |_| 0,
};

const UNFINISHED_CALLS: Table<(Key, Change)> = Table {
    select: "SELECT scope, key, count FROM unfinished_calls",
    read: |row| Ok((read_key(row, KeyKind::Suspect)?, Change::UnfinishedCalls(row.get("count")?))),
    message_bytes: |_| 0,
};

const BINDING_STATES: Table<SavedState> = Table {
    select: "
        SELECT *, due - CAST(round(unixepoch('subsec') * 1000) AS INT) AS due_in
        FROM binding_states WHERE until > unixepoch() * 1000",
    read: read_saved,
    message_bytes: |_| 0,
};

const DEAD_LETTERS: Table<StoredLetter> = Table {
    select: "
        SELECT *, size IS NOT NULL AS has_message FROM entries LEFT JOIN messages USING (sequence)
        ORDER BY sequence",
    read: |row| {
        if row.get("has_message")? {
            let share: Option<String> = row.get("tenant")?;
            let job_tenant = share.as_deref().and_then(tenant_of_job_share).map(str::to_owned);
            return Ok(StoredLetter { job_tenant, ..read_letter(row)?.into() });
        }
        Ok(StoredLetter { entry: read_entry(row)?, message: None, is_own: false, job_tenant: None })
    },
    message_bytes: |letter| letter.message.as_ref().map_or(0, stored_size),
};

/// Adds everything in the store in `directory` to `shared`, and then moves its files into a
/// subdirectory. Does nothing if there is no store. Safe to repeat after an interruption.
///
/// # Errors
/// One of the stores fails.
pub async fn move_to(directory: &Path, shared: &Store) -> Result<(), StoreError> {
    let path = directory.join(DATABASE_FILE);
    if ![DATABASE_FILE, tenants::FILE, queues::FILE].iter().any(|it| directory.join(it).exists()) {
        return Ok(());
    }
    tracing::info!(folder = %directory.display(), "moving state to the shared store");

    copy_tenants(directory, shared).await?;
    copy_pauses(directory, &*shared.pauses).await?;
    copy_queues(directory, &*shared.queues).await?;
    let marks = copy_keys(&path, shared).await?;
    let dead_letters =
        copy_index(&directory.join(dead_letters::FILE), &*shared.dead_letters).await?;

    let moved = directory.join(MOVED_DIRECTORY);
    move_files(directory, &moved).map_err(|error| failure(&moved, error.to_string()))?;
    tracing::info!(marks, dead_letters, old_files = %moved.display(), "state moved; you can delete the old files");
    Ok(())
}

/// Copies the pauses. Skips the subscriptions that were already paused or resumed in the shared
/// store, because that happened later.
async fn copy_pauses(directory: &Path, shared: &dyn Pauses) -> Result<(), StoreError> {
    let known = shared.list().await?;
    for pause in PauseFiles::new(directory).list().await? {
        if !known.iter().any(|it| it.subscription == pause.subscription && it.revision > 0) {
            shared.set(&pause.subscription, true, pause.by).await?;
        }
    }
    Ok(())
}

/// Copies the tables of `tenants.db`, except the charts. Keeps what the shared store already has,
/// because that is newer.
async fn copy_tenants(directory: &Path, shared: &Store) -> Result<(), StoreError> {
    if !directory.join(tenants::FILE).exists() {
        return Ok(());
    }

    let own = TenantDatabase::new(directory);
    // First, because usage needs the tenants' ids, and because it may refuse the move.
    own.copy_signups(shared).await?;
    own.copy_backlogs(&*shared.backlogs).await?;
    for token in Tokens::list(&own).await? {
        shared.tokens.add(&token).await?;
    }
    for (tenant, record) in TenantRecords::list(&own).await? {
        shared.tenants.add(tenant, record).await?;
    }
    own.copy_secrets(&*shared.secrets).await?;
    own.copy_scopes(&*shared.scopes).await?;
    own.copy_bookmarks(&*shared.bookmarks).await?;
    own.copy_usage(shared).await?;
    own.copy_logs(&*shared.logs).await?;
    copy_versions(&own, &*shared.versions).await
}

async fn copy_versions(own: &TenantDatabase, shared: &dyn Versions) -> Result<(), StoreError> {
    for handler in &own.handlers_with_history().await? {
        if shared.history(handler).await?.value.desired.revision > 0 {
            continue;
        }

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

/// Copies the queues, even beyond their limit. The messages keep their ids, under which the index
/// knows them.
async fn copy_queues(directory: &Path, shared: &dyn StoreQueues) -> Result<(), StoreError> {
    if !directory.join(queues::FILE).exists() {
        return Ok(());
    }

    let own = SqliteQueues::new(Some(directory));
    for tenant in BTreeSet::from_iter(own.depths().await?.into_iter().map(|it| it.queue.tenant)) {
        let mut page = own.page(tenant.clone(), 0, MAX_PAGE_ROWS).await?;
        while let Some(last) = page.last() {
            for same in page.chunk_by(|a, b| a.subscription == b.subscription) {
                let Some(first) = same.first() else { continue };
                let queue =
                    QueueName { tenant: tenant.clone(), subscription: first.subscription.clone() };
                let messages = same.iter().map(|it| it.message.clone()).collect();
                shared.push(queue, messages, i64::MAX).await?;
            }
            page = own.page(tenant.clone(), last.position, MAX_PAGE_ROWS).await?;
        }
    }
    Ok(())
}

/// Copies the tables of the main database. Returns the number of marks.
async fn copy_keys(path: &Path, shared: &Store) -> Result<usize, StoreError> {
    let commit = |page: Vec<(Key, Change)>| async move {
        try_join_all(page.iter().map(|(key, change)| copy_row(key, *change, &*shared.keys))).await
    };
    let save = |page: Vec<SavedState>| async move {
        let states = &shared.binding_states;
        try_join_all(page.iter().map(|it| states.save(&it.key, &it.handler, it.state))).await
    };

    let marks = MARKS.copy(path, connect(path)?, commit).await?;
    UNFINISHED_CALLS.copy(path, connect(path)?, commit).await?;
    BINDING_STATES.copy(path, connect(path)?, save).await?;
    Ok(marks)
}

fn read_key(row: &Row<'_>, kind: KeyKind) -> rusqlite::Result<Key> {
    Ok(Key { kind, scope: row.get("scope")?, name: row.get("key")? })
}

/// Writes one mark or one count of unfinished calls, under the key's lock. Gives up on a key that
/// stays locked, because another host is then handling its message.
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

/// Copies the index of dead letters. Returns the number of its entries.
async fn copy_index(path: &Path, shared: &dyn Index) -> Result<usize, StoreError> {
    if !path.exists() {
        return Ok(0);
    }
    let file = dead_letters::open_file(path).map_err(|error| failure(path, describe(&error)))?;
    DEAD_LETTERS.copy(path, file, |page| shared.import(page)).await
}

fn connect(path: &Path) -> Result<Connection, StoreError> {
    let database = Database::open(path, None).map_err(|error| failure(path, error.cause()))?;
    Ok(database.connection)
}

impl<T: Send + 'static> Table<T> {
    /// Reads on a thread that may block, and passes each page to `write`. Returns the number of rows.
    async fn copy<R, F: Future<Output = Result<R, StoreError>>>(
        self,
        path: &Path,
        file: Connection,
        write: impl Fn(Vec<T>) -> F,
    ) -> Result<usize, StoreError> {
        let (sender, mut pages) = mpsc::channel(1);
        let reader = spawn_blocking(move || self.send_pages(&file, &sender));

        let mut rows = 0;
        while let Some(page) = pages.recv().await {
            rows += page.len();
            write(page).await?;
        }

        let result = reader.await.map_err(|error| failure(path, error.to_string()))?;
        result.map(|()| rows).map_err(|error| failure(path, describe(&error)))
    }

    fn send_pages(&self, file: &Connection, pages: &mpsc::Sender<Vec<T>>) -> rusqlite::Result<()> {
        let mut statement = file.prepare(self.select)?;
        let mut rows = statement.query_map([], self.read)?.fuse();

        loop {
            let (mut page, mut bytes) = (Vec::new(), 0);
            while page.len() < MAX_PAGE_ROWS
                && bytes < MAX_PAGE_BYTES
                && let Some(row) = rows.next().transpose()?
            {
                bytes += (self.message_bytes)(&row);
                page.push(row);
            }
            if page.is_empty() || pages.blocking_send(page).is_err() {
                return Ok(());
            }
        }
    }
}

fn move_files(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    if from.join(pauses::DIRECTORY).exists() {
        // Delete the directory that an earlier move has left, because a rename can't replace it.
        let _ = fs::remove_dir_all(to.join(pauses::DIRECTORY));
    }

    for name in FILES.into_iter().filter(|name| from.join(name).exists()) {
        fs::rename(from.join(name), to.join(name))?;
    }
    Ok(())
}
