//! Lets the host end work whose memory or connections other work needs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use tokio::sync::SetOnce;

/// Asks one call or compiler to end. Clones share the signal.
#[derive(Debug, Clone)]
pub(crate) struct AbortSignal {
    start_order: u64,
    /// Whether an earlier call for the same message was aborted.
    pub(crate) is_repeat: bool,
    /// When and why it was aborted.
    abort: Arc<SetOnce<(Instant, String)>>,
}

impl AbortSignal {
    /// For work on a message that starts now.
    pub(crate) fn for_call() -> Self {
        static STARTED: AtomicU64 = AtomicU64::new(1);
        Self { start_order: STARTED.fetch_add(1, Relaxed), is_repeat: false, abort: Arc::default() }
    }

    pub(crate) fn for_repeated_call() -> Self {
        Self { is_repeat: true, ..Self::for_call() }
    }

    /// Counts as older than all calls. A rollback must get past the calls of the version that it
    /// replaces.
    pub(crate) fn for_deployment() -> Self {
        Self { start_order: 0, is_repeat: false, abort: Arc::default() }
    }

    /// Younger work has a higher number.
    pub(crate) fn start_order(&self) -> u64 {
        self.start_order
    }

    /// `reason` becomes the text of the call's fault. Keeps the first reason.
    pub(crate) fn abort(&self, reason: String) {
        drop(self.abort.set((Instant::now(), reason)));
    }

    pub(crate) fn is_aborted(&self) -> bool {
        self.abort.initialized()
    }

    pub(crate) fn reason(&self) -> Option<&str> {
        self.abort.get().map(|(_, reason)| reason.as_str())
    }

    pub(crate) fn was_aborted_within(&self, duration: Duration) -> bool {
        self.abort.get().is_some_and(|(time, _)| time.elapsed() < duration)
    }

    /// Waits until the work is aborted, and returns the reason. Cancel-safe.
    pub(crate) async fn wait(&self) -> &str {
        &self.abort.wait().await.1
    }
}
