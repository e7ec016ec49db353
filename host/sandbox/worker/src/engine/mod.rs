//! Configures the wasmtime engines. One engine compiles components. Each of the others runs the
//! components of one `Profile`, and has a pool with a slot for each instance. The settings were
//! chosen by measuring, and docs/adr/0014 says which ones matter.

mod features;
mod ticker;
mod time_checks;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::num::NonZeroUsize;
use std::sync::Arc;

use pumphouse_protocol::{PoolSizes, Profile};
use wasmtime::{
    CacheStore, Config, Enabled, Engine, InstanceAllocationStrategy, OptLevel,
    PoolingAllocationConfig, WasmBacktraceDetails,
};

pub(crate) use features::is_async;
pub(crate) use ticker::Ticker;

pub(crate) const MAX_BACKTRACE_FRAMES: usize = 32;
pub(crate) const GUEST_STACK_BYTES: usize = 512 * 1024;
/// Stack that host functions need in addition to the guest's.
const HOST_STACK_BYTES: usize = 1024 * 1024;
/// The highest `limits.memory`. Each linear memory reserves this much address space in any case, so
/// one size fits every handler. Each instance's limiter enforces its own limit.
const MAX_MEMORY_BYTES: u64 = 4 << 30;
/// Each memory reserves 4 GiB of address space, so not many more than this number fit into a
/// process.
const MAX_MEMORIES: u32 = 20_000;
/// Maximum size of the engine's own state for one instance. Each function of a Go program takes 32
/// bytes, so the default of 1 MiB is too little for several of Google's client libraries.
const MAX_INSTANCE_STATE_BYTES: usize = 2 * 1024 * 1024;

/// Compiles a component, or says why that is impossible. `functions` has compiled functions to
/// reuse.
///
/// The engine stores a memory's initial data as an image that all instances map. But if the data is
/// mostly gaps, and the image would be larger than `max_sparse_image_bytes`, each instance copies
/// the data instead.
pub(crate) fn compile(
    component: &[u8],
    max_sparse_image_bytes: u64,
    functions: Option<Arc<dyn CacheStore>>,
) -> Result<Vec<u8>, String> {
    let engine =
        without_pool(max_sparse_image_bytes, functions).map_err(|error| format!("{error:#}"))?;
    let with_checks = time_checks::add_to_component(component).map_err(wasmtime::Error::new);
    let artifact = with_checks.and_then(|bytes| engine.precompile_component(&bytes));
    artifact.map_err(|error| features::explain_error(&engine, component, &error))
}

/// A hash of everything that affects the compiled code.
pub(crate) fn compatibility_hash() -> u64 {
    let mut hasher = DefaultHasher::new();
    // Ignore a failure here, because nothing would compile then, so the hash wouldn't be used.
    if let Ok(engine) = without_pool(0, None) {
        engine.precompile_compatibility_hash().hash(&mut hasher);
    }
    time_checks::TIME_CHECKS_VERSION.hash(&mut hasher);
    hasher.finish()
}

/// Creates an engine that only compiles. It has no pool, because a pool's address space would
/// exceed the limits of the compile worker.
fn without_pool(
    max_sparse_image_bytes: u64,
    functions: Option<Arc<dyn CacheStore>>,
) -> wasmtime::Result<Engine> {
    let mut config = compiler_config();
    config.memory_guaranteed_dense_image_size(max_sparse_image_bytes);
    if let Some(functions) = functions {
        config.enable_incremental_compilation(functions)?;
    }
    Engine::new(&config)
}

/// The settings that affect the compiled code.
fn compiler_config() -> Config {
    let mut config = Config::new();
    config
        .cranelift_opt_level(OptLevel::Speed)
        .epoch_interruption(true)
        .memory_init_cow(true)
        // Compile in parallel only if this thread belongs to the compiler's thread pool. Otherwise,
        // the engine would start a thread for each core.
        .parallel_compilation(rayon_core::current_thread_index().is_some())
        .wasm_features(features::ALLOWED.complement(), false)
        // Backtraces have no line numbers, because the engine would have to parse a guest's
        // debugging information for them.
        .wasm_backtrace_details(WasmBacktraceDetails::Disable)
        // On macOS, catch traps with signals. The alternative, the engine's thread for Mach ports,
        // aborts the process if a signal such as SIGCHLD interrupts it. All engines of a process
        // must agree on this setting.
        .macos_use_mach_ports(false)
        // Only a debugger of the native code needs unwind information. Guests' backtraces work
        // without it, and loading and unloading are faster.
        .native_unwind_info(false);
    config
}

