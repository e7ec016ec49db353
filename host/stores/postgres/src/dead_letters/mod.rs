//! The index of dead letters in PostgreSQL. An entry has a copy of its message if the tenant's
//! share has room.
//!
//! `recorder.rs` writes this host's rejections in the background, from the queue in `queue.rs`.
//! `insert.rs` adds entries, and `query.rs` reads them.
//!
//! A job may write only while it has the lock on its dead-letter queue. `fence.rs` checks that
//! through the condition `EXISTS (TABLE held)`. That lock is a row in the table `keys`. A job's
//! statement locks that row first, and then the entries' rows in the order of their ids, so hosts
//! can't deadlock.
//!
//! Triggers in `schema.sql` erase the messages that are no longer needed, and add up each share.

mod fence;
mod insert;
mod query;
mod queue;
mod recorder;

use std::collections::BTreeMap;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{KeyLock, StoreResult};
use pumphouse_store::dead_letters::{
    DeadLetter, Entry, EntryCount, EntryState, Group, Index, MAX_RECORDED_BYTES, Query,
    RedriveFailure, Stored, StoredLetter, is_job_share, job_share, room_in_share, stored_size,
};
use tokio::time::{sleep, timeout};

use self::fence::write_if_held;
use self::insert::{insert, read_shares};
use self::recorder::Recorder;
use crate::connect::Connector;
use crate::database::{Database, Result};
use crate::parameter::all_as_bytes;

/// One connection records rejections, and two run the concurrent statements of a summary.
const MAX_CONNECTIONS: usize = 3;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
const PURGE_INTERVAL: Duration = Duration::from_hours(1);
/// The limit for all messages that jobs add. One tenant can use half of it.
const MAX_JOB_BYTES: i64 = 2 * MAX_RECORDED_BYTES;

// The numbers of `state` are those of `EntryState`: 0 waiting, 1 resolved, 2 removed, 3 missing.

const SET_STATE: &str = "
    UPDATE pumphouse.dead_letters SET state = $2 WHERE id = ANY (ARRAY(
        SELECT id FROM pumphouse.dead_letters WHERE id = ANY ($1) AND EXISTS (TABLE held)
        ORDER BY id FOR UPDATE
    ))";

const FORGET: &str = "
    DELETE FROM pumphouse.dead_letters WHERE id = ANY (ARRAY(
        SELECT id FROM pumphouse.dead_letters WHERE id = ANY ($1) AND EXISTS (TABLE held)
        ORDER BY id FOR UPDATE
    ))";

const ADD_FAILURE: &str = "
    UPDATE pumphouse.dead_letters
    SET redrives = least(redrives + 1, 4294967295), redrive_error = $2,
        is_committed = is_committed OR $3, is_duplicate = $4
    WHERE id = $1 AND EXISTS (TABLE held)";

const ADD_LEASED: &str = "
    INSERT INTO pumphouse.leased_destinations SELECT $1 WHERE EXISTS (TABLE held)
    ON CONFLICT (destination) DO NOTHING";

const REMOVE_LEASED: &str =
    "DELETE FROM pumphouse.leased_destinations WHERE destination = $1 AND EXISTS (TABLE held)";

/// Deletes some entries that no host has seen for 31 days, the longest that a cloud broker keeps a
/// message. Resolved entries stay, so that they aren't redriven again. Returns a row if it has
/// deleted any.
const PURGE: &str = "
    WITH deleted AS (
        DELETE FROM pumphouse.dead_letters WHERE id = ANY (ARRAY(
            SELECT id FROM pumphouse.dead_letters
            WHERE state != 1 AND seen_at < now() - interval '31 days'
            LIMIT 2000 FOR UPDATE SKIP LOCKED
        ))
        RETURNING 1
    )
    SELECT FROM deleted LIMIT 1";

/// Deletes some entries whose handler begins with `$1`, or whose share is `$2`. Returns a row if it
/// has deleted any.
const ERASE_TENANT_STEP: &str = "
    WITH deleted AS (
        DELETE FROM pumphouse.dead_letters WHERE id = ANY (ARRAY(
            SELECT id FROM pumphouse.dead_letters WHERE position($1 IN handler) = 1 OR share = $2
            ORDER BY id LIMIT 2000 FOR UPDATE
        ))
        RETURNING 1
    )
    SELECT FROM deleted LIMIT 1";

