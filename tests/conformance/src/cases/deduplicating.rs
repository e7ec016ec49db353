//! Cases for deduplication, with the real store (S-5). The host must write a message's mark before
//! it acknowledges the message.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{
    Change, CommitResult, IdHash, Key, KeyLock, KeyStore, LockResult, StoreError, StoreResult,
};
use pumphouse_contract::{Headers, Outgoing};
use pumphouse_sqlite::SqliteKeyStore;
use serde_json::json;
use tempfile::TempDir;
use tracing::Level;

use super::{Case, Holds, Verdict, ack, case, ensure_calls};
use crate::backend::Role;
use crate::fixture::{Fixture, Queues, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};

pub(super) const CASES: &[Case] = &[
    case!(
        "S-5",
        "duplicate",
        duplicate,
        "a duplicate is acknowledged without a call, at any count"
    ),
    case!(
        "S-5",
        "before the ack",
        before_the_ack,
        "if the acknowledgement is lost after the message was marked as handled, it isn't handled again"
    ),
    case!(
        "S-5",
        "before the mark",
        before_the_mark,
        "a message that wasn't marked is handled again; nothing is acknowledged while the store fails"
    ),
    case!("S-5", "no key", no_key, "a message without the key's header is identified by its id"),
];

const STATE_FAILED: &str = "store failed; receiving stops until it works";

struct Store {
    state: Arc<FaultyState>,
    _directory: TempDir,
}

impl Store {
    fn open() -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let inner = SqliteKeyStore::open(Some(directory.path()))?;
        let state = Arc::new(FaultyState { inner, failures_left: AtomicUsize::new(0) });
        Ok(Self { state, _directory: directory })
    }

    fn options(&self, budget: i64) -> HostOptions {
        HostOptions {
            deduplicate_by: Some("idempotency-key"),
            state: Some(self.state.clone()),
            ..HostOptions::budget(budget)
        }
    }
}

/// The real store, with commits that fail `failures_left` times.
struct FaultyState {
    inner: SqliteKeyStore,
    failures_left: AtomicUsize,
}

impl KeyStore for FaultyState {
    fn lock<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LockResult> {
        self.inner.lock(key)
    }

    fn commit<'a>(&'a self, lease: &'a KeyLock, change: Change) -> StoreResult<'a, CommitResult> {
        let decrement = |left: usize| left.checked_sub(1);
        if self.failures_left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, decrement).is_ok() {
            let error = StoreError { location: "state".to_owned(), text: "scripted".to_owned() };
            return Box::pin(std::future::ready(Err(error)));
        }
        self.inner.commit(lease, change)
    }

    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash> {
        self.inner.first_id(key, id, ttl)
    }

    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32> {
        self.inner.unfinished_calls(key)
    }

    fn check(&self) -> StoreResult<'_, ()> {
        self.inner.check()
    }

    fn has_failed(&self) -> bool {
        self.inner.has_failed()
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        self.inner.flush()
    }
}

async fn send(queues: &Queues, tag: &str, key: Option<&str>) -> Result<()> {
    let headers: Headers = key.map(|key| ("idempotency-key", key)).into_iter().collect();
    let body = json!({ "do": "ack", "tag": tag }).to_string().into();
    let ordering_key = Some(tag.to_owned());
    queues.send_message(Outgoing { headers, ordering_key, body, ..Outgoing::default() }).await
}

async fn stop_when_empty(queues: &Queues, host: &Host) -> Result<()> {
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await
}

async fn duplicate(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let store = Store::open()?;
    let host = queues.start_host(store.options(1)).await?;
    send(&queues, "first", Some("k")).await?;
    host.wait_for_ack("first").await?;
    send(&queues, "second", Some("k")).await?;
    host.wait_for_events("Duplicate", 1).await?;
    stop_when_empty(&queues, &host).await?;
    ensure_eq("calls for the second", host.calls.counts("second"), vec![])?;
    send(&queues, "third", Some("k")).await?;
    queues.receive_and_release(Role::Source, 4).await?;
    let host = queues.start_host(store.options(1)).await?;
    host.wait_for_events("Duplicate", 1).await?;
    stop_when_empty(&queues, &host).await?;
    ensure_eq("copies", queues.depth(Role::DeadLetter).await?, 0)?;
    store.state.inner.close().await;
    Ok(Holds)
}

async fn before_the_ack(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let store = Store::open()?;
    let host = queues.start_host(HostOptions { short_lease: true, ..store.options(-1) }).await?;
    host.source.faults.drop_settlements.store(1, Ordering::SeqCst);
    send(&queues, "m", Some("k")).await?;
    host.end_leases_after(1).await?;
    host.wait_for_events("Duplicate", 1).await?;
    stop_when_empty(&queues, &host).await?;
    ensure_calls(&host, "m", 1)?;
    ensure!(host.source.deliveries().len() > 1, "it was not delivered again");
    store.state.inner.close().await;
    Ok(Holds)
}

async fn before_the_mark(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let store = Store::open()?;
    store.state.failures_left.store(usize::MAX, Ordering::SeqCst);
    let first = queues.start_host(HostOptions { short_lease: true, ..store.options(-1) }).await?;
    send(&queues, "m", Some("k")).await?;
    first.wait_for_ack("m").await?;
    wait_until("the failure is logged", || !first.lines(Level::ERROR, STATE_FAILED).is_empty())
        .await?;
    ensure_eq("messages at the source", queues.depth(Role::Source).await?, 1)?;
    first.abort().await;
    store.state.failures_left.store(2, Ordering::SeqCst);
    let second = queues.start_host(store.options(-1)).await?;
    second.wait_for_ack("m").await?;
    stop_when_empty(&queues, &second).await?;
    ensure_eq("calls while the store recovers", second.calls.len(), 1)?;
    store.state.inner.close().await;
    Ok(Holds)
}

async fn no_key(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let store = Store::open()?;
    let host = queues.start_host(HostOptions { short_lease: true, ..store.options(-1) }).await?;
    host.source.faults.drop_settlements.store(1, Ordering::SeqCst);
    send(&queues, "one", None).await?;
    host.end_leases_after(1).await?;
    host.wait_for_events("Duplicate", 1).await?;
    queues.send("other", ack()).await?;
    host.wait_for_ack("other").await?;
    stop_when_empty(&queues, &host).await?;
    ensure_calls(&host, "one", 1)?;
    ensure_calls(&host, "other", 1)?;
    store.state.inner.close().await;
    Ok(Holds)
}
