//! The data that the worker process keeps in the wasmtime store of each instance. The functions
//! that the guest imports work on this data.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::CallUsage;
use pumphouse_contract::ports::{Batch, Effects, Invocation};
use pumphouse_outbound::tcp::{TcpConnections, TcpDialer};
use pumphouse_outbound::{HttpState, OpenRequests};
use pumphouse_protocol::{MAX_RESULT_BYTES, Profile};
use pumphouse_session::Session;
use wasmtime::component::ResourceTable;
use wasmtime::{Engine, Store, UpdateDeadline};
use wasmtime_wasi::WasiCtx;

use super::event_format::{EventBehindMiddleware, EventFormat};
use super::limiter::Limiter;
use super::log::{GuestLog, LogSink};
use super::missing_value::MissingValue;
use super::requests::UNCOUNTED_REQUEST_BYTES;
use super::services::Services;
use crate::files::FileSystem;
use crate::schedule::{is_slice_over, record_yield};

/// Maximum number of open handles, such as streams and pollables. Each uses memory that doesn't
/// count as the guest's.
const MAX_HANDLES: usize = 1_024;
/// Maximum number of handles in the engine, including those that a component creates for its own
/// types.
const MAX_ENGINE_HANDLES: usize = 10_000;
/// Each further message of a batch raises both limits by this, so that it can send requests too.
const HANDLES_PER_MESSAGE: usize = 16;
/// The most data that a guest that may publish or run SQL can pass to an imported function: 10 MiB,
/// and room for the list of parameters. Other guests get `MAX_RESULT_BYTES`.
///
/// The engine applies this one limit to all functions. Answers and log lines have the lower limit
/// for every guest, so they also go through `check_result_size`.
const MAX_EFFECT_BYTES: usize = 12 * 1024 * 1024;

/// The longest name of a missing setting or secret that we keep. It needs a limit, because our copy
/// doesn't count as the guest's memory.
const MAX_MISSING_NAME_BYTES: usize = 256;

/// An answer or a log line has more than [`MAX_RESULT_BYTES`].
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the result is too large")]
pub(crate) struct ResultTooLarge;

pub(crate) fn check_result_size(bytes: usize) -> Result<(), ResultTooLarge> {
    if bytes > MAX_RESULT_BYTES { Err(ResultTooLarge) } else { Ok(()) }
}

/// The deadline passed while the guest was computing.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the deadline passed")]
pub(crate) struct DeadlinePassed;

pub(crate) struct Guest {
    /// Created at the first use, because many handlers never need it.
    pub(crate) wasi: Option<Box<WasiCtx>>,
    /// Created at the first request of each call.
    pub(crate) http: Option<Box<HttpState>>,
    pub(crate) requests: Arc<OpenRequests>,
    pub(crate) tcp: Arc<TcpConnections>,
    pub(crate) tcp_dialer: Arc<dyn TcpDialer>,
    /// The connections of its database drivers. Created at the first use.
    pub(crate) sql: Option<Box<Session>>,
    /// Created at the first use. The temporary files stay for the next message.
    pub(crate) files: Option<Box<FileSystem>>,
    pub(crate) table: ResourceTable,
    /// The total size of the `wasi:messaging` messages that the guest holds.
    pub(crate) message_bytes: usize,
    pub(crate) created: Instant,
    pub(crate) deadline: Instant,
    pub(crate) limiter: Limiter,
    pub(crate) log: Arc<GuestLog>,
    host_calls: u64,
    /// The size of the settings, secrets and rows that the guest read in this call.
    pub(crate) bytes_read: usize,
    /// The size of the messages and statements that the guest sent in this call.
    pub(crate) bytes_written: usize,
    /// The messages of the current call. Between calls, this keeps the previous call's first
    /// message, without its effects: its outbox, transaction and span.
    pub(crate) batch: Batch,
    /// Whether the guest has tried to publish in a batch without saying which incoming message
    /// caused that.
    pub(crate) has_published_without_cause: bool,
    /// Set if the call has no message, so that it can't publish or run SQL. The text says why, and
    /// completes the error for such an attempt.
    pub(crate) without_message: Option<&'static str>,
    /// When the guest's next background work, such as a timer, is due. The guest may have reported
    /// this in an earlier call.
    pub(crate) next_due: Option<Instant>,
    /// Whether it has asked for no more messages.
    pub(crate) has_retired: bool,
    /// The longest hold that the guest asked for in this call. During a hold, its subscription
    /// starts no calls.
    pub(crate) hold: Option<Duration>,
    /// The last setting or secret that the guest didn't find in this call.
    pub(crate) missing_value: Option<MissingValue>,
    /// Whether the guest has asked for the event of AWS Lambda or of Cloud Run in this call.
    pub(crate) event_format: Option<EventFormat>,
}

