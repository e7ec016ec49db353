//! A worker: the confined process that runs one tenant's handlers.
//!
//! Its main thread reads the host's commands and runs no guest, so replies always reach the threads
//! that wait for them. Those write to the socket themselves, and block if the host reads slowly.

mod call;
mod connection;
mod proxies;
mod server;

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::process::ExitCode;

use rustix::process::Resource;

use crate::compile::compile_worker;
use crate::confine::Confinement;
use crate::os;
use crate::protocol::{Bounded, Event, Setup, read_frame};
use crate::supervisor::TENANT_ARGUMENT;
use server::Server;

/// The exit status if the worker was started wrongly or its host is gone.
const EXIT_USAGE: u8 = 64;

/// Lower than the host's priority, and higher than the compiler's.
const NICENESS: i32 = 2;

/// For the tenant's connections, components and bundles.
const MAX_OPEN_FILES: u64 = 8_192;

/// The main function of a [`WorkerProgram`](crate::WorkerProgram). Compiles a component or runs a
/// tenant's handlers, as the arguments that the sandbox added say.
///
/// Call it before the program starts a thread or opens a file, and exit when it returns: it confines
/// the process permanently.
#[must_use]
pub fn run_worker(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let mut arguments = arguments.into_iter().peekable();
    let is_for_tenant = arguments.peek().is_some_and(|first| first == TENANT_ARGUMENT);
    let result = if is_for_tenant { serve() } else { compile_worker(arguments) };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // The host reads this, and so does anyone who starts the worker by hand.
            let _ = writeln!(io::stderr(), "worker: {error}");
            ExitCode::from(EXIT_USAGE)
        }
    }
}

fn serve() -> io::Result<()> {
    // Otherwise `top` shows "exe".
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::set_name(c"pumphouse-work");
    ignore_requests_to_stop();
    let mut input = connection::input();
    let setup: Setup = read_frame(&mut input)?;
    os::die_with_parent(setup.host_pid.into())?;
    os::set_limit(Resource::Nofile, MAX_OPEN_FILES, MAX_OPEN_FILES)?;
    // A service manager may forbid this. The worker then has the host's priority.
    let _ = rustix::process::nice(NICENESS);
    os::set_batch_scheduling(false);

    let confinement = Confinement::begin();
    let mut server = Server::start(setup).map_err(io::Error::other)?;
    connection::send(&Event::Ready(Bounded::truncated(confinement.finish())));

    loop {
        let command = read_frame(&mut input)?;
        server.execute(command, input.get_mut())?;
    }
}

/// A service manager may signal all of a service's processes. The host still needs its workers to
/// finish their calls.
#[expect(unsafe_code, reason = "the standard library can't ignore a signal")]
fn ignore_requests_to_stop() {
    for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGTERM] {
        // SAFETY: this installs no handler.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
}
