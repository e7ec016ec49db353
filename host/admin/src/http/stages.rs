//! Limits the connections at each stage of a request. If a stage is full, the client with the most
//! connections there loses its oldest one.
//!
//! So a slow or greedy client evicts only itself, and fast requests are served.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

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
            // Tokio accepts up to 128 connections in a row. A new one needs time to send its
            // request.
            Self::Request => 256,
            // Each may use 4 MiB for a message.
            Self::Handling => 128,
            // Each may use 2 MiB for buffers. One tenant can have only a few.
            Self::Deployment => 64,
            // Each may use many MiB for a response.
            Self::Response => 32,
        }
    }
}

/// Who has opened a connection.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Client {
    /// Everybody whose token hasn't been accepted yet.
    Unknown,
    Operator,
    Tenant(String),
}

#[derive(Debug)]
struct Connection {
    stage: Stage,
    client: Client,
    evicted: Arc<Notify>,
}

/// The connections of one listener, in the order in which they reached their stages.
#[derive(Debug, Default)]
pub(crate) struct Stages(Mutex<Vec<Connection>>);

/// Returns the position of the connection that must close, if the stage has too many.
fn find_excess(all: &[Connection], stage: Stage) -> Option<usize> {
    let at_stage = || all.iter().filter(|it| it.stage == stage);
    if at_stage().count() <= stage.max_connections() {
        return None;
    }

    let mut counts = HashMap::<_, usize>::new();
    at_stage().for_each(|it| *counts.entry(&it.client).or_default() += 1);
    let most = counts.values().max();
    all.iter().position(|it| it.stage == stage && counts.get(&it.client) == most)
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

    /// Moves to another stage. If that is full, closes another connection.
    pub(crate) fn enter(&self, stage: Stage) {
        let mut all = self.stages.0.lock();
        let earlier = all.iter().position(|it| self.tracks(it)).map(|index| all.remove(index));
        let client = earlier.map_or(Client::Unknown, |it| it.client);
        all.push(Connection { stage, client, evicted: self.evicted.clone() });

        if let Some(excess) = find_excess(&all, stage) {
            all.remove(excess).evicted.notify_one();
        }
    }

    /// Protects the connection from other clients. Call this when its token has been accepted.
    pub(crate) fn set_client(&self, client: Client) {
        if let Some(own) = self.stages.0.lock().iter_mut().find(|it| self.tracks(it)) {
            own.client = client;
        }
    }

    fn tracks(&self, connection: &Connection) -> bool {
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