impl Guest {
    pub(crate) fn new(
        services: Arc<Services>,
        profile: Profile,
        batch: &Batch,
        log: Arc<dyn LogSink>,
        tcp_dialer: Arc<dyn TcpDialer>,
        deadline: Instant,
    ) -> Self {
        let log = Arc::new(GuestLog::new(services.clone(), log));
        Self {
            wasi: None,
            http: None,
            requests: Arc::default(),
            tcp: Arc::new(TcpConnections::new(services.tcp.clone(), log.clone())),
            tcp_dialer,
            sql: None,
            files: None,
            table: ResourceTable::new(),
            message_bytes: 0,
            created: Instant::now(),
            deadline,
            limiter: Limiter::new(services.spec.limits.memory, profile.limits().table_elements),
            log,
            host_calls: 0,
            bytes_read: 0,
            bytes_written: 0,
            batch: batch.clone(),
            has_published_without_cause: false,
            without_message: None,
            next_due: None,
            has_retired: false,
            hold: None,
            missing_value: None,
            event_format: None,
        }
    }

    /// Prepares a reused instance for its next message. The guest keeps its memory and handles.
    pub(crate) fn reset(
        &mut self,
        batch: &Batch,
        log: Arc<dyn LogSink>,
        tcp_dialer: Arc<dyn TcpDialer>,
        deadline: Instant,
    ) {
        self.deadline = deadline;
        self.host_calls = 0;
        self.bytes_read = 0;
        self.bytes_written = 0;
        self.batch = batch.clone();
        self.has_published_without_cause = false;
        self.hold = None;
        self.missing_value = None;
        self.event_format = None;
        self.tcp_dialer = tcp_dialer;
        self.tcp.begin_call();
        self.limiter.reset();
        self.log.reset(log);
    }

    /// Drops the call's effects, and ends its HTTP requests, even if the guest keeps their handles.
    pub(crate) fn end_call(&mut self) {
        self.batch =
            Invocation { effects: Effects::default(), ..self.batch.first().clone() }.into();
        if let Some(session) = &mut self.sql {
            session.end_call();
        }
        if self.http.take().is_some() {
            self.requests.count_handles(&mut self.table);
        }
    }

    /// Counts a call of an imported function. Returns `self`, so that the generated bindings can
    /// use this as their accessor for the store's data.
    pub(crate) fn count_host_call(&mut self) -> &mut Self {
        self.host_calls += 1;
        self
    }

    /// Records that the guest asks for its messages as an event. Every function that gives a guest
    /// its messages must call this first, so that none of them bypasses middleware.
    pub(crate) fn request_event(
        &mut self,
        format: EventFormat,
    ) -> Result<(), EventBehindMiddleware> {
        if self.services().has_middleware {
            return Err(EventBehindMiddleware);
        }
        self.event_format = Some(format);
        Ok(())
    }

    pub(crate) fn record_missing(&mut self, value: MissingValue) {
        if (1..=MAX_MISSING_NAME_BYTES).contains(&value.name().len()) {
            self.missing_value = Some(value);
        }
    }

