//! An instance of a component, with its wasmtime store and the input of its calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::Batch;
use pumphouse_outbound::tcp::TcpDialer;
use pumphouse_protocol::Purpose;
use wasmtime::Store;

use super::Code;
use crate::guest::{Guest, LogSink, Services, limit_handles};
use crate::worlds::{Functions, LinkedComponent};

/// During an instance's first calls, up to this many, growing memory doesn't count as a leak.
const WARM_UP_CALLS: u32 = 10;

const DURING_START_CHECK: &str =
    "while the host checks a new version; move it from the setup into the handler";
const DURING_LAST_CALL: &str = "in the last call, which has no message; do that in the handler";

/// The input of one call.
pub(crate) struct GuestCall<'a> {
    pub(crate) purpose: Purpose,
    pub(crate) services: &'a Arc<Services>,
    pub(crate) batch: &'a Batch,
    pub(crate) log: Arc<dyn LogSink>,
    pub(crate) tcp_dialer: Arc<dyn TcpDialer>,
    /// How many bytes of memory the instance may use before it must ask the host for more.
    pub(crate) memory_allowance: u64,
}

pub(crate) struct Instance {
    store: Store<Guest>,
    /// The functions that the instance exports. `None` before the first call, which instantiates
    /// the component.
    functions: Option<Functions>,
    /// Number of calls with messages that it has had.
    calls: u32,
}

impl Instance {
    /// Prepares a reused instance for a call, or else a new one. Runs no guest code yet.
    pub(super) fn prepare(
        reused: Option<Self>,
        code: &Code,
        call: &GuestCall<'_>,
        deadline: Instant,
    ) -> Self {
        let (batch, log, dialer) = (call.batch, call.log.clone(), call.tcp_dialer.clone());
        if let Some(mut instance) = reused {
            instance.store.data_mut().reset(batch, log, dialer, deadline);
            limit_handles(&mut instance.store);
            instance.store.set_epoch_deadline(1);
            return instance;
        }

        let guest = Guest::new(call.services.clone(), code.profile, batch, log, dialer, deadline);
        Self { store: guest.into_store(code.component.engine()), functions: None, calls: 0 }
    }

    pub(super) fn end_call(&mut self) {
        self.store.data_mut().end_call();
    }

    /// Passes messages to the guest and returns its outcomes. The first call instantiates the
    /// component.
    ///
    /// Sets `instantiation_time` before the guest sees the messages, so it is known even if the
    /// future is dropped.
    pub(super) async fn call(
        &mut self,
        component: &LinkedComponent,
        batch: &Batch,
        instantiation_time: &mut Option<Duration>,
    ) -> wasmtime::Result<Vec<Outcome>> {
        let start = Instant::now();
        let functions = match self.functions {
            Some(functions) => functions,
            None => *self.functions.insert(component.instantiate(&mut self.store).await?),
        };
        *instantiation_time = Some(start.elapsed());
        self.calls = self.calls.saturating_add(1);
        let outcomes = component.call(functions, &mut self.store, batch).await?;
        if outcomes.contains(&Outcome::Ack) {
            self.store.data_mut().check_sql_before_ack().await;
        }
        Ok(outcomes)
    }

    /// Starts the component without a message. The instance can't be called afterwards.
    pub(super) async fn start(
        &mut self,
        component: &LinkedComponent,
        needs_batches: bool,
    ) -> wasmtime::Result<()> {
        self.store.data_mut().without_message = Some(DURING_START_CHECK);
        component.start(&mut self.store, needs_batches).await
    }

    pub(super) fn has_last_call(&self) -> bool {
        self.functions.is_some_and(|functions| functions.last_call.is_some())
    }

    /// Lets the guest finish its background work. The instance can't be called afterwards.
    pub(super) async fn run_last_call(&mut self, time_limit: Duration) -> wasmtime::Result<()> {
        let Some(functions) = self.functions else { return Ok(()) };
        self.store.data_mut().without_message = Some(DURING_LAST_CALL);
        functions.run_last_call(&mut self.store, time_limit).await
    }

    pub(super) fn guest(&self) -> &Guest {
        self.store.data()
    }

    /// Whether the instance should get no more messages, because it has reached a limit or seems to
    /// leak. Memory never shrinks, so an instance that has reached its limit may fail every later
    /// message, even if the guest caught the error.
    pub(super) fn should_be_replaced(&mut self) -> bool {
        let guest = self.store.data_mut();
        guest.limiter.denied().is_some()
            || guest.holds_many_handles()
            || (self.calls > WARM_UP_CALLS && guest.is_running_out())
    }
}
