//! S-5: deduplication, with the real store.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Result, ensure};
use pumphouse_contract::ports::{BoxFuture, Commit, MarkKey, State, StateError};
use pumphouse_contract::{Headers, Outgoing, Timestamp};
use pumphouse_pump::KeySource;
use pumphouse_state::SqliteState;
use serde_json::json;
use tempfile::TempDir;
use tracing::Level;

use super::{Case, Present, Shown, ack, case};
use crate::bench::{Bench, Channel, same, until};
use crate::host::{Host, Setup};
use crate::rows::Place;

pub(super) const CASES: &[Case] = &[
    case!(
        "S-5",
        "duplicate",
        duplicate,
        "a duplicate by its key is acknowledged without a call, also at any count"
    ),
    case!(
        "S-5",
        "before the ack",
        before_the_ack,
        "a crash between mark and acknowledgement makes the redelivery a no-op"
    ),
    case!(
        "S-5",
        "before the mark",
        before_the_mark,
        "a crash before the mark handles again; while the store fails, nothing is acknowledged"
    ),
    case!("S-5", "no key", no_key, "a message without the header is known by its id"),
];

const STATE_FAILED: &str = "state store failed; receiving stops until it works";

struct Store {
    state: Arc<Unsteady>,
    _directory: TempDir,
}

impl Store {
    fn open(bench: &Bench) -> Result<Self> {
        let directory = bench.world().directory()?;
        let inner = SqliteState::open(directory.path())?;
        let state = Arc::new(Unsteady { inner, failing: AtomicUsize::new(0) });
        Ok(Self { state, _directory: directory })
    }

    fn setup(&self, budget: i64) -> Setup {
        let key = KeySource::Header("idempotency-key".to_owned());
        let deduplicate = Some((self.state.clone() as Arc<dyn State>, key));
        Setup { deduplicate, ..Setup::budget(budget) }
    }
}

/// The real store, with commits that fail `failing` times.
struct Unsteady {
    inner: SqliteState,
    failing: AtomicUsize,
}

impl State for Unsteady {
    fn seen<'a>(
        &'a self,
        key: &'a MarkKey,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<bool, StateError>> {
        self.inner.seen(key, now)
    }

    fn commit(&self, commit: Commit) -> BoxFuture<'_, Result<(), StateError>> {
        let one_less = |left: usize| left.checked_sub(1);
        if self.failing.fetch_update(Ordering::SeqCst, Ordering::SeqCst, one_less).is_ok() {
            let error = StateError { path: "state".to_owned(), text: "scripted".to_owned() };
            return Box::pin(std::future::ready(Err(error)));
        }
        self.inner.commit(commit)
    }

    fn unfinished_calls<'a>(&'a self, key: &'a MarkKey) -> BoxFuture<'a, Result<u32, StateError>> {
        self.inner.unfinished_calls(key)
    }

    fn call_began<'a>(&'a self, key: &'a MarkKey) -> BoxFuture<'a, Result<(), StateError>> {
        self.inner.call_began(key)
    }

    fn call_ended<'a>(&'a self, key: &'a MarkKey) -> BoxFuture<'a, Result<(), StateError>> {
        self.inner.call_ended(key)
    }

    fn check(&self) -> BoxFuture<'_, Result<(), StateError>> {
        self.inner.check()
    }
}

async fn send(channel: &Channel, tag: &str, key: Option<&str>) -> Result<()> {
    let headers: Headers = key.map(|key| ("idempotency-key", key)).into_iter().collect();
    let body = json!({ "do": "ack", "tag": tag }).to_string().into();
    let ordering_key = Some(tag.to_owned());
    channel.send_message(Outgoing { headers, ordering_key, body, ..Outgoing::default() }).await
}

async fn gone(channel: &Channel, host: &Host) -> Result<()> {
    channel.holds(Place::Source, 0).await?;
    host.stop().await
}

async fn duplicate(bench: Bench) -> Result<Shown> {
    let channel = bench.channel().await?;
    let store = Store::open(&bench)?;
    let host = channel.host(store.setup(1)).await?;
    send(&channel, "first", Some("k")).await?;
    host.acked("first").await?;
    send(&channel, "second", Some("k")).await?;
    host.noted("Duplicate", 1).await?;
    gone(&channel, &host).await?;
    same("calls for the second", host.calls.counts("second"), vec![])?;
    send(&channel, "third", Some("k")).await?;
    channel.deliver_in_vain(Place::Source, 4).await?;
    let host = channel.host(store.setup(1)).await?;
    host.noted("Duplicate", 1).await?;
    gone(&channel, &host).await?;
    same("copies", channel.depth(Place::DeadLetter).await?, 0)?;
    store.state.inner.close().await;
    Ok(Present)
}

async fn before_the_ack(bench: Bench) -> Result<Shown> {
    let channel = bench.brief_channel().await?;
    let store = Store::open(&bench)?;
    let host = channel.host(Setup { short_lease: true, ..store.setup(-1) }).await?;
    host.tap.script.swallow.store(1, Ordering::SeqCst);
    send(&channel, "m", Some("k")).await?;
    host.noted("Duplicate", 1).await?;
    gone(&channel, &host).await?;
    same("calls", host.calls.counts("m"), vec![0])?;
    ensure!(host.tap.deliveries().len() > 1, "it was not delivered again");
    store.state.inner.close().await;
    Ok(Present)
}

async fn before_the_mark(bench: Bench) -> Result<Shown> {
    let channel = bench.brief_channel().await?;
    let store = Store::open(&bench)?;
    store.state.failing.store(usize::MAX, Ordering::SeqCst);
    let first = channel.host(Setup { short_lease: true, ..store.setup(-1) }).await?;
    send(&channel, "m", Some("k")).await?;
    first.acked("m").await?;
    until("the failure is logged", || !first.lines(Level::ERROR, STATE_FAILED).is_empty()).await?;
    same("messages at the source", channel.depth(Place::Source).await?, 1)?;
    first.abandon().await;
    store.state.failing.store(2, Ordering::SeqCst);
    let second = channel.host(store.setup(-1)).await?;
    second.acked("m").await?;
    gone(&channel, &second).await?;
    same("calls while the store recovers", second.calls.len(), 1)?;
    store.state.inner.close().await;
    Ok(Present)
}

async fn no_key(bench: Bench) -> Result<Shown> {
    let channel = bench.brief_channel().await?;
    let store = Store::open(&bench)?;
    let host = channel.host(Setup { short_lease: true, ..store.setup(-1) }).await?;
    host.tap.script.swallow.store(1, Ordering::SeqCst);
    send(&channel, "one", None).await?;
    host.noted("Duplicate", 1).await?;
    channel.send("other", ack()).await?;
    host.acked("other").await?;
    gone(&channel, &host).await?;
    same("calls for the one", host.calls.counts("one"), vec![0])?;
    same("calls for the other", host.calls.counts("other"), vec![0])?;
    store.state.inner.close().await;
    Ok(Present)
}
