//! The compile worker: the process that compiles one component.
//!
//! It limits itself before it reads anything, because the component is untrusted and a compiler is
//! a large program.

use std::ffi::OsString;
use std::io::{self, Read};
use std::sync::Arc;

use rustix::process::{Resource, setsid};

use super::functions::FunctionCache;
use super::protocol::{WorkerArgs, write_frame};
use crate::confine::Confinement;
use crate::engine;
use crate::os::{self, set_limit};

/// Gives a low-priority worker a quarter of a processor that it shares with a busy thread.
const NICENESS: i32 = 5;

/// Standard input, output and error, and the few that confining the process needs.
const MAX_OPEN_FILES: u64 = 16;

/// Smaller components compile so quickly that their functions aren't worth storing.
const MIN_INCREMENTAL_BYTES: usize = 1024 * 1024;

/// Compiles one component. The process must have only one thread and do nothing else.
pub(crate) fn compile_worker(arguments: impl IntoIterator<Item = OsString>) -> io::Result<()> {
    let args = WorkerArgs::parse(arguments)
        .ok_or_else(|| io::Error::other("invalid arguments; only the host starts this command"))?;
    restrict_process(args)?;

    // The host learns from its tenants' workers which parts this system refuses.
    let _missing = Confinement::begin().finish();
    compile(args)
}

fn restrict_process(args: WorkerArgs) -> io::Result<()> {
    // If the system can't do this, the limit on processor time ends an orphaned worker.
    os::die_with_parent(args.host_pid)?;

    // A new session receives no signals from a terminal. This fails only if the process already
    // leads a group.
    let _ = setsid();
    if args.is_low_priority {
        os::lower_process_priority(NICENESS)?;
    }

    if os::CAN_LIMIT_ADDRESS_SPACE {
        set_limit(Resource::As, args.max_memory, args.max_memory)?;
    }
    // The soft limit sends a distinct signal, so the host knows which limit was exceeded.
    set_limit(Resource::Cpu, args.max_cpu_seconds, args.max_cpu_seconds.saturating_add(1))?;
    set_limit(Resource::Nofile, MAX_OPEN_FILES, MAX_OPEN_FILES)
}

fn compile(args: WorkerArgs) -> io::Result<()> {
    let mut component = vec![0; args.component_bytes.try_into().map_err(io::Error::other)?];
    io::stdin().read_exact(&mut component)?;
    let mut previous = Vec::new();
    io::stdin().read_to_end(&mut previous)?;
    let functions = Arc::new(FunctionCache::new(previous));
    let is_large = component.len() >= MIN_INCREMENTAL_BYTES;
    let response = engine::compile(&component, is_large.then(|| functions.clone() as _));
    write_frame(io::stdout().lock(), &Ok(functions.finish()))?;
    write_frame(io::stdout().lock(), &response)
}
