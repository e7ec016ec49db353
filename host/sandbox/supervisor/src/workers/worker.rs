//! The host's handle for one worker. It gives the worker its tasks, and ends it if it is idle or
//! ignores its limits.
//!
//! A task is a call, or the creation of an object: a component or a version. A *retired* worker
//! gets no new messages, and ends when its work is done.

use std::future::poll_fn;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_protocol::common::Stopwatch;
use pumphouse_protocol::{Command, Id, LoadError};
use rustix::process::Signal;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::connection::Frame;
use super::process::{Exit, Process};
use super::socket::{Sockets, WorkerSocket};
use super::state::{Creation, End, MemoryUsage, ObjectEntry, OpenCall, WorkerState};
use super::watchdog::TaskLimits;
use crate::os::ProcessId;
use crate::tenant::Tenant;

/// The host pauses workers to share the processors fairly. A worker with an overdue task is paused
/// for at most this long, and then runs until the next check, so that it can answer.
const MAX_OVERDUE_PAUSE: Duration = Duration::from_millis(80);

/// How often a worker's memory is read, while plenty is left.
const MEMORY_INTERVAL: Duration = Duration::from_millis(80);

const FILE_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The limits for creating an object. Loading a large component takes about a second.
const CREATION: TaskLimits =
    TaskLimits { time: Duration::from_secs(30), cpu: Duration::from_secs(30), memory: 0 };

pub(super) struct Worker {
    pub(super) tenant: Arc<Tenant>,
    pub(super) pid: Option<ProcessId>,
    /// The tenant's `limits.max_running` when the worker started. The worker can't start more
    /// threads, so a new value needs a new worker.
    pub(super) max_running: usize,
    pub(super) started_at: Instant,
    commands: UnboundedSender<Frame>,
    pub(super) state: Mutex<WorkerState>,
    pub(super) stop: CancellationToken,
    /// Cancelled when the process is gone.
    pub(super) exited: CancellationToken,
}

impl Worker {
    pub(super) fn new(
        tenant: Arc<Tenant>,
        pid: Option<ProcessId>,
        max_running: usize,
    ) -> (Arc<Self>, UnboundedReceiver<Frame>) {
        let (commands, frames) = unbounded_channel();
        let state = Mutex::new(WorkerState::new());
        let (stop, exited) = Default::default();
        let started_at = Instant::now();
        (
            Arc::new(Self { tenant, pid, max_running, started_at, commands, state, stop, exited }),
            frames,
        )
    }

    /// Ends the process after the exchange on its socket has ended with `result`, and records why.
    /// Returns how it exited, and its processor time since the last check.
    pub(super) async fn finish(
        &self,
        process: Process,
        result: io::Result<()>,
    ) -> (Exit, Duration) {
        let is_invalid = result.is_err_and(|error| error.kind() == io::ErrorKind::InvalidData);
        let failure = if is_invalid { WorkerFailure::Protocol } else { WorkerFailure::Killed };
        self.state.lock().record_end(Some(failure));
        let used = self.state.lock().take_cpu(self.pid);

        let exit = process.end().await;
        // A closed socket doesn't say why the process has ended, so `Killed` was a guess. Unless
        // the exit status shows `SIGKILL`, the worker has crashed.
        if let Some(End { failure: Some(failure @ WorkerFailure::Killed), .. }) =
            &mut self.state.lock().end
            && exit.status.is_none_or(|status| status.signal() != Some(Signal::KILL.as_raw()))
        {
            *failure = WorkerFailure::Crashed;
        }
        (exit, used)
    }

    /// Kills the process, unless it has ended already.
    pub(super) fn end(&self, failure: Option<WorkerFailure>) {
        self.end_locked(&mut self.state.lock(), failure);
    }

    /// Ends the worker if it is idle. Returns whether it did.
    pub(super) fn end_if_idle(&self) -> bool {
        let mut state = self.state.lock();
        let is_idle = state.end.is_none() && !state.is_busy();
        if is_idle {
            self.end_locked(&mut state, None);
        }
        is_idle
    }

    /// Whether ending it now would interrupt no task, and cost no instance its last call.
    pub(super) fn is_dispensable(&self) -> bool {
        let state = self.state.lock();
        !state.is_busy() && !state.objects.values().any(|object| object.awaits_last_call)
    }

    /// How many of its tasks can compute now.
    pub(super) fn max_computing(&self) -> usize {
        self.state.lock().watchdog.tasks().min(self.max_running)
    }

    /// Ends the worker, or only retires it if one of its sockets is still sending. A server may
    /// answer before it has read a request, so an upload can outlast its call.
    pub(super) fn end_after_uploads(&self) {
        let mut state = self.state.lock();
        if state.sockets.is_sending() {
            state.is_retired = true;
        } else {
            self.end_locked(&mut state, None);
        }
    }

