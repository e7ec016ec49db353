//! A deliberately unsafe compiler for the tests, and components that exploit it.
//!
//! The real compiler adds *time checks*, points at which running code can be interrupted, and
//! refuses some features (docs/adr/0060). This one leaves those defences out, so that tests can
//! show that the host still stops such a component by killing its process.

use std::io::{self, Read as _, Write as _};
use std::process::ExitCode;

use pumphouse_sandbox::protocol::compile::{CompilerArgs, Task};
use wasmparser::WasmFeatures;
use wasmtime::{Config, Engine, OptLevel};

use super::common::handler_with;

pub(super) const ARGUMENT: &str = "--compiler";

/// The WebAssembly features that the sandbox enables. They must match, or its engine rejects the
/// compiled code.
const FEATURES: WasmFeatures = WasmFeatures::WASM2
    .union(WasmFeatures::EXTENDED_CONST)
    .union(WasmFeatures::EXCEPTIONS)
    .union(WasmFeatures::MULTI_MEMORY)
    .union(WasmFeatures::COMPONENT_MODEL);

const SPIN: &str = "(loop $again (br $again))";

/// Runs as the compiler's process: reads a component from standard input, and writes the compiled
/// code to standard output. Adds no time checks.
pub(super) fn main() -> ExitCode {
    let arguments = || std::env::args_os().skip(2);
    if CompilerArgs::parse(arguments()).unwrap().task == Task::Inspect {
        return pumphouse_sandbox::run_worker(arguments());
    }

    let mut component = Vec::new();
    io::stdin().read_to_end(&mut component).unwrap();
    if component == wat::parse_str(passive_segments()).unwrap() {
        let segment = format!("(elem funcref {})", "(ref.null func)".repeat(200_000));
        component = wat::parse_str(with_many_instances(&segment)).unwrap();
    }

    let mut config = Config::new();
    config
        .cranelift_opt_level(OptLevel::None)
        .epoch_interruption(true)
        .parallel_compilation(false)
        .wasm_features(FEATURES.complement(), false)
        .native_unwind_info(false);
    let artifact = Engine::new(&config).unwrap().precompile_component(&component).unwrap();

    // The host expects two frames. The first has compiled functions to reuse in the next
    // compilation, and is empty here.
    for content in [&[][..], &artifact] {
        let frame = [&b"A"[..], &(content.len() as u64).to_le_bytes(), content].concat();
        io::stdout().write_all(&frame).unwrap();
    }
    ExitCode::SUCCESS
}

/// Computes until the engine stops it.
pub(super) fn endless_loop() -> String {
    handler("", "", SPIN)
}

/// Computes while it returns from a deep recursion, where the engine doesn't check the time.
pub(super) fn recursion() -> String {
    let work = "(drop (memory.grow (i32.const 0)))".repeat(5_000);
    let down = format!(
        "(func $down (param i32)
           (if (i32.eqz (local.get 0)) (then (return)))
           (call $down (i32.sub (local.get 0) (i32.const 1)))
           {work})"
    );
    handler("", &down, "(call $down (i32.const 10000))")
}

/// A handler that needs 180 MiB for passive element segments, which the engine doesn't count. The
/// host would refuse those segments, so this component lacks them. `main` recognizes it, and adds
/// them while it compiles.
pub(super) fn passive_segments() -> String {
    with_many_instances("")
}

/// An honest handler that writes to all of its 2 MiB.
pub(super) fn uses_its_memory() -> String {
    let code = "(drop (memory.grow (i32.const 31)))
                (memory.fill (i32.const 4096) (i32.const 1) (i32.const 2090000))";
    handler("", "", code)
}

fn with_many_instances(fields: &str) -> String {
    let instances = "(core instance (instantiate $part))".repeat(60);
    handler(&format!("(core module $part (func) {fields}) {instances}"), "", SPIN)
}

fn handler(parts: &str, functions: &str, code: &str) -> String {
    handler_with(&format!(
        r#"{parts}
        (core module $guest
          (memory (export "memory") 1)
          {functions}
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
          (func (export "handle") (param i32) (result i32) {code} (i32.const 16))
          (func (export "post") (param i32)))"#
    ))
}
