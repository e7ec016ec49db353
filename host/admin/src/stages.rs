//! Limits the connections at each stage of a request by closing the oldest one.
//!
//! Slow clients therefore only evict each other, and fast ones are served.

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

/// The connections of one listener, in the order in which they reached their stages.
#[derive(Debug, Default)]
pub(crate) struct Stages(Mutex<Vec<(Stage, Arc<Notify>)>>);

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

    /// Moves to another stage. If that is full, closes its oldest connection.
    pub(crate) fn enter(&self, stage: Stage) {
        let mut all = self.stages.0.lock();
        all.retain(|(_, other)| !Arc::ptr_eq(other, &self.evicted));
        all.push((stage, self.evicted.clone()));

        let at_stage = all.iter().filter(|(at, _)| *at == stage).count();
        if at_stage > stage.max_connections()
            && let Some(oldest) = all.iter().position(|(at, _)| *at == stage)
        {
            all.remove(oldest).1.notify_one();
        }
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
        self.stages.0.lock().retain(|(_, other)| !Arc::ptr_eq(other, &self.evicted));
    }
}
