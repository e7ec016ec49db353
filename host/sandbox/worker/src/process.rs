//! The main function of a worker or a compiler. The process confines itself before it reads
//! anything of a tenant.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::panic;
use std::process::ExitCode;
use std::sync::Arc;

use pumphouse_contract::isolation::ConfinementPart;
use pumphouse_protocol::common::{ThreadError, lower_thread_priority, set_batch_scheduling};
use pumphouse_protocol::compile::CompilerArgs;
use pumphouse_protocol::{EXIT_NO_THREADS, Setup, TENANT_ARGUMENT, read_frame};
use rustix::process::{Resource, setsid};

use crate::compiler;
use crate::confine::Confinement;
use crate::confine::limits::{
    CAN_LIMIT_ADDRESS_SPACE, die_with_parent, lower_process_priority, set_limit,
};
use crate::server::{GuestThreads, Input, Server};

/// The exit status if the worker was started wrongly or its host is gone.
const EXIT_USAGE: u8 = 64;

/// Gives a worker a lower priority than the host, and a higher one than a low-priority compiler.
const NICENESS: i32 = 2;

/// A worker's limit on open files, for the tenant's connections, components and bundled files.
const MAX_OPEN_FILES: u64 = 8_192;

/// With this value, a low-priority compiler gets a quarter of a processor's time if it competes
/// with one busy thread of normal priority.
const COMPILER_NICENESS: i32 = 5;

/// The stack of the compiler's helper threads. It is as large as a main thread's usually is, so
/// that it doesn't matter which thread compiles a function.
const COMPILER_STACK_BYTES: usize = 8 << 20;

/// Standard input, output and error, and the few that confining the process needs.
const MAX_COMPILER_FILES: u64 = 16;

/// The main function of a `WorkerProgram`. The arguments that the sandbox has added decide whether
/// it compiles a component or runs a tenant's handlers.
///
/// Call it before the program starts a thread or opens a file, and exit when it returns: it
/// confines the process permanently.
#[must_use]
pub fn run_worker(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let mut arguments = arguments.into_iter().peekable();
    let is_for_tenant = arguments.peek().is_some_and(|first| first == TENANT_ARGUMENT);
    let result = if is_for_tenant { serve() } else { compile(arguments) };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // The host reads this, and so does anyone who starts the worker by hand.
            let _ = writeln!(io::stderr(), "worker: {error}");
            let lacks_threads = error.get_ref().is_some_and(|cause| cause.is::<ThreadError>());
            ExitCode::from(if lacks_threads { EXIT_NO_THREADS } else { EXIT_USAGE })
        }
    }
}

fn serve() -> io::Result<()> {
    // Name the process. It was started as `/proc/self/exe`, so `top` would show "exe".
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::set_name(c"pumphouse-work");
    ignore_requests_to_stop();
    let mut input = Input::new(Arc::new(io::stdin()));
    let setup: Setup = read_frame(&mut input)?;
    die_with_parent(setup.host_pid.into())?;
    set_limit(Resource::Nofile, MAX_OPEN_FILES, MAX_OPEN_FILES)?;
    // A service manager may forbid this. The worker then has the host's priority.
    let _ = rustix::process::nice(NICENESS);
    set_batch_scheduling(false);

    let confinement = Confinement::begin();
    // If Tokio can't start one of its threads, it panics and then waits for that thread forever. So
    // exit on a panic during the start.
    panic::set_hook(Box::new(|_| std::process::exit(EXIT_NO_THREADS.into())));
    let threads = GuestThreads::start(&setup).map_err(io::Error::other)?;
    drop(panic::take_hook());

    // The threads and the server are never dropped. Dropping the server would close the socket, and
    // the host would then kill the process before it has printed its error.
    let threads = Box::leak(Box::new(threads));
    let server = Server::start(setup, input, threads, None).map_err(io::Error::other)?;
    Err(Box::leak(Box::new(server)).run(confinement.finish()))
}

/// Ignores the signals that ask a process to stop. A service manager may send them to all of a
/// service's processes, but the host still needs its workers to finish their calls.
#[expect(unsafe_code, reason = "the standard library can't ignore a signal")]
fn ignore_requests_to_stop() {
    for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGTERM] {
        // SAFETY: this installs no handler.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
}

/// Compiles one component. The process must have only one thread and do nothing else.
fn compile(arguments: impl IntoIterator<Item = OsString>) -> io::Result<()> {
    let args = CompilerArgs::parse(arguments)
        .ok_or_else(|| io::Error::other("invalid arguments; only the host starts this command"))?;
    limit_compiler(args)?;

    let confinement = Confinement::begin();
    if args.threads > 1 {
        start_compiler_pool(args.threads);
    }

    // A compiler doesn't report the parts of the confinement that this system refuses. The host
    // learns that from its tenants' workers.
    let missing = confinement.finish();
    if args.requires_seccomp
        && let Some(seccomp) = missing.iter().find(|it| it.part == ConfinementPart::Seccomp)
    {
        return Err(io::Error::other(format!("isolation requires {seccomp}")));
    }

    compiler::run(io::stdin(), io::stdout(), args.task, args.component_bytes)
}

/// Starts a pool that consists of this thread and some helpers. On Linux, the helpers have a low
/// priority, so they mostly use cores that would be idle. If the system refuses a thread, this one
/// compiles alone.
fn start_compiler_pool(threads: usize) {
    let pool = rayon_core::ThreadPoolBuilder::new().num_threads(threads).use_current_thread();
    if pool.stack_size(COMPILER_STACK_BYTES).build_global().is_ok() {
        rayon_core::broadcast(|thread| {
            if thread.index() > 0 {
                lower_thread_priority();
            }
        });
    }
}

fn limit_compiler(args: CompilerArgs) -> io::Result<()> {
    // This works only on Linux. Elsewhere, the limit on processor time ends an orphaned compiler.
    die_with_parent(args.host_pid)?;

    // A new session receives no signals from a terminal. This fails only if the process already
    // leads a group.
    let _ = setsid();
    if args.is_low_priority {
        lower_process_priority(COMPILER_NICENESS)?;
    }

    if CAN_LIMIT_ADDRESS_SPACE {
        set_limit(Resource::As, args.max_memory, args.max_memory)?;
    }
    // Set the soft limit below the hard one. It ends the process with `SIGXCPU` instead of
    // `SIGKILL`, so the host knows which limit was exceeded.
    set_limit(Resource::Cpu, args.max_cpu_seconds, args.max_cpu_seconds.saturating_add(1))?;
    set_limit(Resource::Nofile, MAX_COMPILER_FILES, MAX_COMPILER_FILES)
}
