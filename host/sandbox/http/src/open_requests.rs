//! The open requests of one instance. The guest's call runs them, so they count as its time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll};

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use wasmtime::component::ResourceTable;

use crate::memory;

/// Runs an instance's requests of `wasi:http`, and counts the memory that the host holds for them.
#[derive(Default)]
pub struct OpenRequests {
    /// `None` before the first request of a call.
    running: Mutex<Option<FuturesUnordered<BoxFuture<'static, ()>>>>,
    /// The bytes of the requests that were started, and of their responses.
    reserved_bytes: AtomicUsize,
    /// The bytes behind the guest's handles, when they were last counted.
    handle_bytes: AtomicUsize,
}

impl OpenRequests {
    /// Lets the requests make progress. Call it after each poll of the guest, because a new request
    /// has no waker yet.
    pub fn poll(&self, cx: &mut Context<'_>) {
        if let Some(running) = &mut *self.running.lock() {
            while running.poll_next_unpin(cx) == Poll::Ready(Some(())) {}
        }
    }

    /// Updates [`Self::memory`] with the headers, unsent requests and responses in a guest's table.
    pub fn count_handles(&self, table: &mut ResourceTable) {
        let bytes = table.iter_mut().map(|entry| memory::of_handle(entry)).sum();
        self.handle_bytes.store(bytes, Relaxed);
    }

    /// Estimates how many bytes the host holds for the instance.
    pub fn memory(&self) -> u64 {
        (self.reserved_bytes.load(Relaxed) + self.handle_bytes.load(Relaxed)) as u64
    }

    pub(crate) fn start(&self, request: BoxFuture<'static, ()>) {
        self.running.lock().get_or_insert_default().push(request);
    }

    pub(crate) fn end_all(&self) {
        *self.running.lock() = None;
    }
}

/// Counts towards an instance's memory until it is dropped.
pub(crate) struct MemoryGuard {
    requests: Arc<OpenRequests>,
    bytes: usize,
}

impl MemoryGuard {
    pub(crate) fn new(requests: &Arc<OpenRequests>, bytes: usize) -> Self {
        requests.reserved_bytes.fetch_add(bytes, Relaxed);
        Self { requests: requests.clone(), bytes }
    }
}

impl Drop for MemoryGuard {
    fn drop(&mut self) {
        self.requests.reserved_bytes.fetch_sub(self.bytes, Relaxed);
    }
}