    fn end_locked(&self, state: &mut WorkerState, failure: Option<WorkerFailure>) {
        if state.end.is_none() {
            // `finish` kills the process too. But the Tokio task that calls `finish` also reads the
            // worker's events. A worker could delay it with a flood of events, and take more memory
            // in the meantime.
            self.signal(Signal::KILL);
            state.record_end(failure);
        }
        self.stop.cancel();
    }

    fn signal(&self, signal: Signal) {
        if let Some(pid) = self.pid {
            pid.signal(signal);
        }
    }

    pub(super) fn how_it_ended(&self) -> Option<End> {
        self.state.lock().end
    }

    pub(super) fn is_busy(&self) -> bool {
        self.state.lock().is_busy()
    }

    pub(super) fn close_socket(&self, socket: &Arc<WorkerSocket>) {
        let mut state = self.state.lock();
        if state.end.is_none() {
            state.sockets.close(socket);
        }
    }

    pub(super) fn close_idle_connections(&self) {
        if !self.state.lock().sockets.is_empty() {
            self.send(Frame::new(&Command::CloseIdleConnections));
        }
    }

    /// The worker's memory at its last measurement. Zero if it has ended.
    pub(super) fn memory(&self) -> MemoryUsage {
        let state = self.state.lock();
        if state.end.is_none() { state.memory } else { MemoryUsage::default() }
    }

