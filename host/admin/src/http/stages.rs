//! Limits the connections at each stage of a request. If a stage is full, the client with the most
//! connections there loses its oldest one.
//!
//! So a slow or greedy client loses only its own connections, and the requests of others are still
//! served.
//!
//! Also limits the memory of large bodies. See [`StageTracker::reserve_body`].

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::http::StatusCode;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::http::response::{ApiError, ApiResult};

/// The memory for the bodies of all open requests and responses.
const MAX_BODY_MEMORY: usize = 64 << 20;
/// Bodies up to this size are never refused. The number of connections limits their memory.
pub(crate) const MAX_SMALL_BODY_BYTES: usize = 64 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The client sends the request line and headers.
    Request,
    /// The host prepares the response. The client may still send a body.
    Handling,
    /// Like `Handling`, but it takes minutes, so other requests must not evict it.
    Deployment,
    /// The client reads the response.
    Response,
}

impl Stage {
    const fn max_connections(self) -> usize {
        match self {
            // Tokio may accept 128 connections in a row before it runs any of them. A lower limit
            // could evict a connection before its request has been read.
            Self::Request => 256,
            // Each connection may use 4 MiB for a message.
            Self::Handling => 128,
            // Each connection may use 2 MiB for buffers. A tenant can have only a few deployments
            // in progress, so it can't fill this stage.
            Self::Deployment => 64,
            // Each connection may use many MiB for a response.
            Self::Response => 32,
        }
    }
}

/// The client that a connection counts towards.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Client {
    /// Everybody whose token hasn't been accepted yet.
    Unknown,
    Operator,
    Tenant(String),
}

#[derive(Debug)]
struct TrackedConnection {
    stage: Stage,
    client: Client,
    /// Its part of [`MAX_BODY_MEMORY`].
    body_bytes: usize,
    evicted: Arc<Notify>,
}

/// The connections of one listener, in the order in which they reached their stages.
#[derive(Debug, Default)]
pub(crate) struct Stages(Mutex<Vec<TrackedConnection>>);

/// Returns the position of the connection that must close, if the stage has too many.
fn find_excess(all: &[TrackedConnection], stage: Stage) -> Option<usize> {
    let at_stage = || all.iter().filter(|it| it.stage == stage);
    if at_stage().count() <= stage.max_connections() {
        return None;
    }

    let mut counts = HashMap::<_, usize>::new();
    at_stage().for_each(|it| *counts.entry(&it.client).or_default() += 1);
    let most = counts.values().max();
    all.iter().position(|it| it.stage == stage && counts.get(&it.client) == most)
}

/// Whether a client may have another body of this size in memory. A client must leave at least as
/// much memory free as it holds. For example, a client that is alone may hold 32 of the 64 MiB. If
/// others hold 32 MiB, it may hold 16.
fn has_room(all: &[TrackedConnection], client: &Client, bytes: usize) -> bool {
    let total: usize = all.iter().map(|it| it.body_bytes).sum();
    let own: usize = all.iter().filter(|it| it.client == *client).map(|it| it.body_bytes).sum();

    // A client that holds no memory yet may have one body of any size. Otherwise, the largest
    // messages could never be read. A tenant gets this exception only while less than half of the
    // memory is in use. The operator always gets it, so that tenants can't keep the operator from
    // reading a large `/metrics` response.
    let may_exceed = own == 0 && (total < MAX_BODY_MEMORY / 2 || *client == Client::Operator);
    may_exceed || own + bytes <= MAX_BODY_MEMORY.saturating_sub(total + bytes)
}

/// Tracks the stage of one connection until it is dropped.
#[derive(Debug)]
pub(crate) struct StageTracker {
    stages: Arc<Stages>,
    evicted: Arc<Notify>,
    is_deployment: AtomicBool,
}

impl StageTracker {
    pub(crate) fn new(stages: Arc<Stages>) -> Self {
        let tracker = Self { stages, evicted: Arc::default(), is_deployment: false.into() };
        tracker.enter(Stage::Request);
        tracker
    }

