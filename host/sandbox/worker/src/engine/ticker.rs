//! Interrupts running guests regularly, so that their deadlines can be checked and they can take
//! turns.
//!
//! Each tick advances the engines' epoch. A dedicated thread ticks while any guest computes, and
//! sleeps otherwise.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_protocol::common::{ThreadError, spawn_thread};
use wasmtime::{Engine, EngineWeak};

/// How often a running guest is interrupted. Each tick wakes the thread, and takes a processor away
/// from a guest.
const TICK: Duration = Duration::from_millis(5);

/// The number of ticks without a computing guest after which the thread sleeps. Waking it costs a
/// call some microseconds. But each tenant's process has such a thread, so it must not tick for
/// long without need.
const IDLE_TICKS: u32 = 2;

/// The ticking thread. Dropping this stops it.
pub(crate) struct Ticker {
    state: Arc<TickerState>,
    thread: Thread,
}

#[derive(Default)]
struct TickerState {
    engines: Mutex<Vec<EngineWeak>>,
    /// The number of calls that are computing now.
    calls: AtomicUsize,
    is_parked: AtomicBool,
    is_stopped: AtomicBool,
}

/// Counts a running call until dropped.
struct TickGuard<'a>(&'a TickerState);

impl Ticker {
    pub(crate) fn start() -> Result<Self, ThreadError> {
        let state = Arc::new(TickerState::default());
        let shared = state.clone();
        let handle = spawn_thread("pumphouse-tick", move || tick(&shared))?;
        Ok(Self { state, thread: handle.thread().clone() })
    }

    pub(crate) fn add_engine(&self, engine: &Engine) {
        self.state.engines.lock().push(engine.weak());
    }

    /// Runs a guest's future, and keeps the thread ticking during each poll.
    pub(crate) async fn run<F: Future>(&self, mut guest: Pin<&mut F>) -> F::Output {
        poll_fn(|cx| {
            let _ticking = self.keep_ticking();
            guest.as_mut().poll(cx)
        })
        .await
    }

    /// Keeps the thread ticking until the returned guard is dropped.
    fn keep_ticking(&self) -> TickGuard<'_> {
        self.state.calls.fetch_add(1, SeqCst);
        // The thread sets `is_parked` before it checks `calls` again. So either this call sees
        // `is_parked`, or the thread sees the call.
        if self.state.is_parked.load(SeqCst) {
            self.thread.unpark();
        }
        TickGuard(&self.state)
    }
}

impl Drop for TickGuard<'_> {
    fn drop(&mut self) {
        self.0.calls.fetch_sub(1, SeqCst);
    }
}

impl Drop for Ticker {
    fn drop(&mut self) {
        self.state.is_stopped.store(true, SeqCst);
        self.thread.unpark();
    }
}

fn tick(state: &TickerState) {
    let mut idle_ticks = 0;
    while !state.is_stopped.load(SeqCst) {
        thread::sleep(TICK);
        for engine in state.engines.lock().iter().filter_map(EngineWeak::upgrade) {
            engine.increment_epoch();
        }
        idle_ticks = if state.calls.load(SeqCst) == 0 { idle_ticks + 1 } else { 0 };
        if idle_ticks >= IDLE_TICKS {
            park_until_needed(state);
            idle_ticks = 0;
        }
    }
}

fn park_until_needed(state: &TickerState) {
    state.is_parked.store(true, SeqCst);
    if state.calls.load(SeqCst) == 0 && !state.is_stopped.load(SeqCst) {
        thread::park();
    }
    state.is_parked.store(false, SeqCst);
}