    /// Does work that the worker has asked for, and counts the processor time as its tenant's.
    pub(super) async fn charge<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|cx| {
            let stopwatch = Stopwatch::start();
            let result = work.as_mut().poll(cx);
            self.state.lock().host_cpu += stopwatch.elapsed();
            result
        })
        .await
    }

    /// Call this when the worker has ended. Fails its unfinished calls and creations, and closes
    /// its sockets.
    pub(super) fn abandon_tasks(&self) {
        let mut state = self.state.lock();
        state.calls.clear();
        state.sockets = Sockets::default();
        state.objects.values().for_each(|object| object.set_computing(0));
        let error = LoadError::Host(state.end.unwrap_or_default().to_string());
        for creation in state.objects.drain().filter_map(|(_, object)| object.creation) {
            drop(creation.set(Err(error.clone())));
        }
        self.set_in_host_call(&mut state, 0);
        self.exited.cancel();
    }

    /// Whether it is retired, and no caller waits for it.
    pub(super) fn is_unused(&self) -> bool {
        let state = self.state.lock();
        state.is_retired && state.calls.is_empty()
    }

    pub(super) fn is_retired(&self) -> bool {
        self.state.lock().is_retired
    }

    pub(super) fn retire(&self) {
        let mut state = self.state.lock();
        state.is_retired = true;
        // Restart the idle timeout, so that the idle instances can still finish their background
        // work.
        if state.objects.values().any(ObjectEntry::is_instance) {
            state.last_used = Instant::now();
        }
    }

    pub(super) fn takes_work(&self) -> bool {
        let state = self.state.lock();
        state.end.is_none() && !state.is_retired
    }

    /// Restarts the worker's idle timeout, even if it is retired. Returns false if it has ended.
    pub(super) fn keep_running(&self) -> bool {
        let mut state = self.state.lock();
        state.last_used = Instant::now();
        state.end.is_none()
    }

    /// Returns whether the worker takes new work. If so, restarts its idle timeout, so that it
    /// doesn't end before that work arrives.
    pub(super) fn try_use(&self) -> bool {
        let mut state = self.state.lock();
        let is_usable = state.end.is_none() && !state.is_retired;
        if is_usable {
            state.last_used = Instant::now();
        }
        is_usable
    }

    /// Queues a command. Does nothing if the worker has ended.
    pub(super) fn send(&self, frame: Frame) {
        drop(self.commands.send(frame));
    }

    /// Waits until the worker has created a component or a version. `describe` returns the command
    /// for that, and is called only if the worker doesn't have the object and isn't creating it
    /// yet.
    pub(super) async fn create(
        &self,
        id: Id,
        describe: impl Fn() -> (Frame, ObjectEntry),
    ) -> Result<(), LoadError> {
        loop {
            let creation = self.start_creation(id, &describe)?;
            match creation.wait().await {
                // The worker had too many open files. If it runs on threads of the host, it shares
                // the host's limit, so the shortage may pass. Wait and try again.
                Err(LoadError::NoFile(_)) if self.pid.is_none() => {}
                result => return result.clone(),
            }

            self.state.lock().forget_creation(id, &creation);
            sleep(FILE_RETRY_DELAY).await;
            Box::pin(self.tenant.budget.wait_for_open_files()).await;
        }
    }

    fn start_creation(
        &self,
        id: Id,
        describe: impl Fn() -> (Frame, ObjectEntry),
    ) -> Result<Creation, LoadError> {
        let mut state = self.state.lock();
        if let Some(end) = state.end {
            return Err(LoadError::Host(end.to_string()));
        }
        if let Some(creation) = state.objects.get(&id).and_then(|object| object.creation.clone()) {
            return Ok(creation);
        }

        let (frame, object) = describe();
        let creation = Creation::default();
        state.add_object(id, ObjectEntry { creation: Some(creation.clone()), ..object });
        state.watchdog.start_task(id, CREATION);
        self.send(frame);
        Ok(creation)
    }

    /// Drops an object, if this worker has it.
    pub(super) fn release(&self, id: Id) {
        let mut state = self.state.lock();
        let Some(object) = state.objects.remove(&id) else { return };
        state.watchdog.release_memory(object.memory);
        if object.is_component() {
            state.watchdog.allow_leftovers();
        }
        self.send(Frame::new(&Command::Release(id)));
    }

    /// Sends a call to the worker. Returns false if the worker has ended.
    pub(super) fn start_call(
        &self,
        id: Id,
        call: OpenCall,
        limits: TaskLimits,
        frame: Frame,
    ) -> bool {
        let mut state = self.state.lock();
        if state.end.is_none() {
            state.calls.insert(id, call);
            state.watchdog.start_task(id, limits);
            self.send(frame);
        }
        state.end.is_none()
    }

    /// Like [`Self::cancel_call`], but the caller still gets the answer. The answer shows that the
    /// call's memory is free.
    pub(super) fn abort_call(&self, id: Id) {
        self.state.lock().watchdog.abort_task(id);
        self.send(Frame::new(&Command::Cancel(id)));
    }

    /// Tells the worker to stop a call whose caller no longer waits. Does nothing if the call has
    /// finished.
    pub(super) fn cancel_call(&self, id: Id) {
        let mut state = self.state.lock();
        if state.calls.remove(&id).is_some() {
            state.watchdog.cancel_task(id);
            self.send(Frame::new(&Command::Cancel(id)));
        }
    }

    /// Records how many of the worker's calls wait for something other than a processor, such as an
    /// HTTP response. Those don't count towards the tenant's limit on unfinished calls.
    pub(super) fn set_in_host_call(&self, state: &mut WorkerState, calls: usize) {
        let before = std::mem::replace(&mut state.in_host_call, calls);
        (before..calls).for_each(|_| self.tenant.concurrency.enter_host_call());
        (calls..before).for_each(|_| self.tenant.concurrency.leave_host_call());
    }

    /// Pauses or resumes the process. A worker with an overdue task is resumed briefly after each
    /// `MAX_OVERDUE_PAUSE`. That lets it answer. The runs are brief, so that a worker can't escape
    /// its pause by answering late on purpose.
    pub(super) fn set_paused(&self, is_paused: bool) {
        let mut state = self.state.lock();
        let has_waited =
            state.paused_since.is_some_and(|since| since.elapsed() >= MAX_OVERDUE_PAUSE);
        let is_paused = is_paused && !(has_waited && state.watchdog.must_answer_soon());
        if state.end.is_none() && state.paused_since.is_some() != is_paused {
            state.paused_since = is_paused.then(Instant::now);
            self.signal(if is_paused { Signal::STOP } else { Signal::CONT });
        }
    }

    /// Ends the worker if it is idle or ignores its limits. Returns the processor time that it has
    /// cost since the last check.
    pub(super) fn check(
        &self,
        elapsed: Duration,
        idle_timeout: Duration,
        time_to_fill: Duration,
    ) -> Duration {
        let mut state = self.state.lock();
        if state.end.is_some() {
            return Duration::ZERO;
        }

        // Stop the watchdog's clock while an overdue worker is paused. Otherwise the host would
        // kill it for a delay that the host has caused.
        let is_excused = state.paused_since.is_some() && state.watchdog.must_answer_soon();
        let elapsed = if is_excused { Duration::ZERO } else { elapsed };

        let used = state.take_cpu(self.pid);
        state.measure_sockets();
        let memory = state.read_memory(self.pid, MEMORY_INTERVAL.min(time_to_fill / 2));
        match memory.and_then(|memory| state.watchdog.check(elapsed, used, memory)) {
            Err(failure) => self.end_locked(&mut state, Some(failure)),
            Ok(()) if state.is_idle(idle_timeout) => self.end_locked(&mut state, None),
            Ok(()) => {}
        }
        used + std::mem::take(&mut state.host_cpu)
    }
}