    /// Moves this connection to `stage`. If that stage is full, an older connection in it is
    /// closed.
    pub(crate) fn enter(&self, stage: Stage) {
        let mut all = self.stages.0.lock();
        let earlier = all.iter().position(|it| self.tracks(it)).map(|index| all.remove(index));
        let (client, body_bytes) =
            earlier.map_or((Client::Unknown, 0), |it| (it.client, it.body_bytes));
        all.push(TrackedConnection { stage, client, body_bytes, evicted: self.evicted.clone() });

        if let Some(excess) = find_excess(&all, stage) {
            all.remove(excess).evicted.notify_one();
        }
    }

    /// Counts the connection towards this client, so that a flood from other clients can't evict
    /// it. Call this when the request's token has been accepted.
    pub(crate) fn set_client(&self, client: Client) {
        if let Some(own) = self.stages.0.lock().iter_mut().find(|it| self.tracks(it)) {
            own.client = client;
        }
    }

    /// Reserves memory for a body until the connection closes. Replaces the earlier reservation.
    pub(crate) fn reserve_body(&self, bytes: usize) -> ApiResult<()> {
        let mut all = self.stages.0.lock();
        // An evicted connection is no longer in the list. It is about to close, and needs no
        // reservation.
        let Some(own) = all.iter_mut().find(|it| self.tracks(it)) else { return Ok(()) };
        own.body_bytes = 0;
        if bytes <= MAX_SMALL_BODY_BYTES {
            return Ok(());
        }

        let client = own.client.clone();
        if !has_room(&all, &client, bytes) {
            let error = "too many large requests and responses are open; send fewer at a time, and try again";
            return Err(ApiError(StatusCode::TOO_MANY_REQUESTS, error.into()));
        }
        if let Some(own) = all.iter_mut().find(|it| self.tracks(it)) {
            // Count a huge body as only half of the memory, so that other clients still get some.
            own.body_bytes = bytes.min(MAX_BODY_MEMORY / 2);
        }
        Ok(())
    }

    fn tracks(&self, connection: &TrackedConnection) -> bool {
        Arc::ptr_eq(&connection.evicted, &self.evicted)
    }

    /// Gives the connection time for an upload and a compilation. Check the caller's role first.
    pub(crate) fn begin_deployment(&self) {
        self.is_deployment.store(true, Ordering::Relaxed);
        self.enter(Stage::Deployment);
    }

    pub(crate) fn is_deployment(&self) -> bool {
        self.is_deployment.load(Ordering::Relaxed)
    }

    /// Completes when this connection must close to make room for a newer one.
    pub(crate) async fn evicted(&self) {
        self.evicted.notified().await;
    }
}

impl Drop for StageTracker {
    fn drop(&mut self) {
        self.stages.0.lock().retain(|it| !self.tracks(it));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_leaves_memory_for_the_bodies_of_others() {
        let stages = Arc::<Stages>::default();
        let open = |client, bytes| {
            let tracker = StageTracker::new(stages.clone());
            tracker.set_client(client);
            tracker.reserve_body(bytes).ok()?;
            tracker.enter(Stage::Response);
            Some(tracker)
        };
        let tenant = |name: &str| Client::Tenant(name.to_owned());

        // A tenant may hold 32 MiB, which is eight bodies of 4 MiB, or else one body of any size.
        for (mib, expected) in [(4, 8), (100, 1)] {
            let greedy = Vec::from_iter((0..20).map_while(|_| open(tenant("acme"), mib << 20)));
            assert_eq!(greedy.len(), expected);
            assert!(open(tenant("acme"), MAX_SMALL_BODY_BYTES).is_some());
            assert!(open(tenant("globex"), 16 << 20).is_some());
            assert!(open(tenant("globex"), 100 << 20).is_none());
            assert!(open(Client::Operator, 100 << 20).is_some());
        }
    }
}
