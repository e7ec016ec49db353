//! Runs the tests in `confinement`, `connections`, `events`, `last_call`, `limits` and `tcp`. The
//! host under test starts this same program for its worker processes, which run handlers or compile
//! them. The code in `escaped`, `system_calls` and `compiler` runs in the worker processes.

/// Lists async functions as tests.
macro_rules! trials {
    ($($test:ident),+ $(,)?) => { vec![$(super::trial(stringify!($test), $test)),+] };
}

#[allow(dead_code, reason = "other tests use the rest")]
#[path = "../../sandbox/common.rs"]
mod common;
mod compiler;
mod confinement;
mod connections;
mod escaped;
mod events;
mod host;
mod last_call;
mod limits;
mod system_calls;
mod tcp;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};

/// Several tests run concurrently, because they mostly wait for the host to notice a misbehaving
/// worker.
const TEST_THREADS: usize = 4;

pub(crate) fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some(escaped::ARGUMENT) => return escaped::main(),
        Some(compiler::ARGUMENT) => return compiler::main(),
        _ => {}
    }

    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(TEST_THREADS);
    let trials = [
        limits::trials(),
        confinement::trials(),
        connections::trials(),
        events::trials(),
        last_call::trials(),
        tcp::trials(),
    ];
    libtest_mimic::run(&arguments, trials.into_iter().flatten().collect()).exit_code()
}

fn trial(name: &str, test: impl AsyncFnOnce() + Send + 'static) -> Trial {
    Trial::test(name.replace('-', "_"), || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(test());
        Ok(())
    })
}