    /// The transaction and the span, which all messages of the call share.
    pub(crate) fn effects(&self) -> &Effects {
        &self.batch.first().effects
    }

    pub(crate) fn services(&self) -> &Services {
        &self.log.services
    }

    /// The memory that the current call used, and the data that it exchanged in host calls.
    pub(crate) fn usage(&self) -> CallUsage {
        let sent = self.http.as_ref().map_or(0, |http| http.bytes_sent()) + self.tcp.bytes_sent();
        let received =
            self.http.as_ref().map_or(0, |http| http.bytes_received()) + self.tcp.bytes_received();

        CallUsage {
            memory_peak: self.limiter.memory.peak(),
            host_calls: self.host_calls,
            bytes_in: self.bytes_read as u64 + received,
            bytes_out: self.log.written_bytes() + self.bytes_written as u64 + sent,
            requests: self.http.as_ref().map_or(0, |http| http.requests()),
            sent_bytes: sent,
            has_written: self.http.as_ref().is_some_and(|http| http.has_written())
                || self.tcp.bytes_sent() > 0,
            ..CallUsage::default()
        }
    }

    /// How much data the guest may pass to the host in one host call.
    pub(crate) fn max_passed_bytes(&self) -> usize {
        let Effects { outbox, transaction, .. } = self.effects();
        let has_effects = outbox.is_some() || transaction.is_some();
        if has_effects { MAX_EFFECT_BYTES } else { MAX_RESULT_BYTES }
    }

    /// Whether the guest seems to leak memory or files, and will soon reach a limit.
    pub(crate) fn is_running_out(&self) -> bool {
        let has_many_files = self.files.as_ref().is_some_and(|files| files.is_nearly_full());
        has_many_files || self.limiter.memory.is_running_out()
    }

    /// Whether the guest holds more than half of the handles that it may have, or its HTTP requests
    /// hold much memory. Between calls, that is a leak.
    pub(crate) fn holds_many_handles(&mut self) -> bool {
        self.table.iter_mut().count() > MAX_HANDLES / 2
            || self.requests.memory() > UNCOUNTED_REQUEST_BYTES
    }

    /// Whether the guest must yield so that its memory can be checked. It must if it exceeds what
    /// the host has reserved for it, or if its requests use much memory. That check runs only when
    /// the guest yields.
    fn needs_memory_check(&self) -> bool {
        self.limiter.memory.exceeds_allowance() || self.requests.memory() > UNCOUNTED_REQUEST_BYTES
    }

    /// Creates the store, with the guest's limits. Each periodic tick of the engine interrupts the
    /// guest, which then continues, yields to other calls, or fails because its deadline has
    /// passed.
    pub(crate) fn into_store(mut self, engine: &Engine) -> Store<Self> {
        self.limiter.engine = Some(engine.clone());
        let mut store = Store::new(engine, self);
        store.limiter(|guest| &mut guest.limiter);
        store.set_hostcall_fuel(MAX_RESULT_BYTES);
        limit_handles(&mut store);

        store.set_epoch_deadline(1);
        store.epoch_deadline_callback(|store| {
            let (guest, now) = (store.data(), Instant::now());
            if now >= guest.deadline {
                return Err(DeadlinePassed.into());
            }
            if !is_slice_over(now) && !guest.needs_memory_check() {
                return Ok(UpdateDeadline::Continue(1));
            }
            record_yield();
            // Use Tokio's yield: wasmtime's wakes the task immediately, before timers and I/O are
            // checked.
            Ok(UpdateDeadline::YieldCustom(1, Box::pin(tokio::task::yield_now())))
        });
        store
    }
}

/// Sets the limits on handles for the store's current batch.
pub(crate) fn limit_handles(store: &mut Store<Guest>) {
    let for_batch = (store.data().batch.size() - 1) * HANDLES_PER_MESSAGE;
    store.data_mut().table.set_max_capacity(MAX_HANDLES + for_batch);
    store.set_max_component_handles(MAX_ENGINE_HANDLES + for_batch);
}
