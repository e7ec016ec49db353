//! The thread that uses the database. Changes that arrive during a sync share the next transaction.

use std::time::{Duration, Instant};

use pumphouse_contract::Timestamp;
use pumphouse_contract::routing::MessageKey;
use pumphouse_contract::store::{IdHash, Key, StoreError};
use tokio::sync::{mpsc, oneshot};

use crate::binding_states::States;
use crate::store::{Store, Write};

/// The maximum number of requests that share a transaction.
const MAX_BATCH: usize = 1024;

/// Further callers wait until the queue has space, and a request that can't wait is dropped.
pub(crate) const MAX_QUEUED_REQUESTS: usize = 16 * MAX_BATCH;

/// How often to remove expired rows if nothing is written.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) type Reply<T> = oneshot::Sender<Result<T, StoreError>>;

/// A request to the thread.
#[derive(Debug)]
pub(crate) enum Request {
    /// Whether a message was handled.
    Seen(Key, Timestamp, Reply<bool>),
    /// The first message that has published with a key.
    FirstId(Key, Timestamp, Reply<Option<IdHash>>),
    /// The number of calls for a message that never ended.
    UnfinishedCalls(Key, Reply<u32>),
    BindingStates(MessageKey, Reply<States>),
    /// The handlers that have a binding state in a scope.
    Handlers(String, Reply<Vec<String>>),
    Write(Write, Reply<()>),
    /// Checks that marks can be stored.
    Check(Reply<()>),
    /// Closes the database, then answers.
    Close(oneshot::Sender<()>),
}

/// Answers requests until one closes the store or all senders are dropped.
pub(crate) fn run(mut store: Store, mut requests: mpsc::Receiver<Request>) {
    let mut batch = Vec::with_capacity(MAX_BATCH);
    let mut closing = Vec::new();
    let mut last_purge = Instant::now();
    while closing.is_empty() && requests.blocking_recv_many(&mut batch, MAX_BATCH) > 0 {
        store.begin_batch();
        let writes = answer_reads(&mut store, batch.drain(..), &mut closing);
        if !writes.is_empty() {
            answer_writes(&mut store, writes);
            last_purge = Instant::now();
        } else if last_purge.elapsed() >= PURGE_INTERVAL && !store.has_failed() {
            purge(&mut store);
            last_purge = Instant::now();
        }
    }

    requests.close();
    drop(store);
    for closed in closing {
        let _ = closed.send(());
    }
}

/// Answers reads before the writes of the same batch, so that no caller relies on a mark that isn't
/// stored yet.
fn answer_reads(
    store: &mut Store,
    batch: impl Iterator<Item = Request>,
    closing: &mut Vec<oneshot::Sender<()>>,
) -> Vec<(Write, Reply<()>)> {
    let mut writes = Vec::new();
    for request in batch {
        match request {
            Request::Seen(key, now, reply) => _ = reply.send(store.seen(&key, now)),
            Request::FirstId(key, now, reply) => _ = reply.send(store.first_id(&key, now)),
            Request::UnfinishedCalls(key, reply) => _ = reply.send(store.unfinished_calls(&key)),
            Request::BindingStates(key, reply) => _ = reply.send(store.binding_states(&key)),
            Request::Handlers(scope, reply) => _ = reply.send(store.handlers(&scope)),
            Request::Write(write, reply) => writes.push((write, reply)),
            Request::Check(reply) => _ = reply.send(store.check()),
            Request::Close(closed) => closing.push(closed),
        }
    }

    writes
}

/// Writes even if a caller has stopped waiting, because its message was handled.
fn answer_writes(store: &mut Store, writes: Vec<(Write, Reply<()>)>) {
    let (writes, replies): (Vec<_>, Vec<_>) = writes.into_iter().unzip();
    let result = store.write(&writes);
    for reply in replies {
        let _ = reply.send(result.clone());
    }
}

fn purge(store: &mut Store) {
    if let Err(error) = store.purge() {
        tracing::debug!(%error, "expired entries not removed");
    }
}
