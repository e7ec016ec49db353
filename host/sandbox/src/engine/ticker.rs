//! Interrupts guests regularly. Its thread ticks while calls run, and sleeps otherwise.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread::{self, Thread};
use std::time::Duration;

use wasmtime::{Engine, EngineWeak};

use crate::errors::SandboxError;
use crate::util::spawn_thread;

/// How long a guest runs before it yields its thread.
const TICK: Duration = Duration::from_millis(1);

/// Ticks without a call before the thread sleeps. Waking it costs a call some microseconds.
const IDLE_TICKS: u32 = 200;

/// The ticking thread. Dropping this stops it.
#[derive(Debug)]
pub(crate) struct Ticker {
    state: Arc<State>,
    thread: Thread,
}

#[derive(Debug, Default)]
struct State {
    calls: AtomicUsize,
    is_parked: AtomicBool,
    is_stopped: AtomicBool,
}

/// Counts a running call until dropped.
#[derive(Debug)]
pub(crate) struct TickGuard<'a>(&'a State);

impl Ticker {
    pub(crate) fn start(engine: &Engine) -> Result<Self, SandboxError> {
        let state = Arc::new(State::default());
        let shared = state.clone();
        let engine = engine.weak();
        let handle = spawn_thread("pumphouse-tick", move || tick(&shared, &engine))?;
        Ok(Self { state, thread: handle.thread().clone() })
    }

    /// Keeps the thread ticking until the returned guard is dropped.
    pub(crate) fn keep_ticking(&self) -> TickGuard<'_> {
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

fn tick(state: &State, engine: &EngineWeak) {
    let mut idle_ticks = 0;
    while !state.is_stopped.load(SeqCst) {
        thread::sleep(TICK);
        let Some(engine) = engine.upgrade() else { return };
        engine.increment_epoch();
        idle_ticks = if state.calls.load(SeqCst) == 0 { idle_ticks + 1 } else { 0 };
        if idle_ticks >= IDLE_TICKS {
            park_until_needed(state);
            idle_ticks = 0;
        }
    }
}

fn park_until_needed(state: &State) {
    state.is_parked.store(true, SeqCst);
    while state.calls.load(SeqCst) == 0 && !state.is_stopped.load(SeqCst) {
        thread::park();
    }
    state.is_parked.store(false, SeqCst);
}
