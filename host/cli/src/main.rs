//! The `pumphouse` program: arguments, signals, output and exit codes.
//!
//! The host itself is the library `pumphouse_runtime`, and `pumphouse_build` builds projects. Each
//! layer here imports only from those below it:
//!
//! 1. `commands` has a module for each command.
//! 2. `local` calls a handler on the user's machine, and `remote` talks to a running host.
//! 3. `args` defines the command line. `input` and `messages` read, and `output` formats.
//! 4. `host`, `brokers`, `store` and `traces` set up what this build includes. `exit` prints.
// The types of the broker clients' futures are deeply nested.
#![recursion_limit = "256"]

mod args;
mod brokers;
mod commands;
mod exit;
mod host;
mod input;
mod local;
mod messages;
mod output;
mod remote;
mod store;
mod traces;

use std::process::ExitCode;

use crate::args::Command;
use crate::exit::Exit;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = match args::parse() {
        Ok(arguments) => arguments,
        Err(error) => {
            // If printing fails, there is no way to report it.
            let _ = error.print();
            return if error.use_stderr() { Exit::Usage.into() } else { ExitCode::SUCCESS };
        }
    };

    if let Some(folder) = &arguments.folder
        && let Err(error) = std::env::set_current_dir(folder)
    {
        return exit::report(&anyhow::anyhow!("can't open {}: {error}", folder.display())).into();
    }

    let result = match arguments.command {
        Command::Run(run) => commands::run(&run),
        Command::Check(check) => commands::check(&check),
        Command::Invoke(invoke) => commands::invoke(&invoke),
        Command::Publish(publish) => commands::publish(&publish),
        Command::Peek(peek) => commands::peek(&peek),
        Command::Status(status) => commands::status(&status),
        Command::Ui(ui) => commands::ui(&ui),
        Command::Tail(tail) => commands::tail(&tail),
        Command::DeadLetters(dead_letters) => commands::dead_letters(&dead_letters),
        Command::Pause(pause) => commands::pause(&pause),
        Command::Resume(resume) => commands::resume(&resume),
        Command::Tenants(tenants) => commands::tenants(&tenants),
        Command::Tokens(tokens) => commands::tokens(&tokens),
        Command::Settings(settings) => commands::settings(&settings),
        Command::Secrets(secrets) => commands::secrets(&secrets),
        Command::Logs(logs) => commands::logs(&logs),
        Command::New(new) => commands::new(&new),
        Command::Dev(dev) => commands::dev(&dev),
        Command::Build(build) => commands::build(&build),
        Command::Deploy(deploy) => commands::deploy(&deploy),
        Command::History(history) => commands::history(&history),
        Command::Rollback(rollback) => commands::rollback(&rollback),
        Command::Test(test) => commands::test(&test),
        Command::Wrap(wrap) => commands::wrap(&wrap),
        Command::Completions(completions) => commands::completions(&completions),
        Command::Worker(worker) => {
            return pumphouse_sandbox::run_worker(worker.arguments);
        }
    };

    ExitCode::from(match result {
        Ok(_) if exit::has_print_failed() => {
            exit::report(&anyhow::anyhow!("can't write to standard output"))
        }
        Ok(exit) => exit,
        Err(error) => exit::report(&error),
    })
}
