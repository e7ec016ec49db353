//! The unfinished HTTP requests of one instance of a handler. They have no separate tasks: the task
//! of the handler's call polls them, so their processor time counts as the handler's.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::task::{Context, Poll, Wake, Waker};

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use tokio::task::coop;
use wasmtime::component::ResourceTable;

use crate::memory;

/// How often one call of `Running::poll` may poll the requests. Tokio's cooperative budget usually
/// ends its loop earlier, but a request could keep waking itself without using that budget.
const MAX_ROUNDS: usize = 512;

/// Runs an instance's requests, and counts the memory that the host holds for them.
#[derive(Default)]
pub struct OpenRequests {
    /// `None` before the first request of a call.
    running: Mutex<Option<Running>>,
    /// The bytes of the requests that were started, and of their responses.
    reserved_bytes: AtomicUsize,
    /// The memory of the headers, requests and responses to which the guest has handles, as
    /// `count_handles` last found it.
    handle_bytes: AtomicUsize,
}

impl OpenRequests {
    /// Lets the requests make progress. Call it after each poll of the guest, because a new request
    /// has no waker yet.
    pub fn poll(&self, cx: &mut Context<'_>) {
        if let Some(running) = &mut *self.running.lock() {
            running.poll(cx);
        }
    }

    /// Updates [`Self::memory`] with the HTTP entries in a guest's resource table: headers,
    /// responses, and requests that aren't sent yet.
    pub fn count_handles(&self, table: &mut ResourceTable) {
        let bytes = table.iter_mut().map(|entry| memory::of_handle(entry)).sum();
        self.handle_bytes.store(bytes, Relaxed);
    }

    /// Estimates how many bytes the host holds for the instance.
    pub fn memory(&self) -> u64 {
        (self.reserved_bytes.load(Relaxed) + self.handle_bytes.load(Relaxed)) as u64
    }

    pub(crate) fn start(&self, request: BoxFuture<'static, ()>) {
        self.running.lock().get_or_insert_default().requests.push(request);
    }

    pub(crate) fn end_all(&self) {
        *self.running.lock() = None;
    }
}

#[derive(Default)]
struct Running {
    requests: FuturesUnordered<BoxFuture<'static, ()>>,
    flag: Arc<WakeFlag>,
}

impl Running {
    /// Polls until all requests wait. `FuturesUnordered` wakes itself after each round, and a
    /// connection wakes itself after each chunk. `WakeFlag` catches those wake-ups, because polling
    /// again here costs much less than waking the call's task.
    fn poll(&mut self, task: &mut Context<'_>) {
        // If the task has used up its Tokio budget, no request can continue. Tokio then wakes the
        // task again later.
        if self.requests.is_empty() || coop::poll_proceed(task).is_pending() {
            return;
        }

        drop(self.flag.task.take());
        let waker = Waker::from(self.flag.clone());
        let mut cx = Context::from_waker(&waker);
        for _ in 0..MAX_ROUNDS {
            self.flag.is_set.store(false, SeqCst);
            while self.requests.poll_next_unpin(&mut cx) == Poll::Ready(Some(())) {}
            if !self.flag.is_set.load(SeqCst) || !coop::has_budget_remaining() {
                break;
            }
        }

        self.flag.task.register(task.waker());
        if self.flag.is_set.load(SeqCst) {
            task.waker().wake_by_ref();
        }
    }
}

/// Records a wake-up, and passes it on to the call's task.
#[derive(Default)]
struct WakeFlag {
    is_set: AtomicBool,
    /// The waker of the call's task. Empty while the task polls the requests, because the task then
    /// checks `is_set` itself.
    task: AtomicWaker,
}

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.is_set.store(true, SeqCst);
        self.task.wake();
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

/// Returns the same bytes. They count towards the instance's memory while any part of them exists.
pub(crate) fn count_bytes(requests: &Arc<OpenRequests>, bytes: Bytes) -> Bytes {
    let _memory = MemoryGuard::new(requests, bytes.len());
    Bytes::from_owner(CountedBytes { bytes, _memory })
}

struct CountedBytes {
    bytes: Bytes,
    _memory: MemoryGuard,
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;

    fn poll_once(requests: &OpenRequests) -> Arc<WakeFlag> {
        let task = Arc::new(WakeFlag::default());
        requests.poll(&mut Context::from_waker(&Waker::from(task.clone())));
        task
    }

    #[test]
    fn a_request_wakes_its_task_only_if_it_can_continue() {
        let requests = OpenRequests::default();
        let (sender, receiver) = tokio::sync::oneshot::channel::<()>();
        requests.start(Box::pin(async { receiver.await.unwrap() }));

        let task = poll_once(&requests);
        assert!(!task.is_set.load(SeqCst));
        sender.send(()).unwrap();
        assert!(task.is_set.load(SeqCst));
    }

    #[test]
    fn a_request_that_never_waits_gives_up_the_thread() {
        let requests = OpenRequests::default();
        requests.start(Box::pin(poll_fn(|cx| {
            cx.waker().wake_by_ref();
            Poll::<()>::Pending
        })));
        assert!(poll_once(&requests).is_set.load(SeqCst));
    }

    #[test]
    fn bytes_count_until_their_last_part_is_dropped() {
        let requests = Arc::new(OpenRequests::default());
        let part = count_bytes(&requests, Bytes::from_static(b"answer")).slice(..1);
        assert_eq!(requests.memory(), 6);
        drop(part);
        assert_eq!(requests.memory(), 0);
    }
}
