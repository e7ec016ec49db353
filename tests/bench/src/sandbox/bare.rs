//! The baseline of the sandbox: the minimum work for a fresh instance per message with this engine.
//!
//! It has no limits, deadline, log or metering. The engine settings are copied from the sandbox,
//! so the difference is exactly the cost of what the product adds.

use std::future::poll_fn;
use std::hint::black_box;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use pumphouse_contract::ports::Invocation;
use wasmtime::component::{Component, Linker, ResourceTable};
use wasmtime::{
    Config, Enabled, Engine, InstanceAllocationStrategy, OptLevel, PoolingAllocationConfig, Store,
    StoreLimits, StoreLimitsBuilder, UpdateDeadline,
};
use wasmtime_wasi::{WasiCtx, WasiCtxView, WasiView};

use self::bindings::HandlerPre;
use self::bindings::pumphouse::handler::types as wit;

mod bindings {
    #![allow(missing_docs, unreachable_pub, reason = "generated")]

    wasmtime::component::bindgen!({
        path: "../../wit",
        world: "handler",
        ownership: Borrowing { duplicate_if_necessary: true },
        imports: { default: trappable },
        exports: { default: async },
    });
}

const MIB: usize = 1024 * 1024;
const SLOTS: u32 = 512;
const RESIDENT: usize = 2 * MIB;
const STACK: usize = 512 * 1024;
const TICK: Duration = Duration::from_millis(1);
const DEADLINE: Duration = Duration::from_secs(30);

/// Selects which of the product's limits the loop has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EnabledLimits {
    /// Interrupts the guest at every tick.
    pub(crate) epochs: bool,
    /// Limits memory and tables.
    pub(crate) memory: bool,
    /// Limits the data that the host copies from the guest.
    pub(crate) result: bool,
    /// Sets a timer for the call.
    pub(crate) deadline: bool,
    /// Reads the clock twice per poll.
    pub(crate) meter: bool,
}

/// The baseline for the product: a loop that can share its thread with others.
const BASELINE: EnabledLimits =
    EnabledLimits { epochs: true, memory: false, result: false, deadline: false, meter: false };

/// An engine with a loaded component. The engine's epoch advances until this is dropped.
pub(crate) struct Bare {
    pre: HandlerPre<State>,
    enabled: EnabledLimits,
    _ticker: EpochTicker,
}

struct State {
    wasi: WasiCtx,
    table: ResourceTable,
    limits: StoreLimits,
}

impl WasiView for State {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        WasiCtxView { ctx: &mut self.wasi, table: &mut self.table }
    }
}

impl Bare {
    pub(crate) fn new(component: &Path) -> Result<Arc<Self>> {
        Self::with_limits(component, BASELINE)
    }

    /// Loads a component with other limits than the baseline.
    pub(crate) fn with_limits(component: &Path, enabled: EnabledLimits) -> Result<Arc<Self>> {
        Self::load(component, enabled).map_err(|error| anyhow!("{error:#}"))
    }

    fn load(component: &Path, enabled: EnabledLimits) -> wasmtime::Result<Arc<Self>> {
        let engine = engine(enabled.epochs)?;
        let mut linker = Linker::new(&engine);
        wasmtime_wasi::p2::add_to_linker_async(&mut linker)?;
        let component = Component::from_file(&engine, component)?;
        let pre = HandlerPre::new(linker.instantiate_pre(&component)?)?;
        Ok(Arc::new(Self { pre, enabled, _ticker: EpochTicker::start(engine) }))
    }

    pub(crate) async fn call(&self, invocation: Invocation) -> Result<()> {
        if self.enabled.meter {
            return metered(self.call_with_deadline(&invocation)).await;
        }
        self.call_with_deadline(&invocation).await
    }

    async fn call_with_deadline(&self, invocation: &Invocation) -> Result<()> {
        let call = async { self.instantiate().await?.call(invocation).await };
        if self.enabled.deadline {
            return tokio::time::timeout(DEADLINE, call).await?;
        }
        call.await
    }

    /// Creates an instance that can be called repeatedly.
    pub(crate) async fn instantiate(&self) -> Result<Instance> {
        let mut store = self.store();
        let instance = self.pre.instantiate_async(&mut store).await;
        let instance = instance.map_err(|error| anyhow!("{error:#}"))?;
        Ok(Instance { store, instance })
    }