pub(crate) struct PostgresIndex {
    database: Arc<Database>,
    recorder: Recorder,
}

impl PostgresIndex {
    /// Creates the index with a separate pool, so that a slow summary can't delay deduplication and
    /// heartbeats.
    pub(crate) fn new(connector: Connector) -> Self {
        let database = Arc::new(Database::new(connector, MAX_CONNECTIONS, REQUEST_TIMEOUT));
        tokio::spawn(purge_regularly(Arc::downgrade(&database)));
        Self { recorder: Recorder::spawn(database.clone()), database }
    }

    /// Waits until the messages that this host has rejected so far are in the index, and returns
    /// the database. Stops waiting if those writes fail, because a database whose disk is full can
    /// still answer queries.
    async fn caught_up(&self) -> &Database {
        let _ = timeout(REQUEST_TIMEOUT, self.recorder.written_or_failing()).await;
        &self.database
    }
}

impl Index for PostgresIndex {
    fn record(&self, letter: DeadLetter) -> BoxFuture<'_, ()> {
        Box::pin(async { self.recorder.push(letter) })
    }

    fn add<'a>(
        &'a self,
        lock: &'a KeyLock,
        tenant: Option<&'a str>,
        letters: Vec<DeadLetter>,
    ) -> StoreResult<'a, Vec<Entry>> {
        Box::pin(async move {
            let database = self.caught_up().await;
            let mut shares = read_shares(database).await?;
            shares.retain(|share, _| is_job_share(share));
            let mut own = shares.get(&job_share(tenant)).copied().unwrap_or(0);
            let others = shares.values().sum::<i64>() - own;

            let mut added = Vec::new();
            for DeadLetter { entry, message, .. } in letters {
                let room = room_in_share(MAX_JOB_BYTES, own, own + others);
                let message = if stored_size(&message) <= room { Some(message) } else { None };
                own += message.as_ref().map_or(0, stored_size);
                let job_tenant = tenant.map(str::to_owned);
                added.push(StoredLetter { entry, message, is_own: false, job_tenant });
            }
            insert(database, Some(lock), &added).await?;

            let ids: Vec<_> = added.iter().map(|letter| letter.entry.id.clone()).collect();
            let known = query::entries(database, &ids).await?;
            let known: HashMap<_, _> = known.iter().map(|entry| (&entry.id, entry)).collect();
            let current = |entry: &Entry| known.get(&entry.id).copied().unwrap_or(entry).clone();
            Ok(added.iter().map(|letter| current(&letter.entry)).collect())
        })
    }

    fn import(&self, letters: Vec<StoredLetter>) -> StoreResult<'_, ()> {
        Box::pin(async move { insert(self.caught_up().await, None, &letters).await })
    }

    fn stored(&self, ids: Vec<String>) -> StoreResult<'_, Vec<Stored>> {
        Box::pin(async move { query::stored(self.caught_up().await, &ids).await })
    }

    fn message_sizes(&self, ids: Vec<String>) -> StoreResult<'_, Vec<usize>> {
        Box::pin(async move { query::message_sizes(self.caught_up().await, &ids).await })
    }

    fn page(
        &self,
        destination: Option<String>,
        after: Option<String>,
        limit: usize,
    ) -> StoreResult<'_, Vec<Entry>> {
        Box::pin(
            async move { query::page(self.caught_up().await, destination, after, limit).await },
        )
    }

    fn list(
        &self,
        query: Query,
        after: Option<String>,
        limit: usize,
    ) -> StoreResult<'_, Vec<Entry>> {
        Box::pin(async move { query::list(self.caught_up().await, &query, after, limit).await })
    }

    fn list_with_messages(
        &self,
        query: Query,
        after: Option<String>,
    ) -> StoreResult<'_, Vec<(Entry, Option<Message>)>> {
        Box::pin(
            async move { query::list_with_messages(self.caught_up().await, &query, after).await },
        )
    }

    fn body_starts(&self, ids: Vec<String>) -> StoreResult<'_, BTreeMap<String, Vec<u8>>> {
        Box::pin(async move { query::body_starts(self.caught_up().await, &ids).await })
    }

    fn groups(&self, query: Query) -> StoreResult<'_, Vec<Group>> {
        Box::pin(async move { query::groups(self.caught_up().await, &query).await })
    }

    fn count_matches(&self, query: Query) -> StoreResult<'_, BTreeMap<String, u64>> {
        Box::pin(async move { query::count_matches(self.caught_up().await, &query).await })
    }

    fn counts(&self) -> StoreResult<'_, Vec<EntryCount>> {
        Box::pin(async { query::counts(self.caught_up().await, None).await })
    }

    fn counts_of(&self, destinations: Vec<String>) -> StoreResult<'_, Vec<EntryCount>> {
        Box::pin(async move { query::counts(self.caught_up().await, Some(destinations)).await })
    }

    fn get_each(&self, ids: Vec<String>) -> StoreResult<'_, Vec<Option<DeadLetter>>> {
        Box::pin(async move { query::letters(self.caught_up().await, &ids).await })
    }

    fn set_state<'a>(
        &'a self,
        lock: &'a KeyLock,
        ids: Vec<String>,
        state: EntryState,
    ) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let (ids, state) = (all_as_bytes(&ids), state as i16);
            write_if_held(self.caught_up().await, lock, SET_STATE, &[&ids, &state]).await.map(drop)
        })
    }

    fn forget<'a>(&'a self, lock: &'a KeyLock, ids: Vec<String>) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let ids = all_as_bytes(&ids);
            write_if_held(self.caught_up().await, lock, FORGET, &[&ids]).await.map(drop)
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let (prefix, share) = (format!("{tenant}/").into_bytes(), job_share(Some(&tenant)));

            let (database, mut had_entries) = (self.caught_up().await, false);
            while !database.query(ERASE_TENANT_STEP, &[&prefix, &share]).await?.is_empty() {
                had_entries = true;
            }
            Ok(had_entries)
        })
    }

    /// Does nothing, because a client can't make PostgreSQL overwrite old rows, its write-ahead log
    /// or its backups.
    fn erase_deleted(&self) -> StoreResult<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn add_failure<'a>(
        &'a self,
        lock: &'a KeyLock,
        id: String,
        failure: RedriveFailure,
    ) -> StoreResult<'a, ()> {
        let is_committed = matches!(failure, RedriveFailure::Committed(_));
        let is_duplicate = failure == RedriveFailure::Duplicate;
        Box::pin(async move {
            let (id, error) = (id.as_bytes(), failure.text().as_bytes());
            let database = self.caught_up().await;
            write_if_held(database, lock, ADD_FAILURE, &[&id, &error, &is_committed, &is_duplicate])
                .await
                .map(drop)
        })
    }

    fn set_leased<'a>(
        &'a self,
        lock: &'a KeyLock,
        destination: String,
        is_leased: bool,
    ) -> StoreResult<'a, bool> {
        Box::pin(async move {
            let write = if is_leased { ADD_LEASED } else { REMOVE_LEASED };
            let has_changed = write_if_held(&self.database, lock, write, &[&destination]).await?;
            // The previous value: if a row was added or removed, the flag was the opposite before.
            Ok(if has_changed { !is_leased } else { is_leased })
        })
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if timeout(FLUSH_TIMEOUT, self.recorder.written()).await.is_err() {
                tracing::warn!(
                    problem = "the database didn't take them in time",
                    "dead letters not indexed; `pumphouse dead-letters --scan` finds them"
                );
            }
        })
    }
}

/// Runs until the index is dropped.
async fn purge_regularly(database: Weak<Database>) {
    while let Some(database) = database.upgrade() {
        if let Err(error) = purge(&database).await {
            tracing::debug!(%error, "old dead letters not removed from the index");
        }

        drop(database);
        sleep(PURGE_INTERVAL).await;
    }
}

async fn purge(database: &Database) -> Result<()> {
    while !database.query(PURGE, &[]).await?.is_empty() {}
    Ok(())
}
