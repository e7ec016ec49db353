//! The program that the sandbox's tests start as a worker process, to run or compile handlers.

use std::process::ExitCode;

fn main() -> ExitCode {
    pumphouse_sandbox::run_worker(std::env::args_os().skip(1))
}