    fn store(&self) -> Store<State> {
        let limits = StoreLimitsBuilder::new().memory_size(64 * MIB).table_elements(20_000);
        let state = State {
            wasi: WasiCtx::builder().build(),
            table: ResourceTable::new(),
            limits: limits.build(),
        };
        let mut store = Store::new(self.pre.engine(), state);
        if self.enabled.epochs {
            store.set_epoch_deadline(1);
            store.epoch_deadline_callback(|_| {
                Ok(UpdateDeadline::YieldCustom(1, Box::pin(tokio::task::yield_now())))
            });
        }
        if self.enabled.memory {
            store.limiter(|state| &mut state.limits);
        }
        if self.enabled.result {
            store.set_hostcall_fuel(MIB);
        }
        store
    }
}

pub(crate) struct Instance {
    store: Store<State>,
    instance: bindings::Handler,
}

impl Instance {
    pub(crate) async fn call(&mut self, invocation: &Invocation) -> Result<()> {
        let headers = headers(invocation);
        let message = message(invocation, &headers);
        let handler = self.instance.pumphouse_handler_incoming_handler();
        match handler.call_handle(&mut self.store, message).await {
            Ok(Ok(wit::Outcome::Ack)) => Ok(()),
            Ok(_) => Err(anyhow!("no acknowledgement")),
            Err(error) => Err(anyhow!("{error:#}")),
        }
    }
}

fn headers(invocation: &Invocation) -> Vec<(&str, &str)> {
    let headers = invocation.message.headers.iter();
    headers.map(|(name, value)| (name, value.as_str().unwrap_or_default())).collect()
}

fn message<'a>(invocation: &'a Invocation, headers: &'a [(&'a str, &'a str)]) -> wit::Message<'a> {
    let message = &*invocation.message;
    wit::Message {
        id: &message.id,
        source: &invocation.source,
        delivery_count: invocation.count.0,
        headers,
        content_type: message.content_type.as_deref(),
        ordering_key: message.ordering_key.as_deref(),
        published_at: message.published_at.map(|time| time.0),
        body: &message.body,
    }
}

/// Reads the clock before and after each poll, as metering does.
async fn metered<T>(call: impl Future<Output = T>) -> T {
    let (mut call, mut used) = (pin!(call), Duration::ZERO);
    let output = poll_fn(|cx| {
        let start = Instant::now();
        let polled = call.as_mut().poll(cx);
        used += start.elapsed();
        polled
    });
    let output = output.await;
    black_box(used);
    output
}

fn engine(epochs: bool) -> wasmtime::Result<Engine> {
    let mut config = Config::new();
    config
        .cranelift_opt_level(OptLevel::Speed)
        .epoch_interruption(epochs)
        .memory_init_cow(true)
        .wasm_memory64(false)
        .max_wasm_stack(STACK)
        .async_stack_size(STACK + MIB)
        .allocation_strategy(InstanceAllocationStrategy::Pooling(pool()));
    Engine::new(&config)
}

fn pool() -> PoolingAllocationConfig {
    let scan = PoolingAllocationConfig::is_pagemap_scan_available();
    let resident = if scan { RESIDENT } else { 0 };
    let mut pool = PoolingAllocationConfig::new();
    pool.pagemap_scan(if scan { Enabled::Yes } else { Enabled::No })
        .linear_memory_keep_resident(resident)
        .table_keep_resident(resident)
        .max_memory_size(64 * MIB)
        .table_elements(20_000)
        .max_memories_per_component(2)
        .max_tables_per_component(8)
        .max_core_instances_per_component(16)
        .total_component_instances(SLOTS)
        .total_stacks(SLOTS)
        .total_memories(SLOTS * 2)
        .total_tables(SLOTS * 8)
        .total_core_instances(SLOTS * 16);
    pool
}

/// A thread that advances the engine's epoch.
struct EpochTicker(Arc<AtomicBool>);

impl EpochTicker {
    fn start(engine: Engine) -> Self {
        let stopped = Arc::new(AtomicBool::new(false));
        let is_stopped = stopped.clone();
        thread::spawn(move || {
            while !is_stopped.load(Ordering::Relaxed) {
                thread::sleep(TICK);
                engine.increment_epoch();
            }
        });
        Self(stopped)
    }
}

impl Drop for EpochTicker {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
