//! Lets the host end work whose memory or connections other work needs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use tokio::sync::SetOnce;

/// Asks one call or compiler to end. Clones share the signal.
#[derive(Debug, Clone)]
pub(crate) struct AbortSignal {
    start_order: u64,
    /// Whether this call repeats one that was aborted. If memory is short, such calls are aborted
    /// last.
    pub(crate) is_repeat: bool,
    /// When this last call began, if its instance ends to free memory.
    evicted_at: Option<Instant>,
    /// When and why it was aborted.
    abort: Arc<SetOnce<(Instant, String)>>,
}

impl AbortSignal {
    /// Creates the signal for a call that starts now.
    pub(crate) fn for_call() -> Self {
        static STARTED: AtomicU64 = AtomicU64::new(1);
        Self { start_order: STARTED.fetch_add(1, Relaxed), ..Self::for_deployment() }
    }

    pub(crate) fn for_repeated_call() -> Self {
        Self { is_repeat: true, ..Self::for_call() }
    }

    /// Creates the signal for the last call of an instance that ends to free memory.
    pub(crate) fn for_eviction() -> Self {
        Self { evicted_at: Some(Instant::now()), ..Self::for_call() }
    }

    /// Creates the signal for a deployment's work, which counts as older than all calls. The
    /// youngest work is aborted first. So if a bad version's calls fill the memory, they are
    /// aborted, and not the rollback that replaces that version.
    pub(crate) fn for_deployment() -> Self {
        Self { start_order: 0, is_repeat: false, evicted_at: None, abort: Arc::default() }
    }

    /// Younger work has a higher number.
    pub(crate) fn start_order(&self) -> u64 {
        self.start_order
    }

    /// Aborts the work. `reason` becomes the text of the call's fault. If the work was aborted
    /// before, the first reason stays.
    pub(crate) fn abort(&self, reason: String) {
        drop(self.abort.set((Instant::now(), reason)));
    }

    pub(crate) fn is_aborted(&self) -> bool {
        self.abort.initialized()
    }

    pub(crate) fn reason(&self) -> Option<&str> {
        self.abort.get().map(|(_, reason)| reason.as_str())
    }

    /// Whether the work was aborted or evicted less than this long ago.
    pub(crate) fn began_to_end_within(&self, duration: Duration) -> bool {
        let began = self.abort.get().map(|(time, _)| *time).or(self.evicted_at);
        began.is_some_and(|time| time.elapsed() < duration)
    }

    /// Waits until the work is aborted, and returns the reason. Cancel-safe.
    pub(crate) async fn wait(&self) -> &str {
        &self.abort.wait().await.1
    }
}
