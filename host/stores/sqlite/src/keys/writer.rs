//! The thread that runs all requests on `state.db`. Writes that arrive while it waits for the disk
//! share the next transaction, and so one sync.

use std::time::{Duration, Instant};

use pumphouse_contract::store::StoreError;
use tokio::sync::{mpsc, oneshot};

use super::tables::{Tables, Write};

/// The maximum number of requests that share a transaction.
const MAX_BATCH: usize = 1024;

/// The size of the queue. If it is full, callers wait, except that `forget` drops its request.
pub(crate) const MAX_QUEUED_REQUESTS: usize = 16 * MAX_BATCH;

/// How often to remove expired rows if nothing is written.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) type Reply<T> = oneshot::Sender<Result<T, StoreError>>;

/// A request to the thread.
pub(crate) enum Request {
    /// Runs outside the batch's transaction, and sends its own reply.
    Read(Box<dyn FnOnce(&mut Tables) + Send>),
    Write(Write, Reply<()>),
    /// Closes the database after this batch.
    Close,
}

/// Answers requests until one closes the store or all senders are dropped.
pub(crate) fn run(mut tables: Tables, mut requests: mpsc::Receiver<Request>) {
    let mut batch = Vec::with_capacity(MAX_BATCH);
    let mut is_closing = false;
    let mut last_purge = Instant::now();
    while !is_closing && requests.blocking_recv_many(&mut batch, MAX_BATCH) > 0 {
        tables.begin_batch();

        // Run the batch's reads before its writes. A read then never reports a message as handled
        // before that record is on the disk.
        let mut writes = Vec::new();
        for request in batch.drain(..) {
            match request {
                Request::Read(read) => read(&mut tables),
                Request::Write(write, reply) => writes.push((write, reply)),
                Request::Close => is_closing = true,
            }
        }

        if !writes.is_empty() {
            answer_writes(&mut tables, writes);
            last_purge = Instant::now();
        } else if last_purge.elapsed() >= PURGE_INTERVAL && !tables.has_failed() {
            purge(&mut tables);
            last_purge = Instant::now();
        }
    }

    // Callers of `close` wait until `requests` is dropped, so the file must be closed first.
    drop(tables);
}

/// Writes all changes in one transaction, and sends each caller the result. Includes the changes
/// whose callers have stopped waiting, because their messages were still handled.
fn answer_writes(tables: &mut Tables, writes: Vec<(Write, Reply<()>)>) {
    let (writes, replies): (Vec<_>, Vec<_>) = writes.into_iter().unzip();
    let result = tables.write(&writes);
    for reply in replies {
        let _ = reply.send(result.clone());
    }
}

fn purge(tables: &mut Tables) {
    if let Err(error) = tables.purge() {
        tracing::debug!(%error, "expired entries not removed");
    }
}