/// Creates an engine with an instance pool.
pub(crate) fn with_pool(profile: Profile, sizes: PoolSizes) -> Result<Engine, String> {
    let instances = sizes.instances(profile);
    let mut config = compiler_config();
    config
        .max_wasm_stack(GUEST_STACK_BYTES)
        .async_stack_size(GUEST_STACK_BYTES + HOST_STACK_BYTES)
        .wasm_backtrace_max_frames(NonZeroUsize::new(MAX_BACKTRACE_FRAMES));

    pool_config(profile, instances)
        .map(InstanceAllocationStrategy::Pooling)
        .and_then(|pool| Engine::new(config.allocation_strategy(pool)))
        .map_err(|error| format!("{error:#}"))
}

fn pool_config(profile: Profile, size: usize) -> wasmtime::Result<PoolingAllocationConfig> {
    let size = u32::try_from(size)?;
    let limits = profile.limits();
    let can_scan = PoolingAllocationConfig::is_pagemap_scan_available();
    if !can_scan {
        tracing::info!(
            "kernel has no pagemap scan: each call costs about three times as much (Linux 6.7 has it)"
        );
    }

    // The pagemap scan tells the engine which pages an instance has changed, so that it resets only
    // those. Without it, keeping much memory resident is slower than keeping none.
    let resident = if can_scan { limits.resident_bytes } else { 0 };
    let memories = size.saturating_mul(limits.memories);

    // An instance that uses exceptions needs a heap for them, which takes the place of one more
    // memory in the pool.
    let heaps = size.min(MAX_MEMORIES.saturating_sub(memories));
    let mut pool = PoolingAllocationConfig::new();
    pool.pagemap_scan(if can_scan { Enabled::Yes } else { Enabled::No })
        .linear_memory_keep_resident(resident)
        .table_keep_resident(resident)
        .max_memory_size(MAX_MEMORY_BYTES.try_into()?)
        .table_elements(limits.table_elements.try_into()?)
        .max_memories_per_component(limits.memories)
        .max_tables_per_component(limits.tables)
        .max_core_instances_per_component(limits.core_instances)
        .max_core_instance_size(MAX_INSTANCE_STATE_BYTES)
        .max_component_instance_size(MAX_INSTANCE_STATE_BYTES)
        .total_component_instances(size)
        .total_stacks(size)
        .total_gc_heaps(size)
        .total_memories(memories.saturating_add(heaps))
        .total_tables(size.saturating_mul(limits.tables))
        .total_core_instances(size.saturating_mul(limits.core_instances));
    Ok(pool)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test fills the state with globals instead of functions. Each takes 16 bytes, and
    /// compiles much faster.
    #[test]
    fn the_state_of_an_instance_may_have_two_mebibytes() {
        let sizes = PoolSizes { lean_instances: 1, heavy_instances: 1 };
        let engine = with_pool(Profile::Heavy, sizes).unwrap();
        let fits = |globals: usize| {
            let globals = "(global (mut i32) (i32.const 0))".repeat(globals);
            let text =
                format!("(component (core module {globals}) (core instance (instantiate 0)))");
            wasmtime::component::Component::new(&engine, wat::parse_str(text).unwrap()).is_ok()
        };
        assert!(fits(70_000));
        assert!(!fits(140_000));
    }

    #[test]
    fn all_engines_can_share_artifacts() {
        let hash = |engine: Engine| {
            let mut hasher = DefaultHasher::new();
            engine.precompile_compatibility_hash().hash(&mut hasher);
            hasher.finish()
        };
        let sizes = PoolSizes { lean_instances: 512, heavy_instances: 512 };
        let pooled = |profile| with_pool(profile, sizes).unwrap();
        let compiler = hash(without_pool(0, None).unwrap());
        assert_eq!(hash(pooled(Profile::Lean)), compiler);
        assert_eq!(hash(pooled(Profile::Heavy)), compiler);
        assert_eq!(hash(pooled(Profile::Composed)), compiler);
    }
}
