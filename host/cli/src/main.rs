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
mod systemd;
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
        Command::Run(options) => commands::run::run(&options),
        Command::Check(options) => commands::check::check(&options),
        Command::Invoke(options) => commands::invoke::invoke(&options),
        Command::Publish(options) => commands::publish::publish(&options),
        Command::Peek(options) => commands::peek::peek(&options),
        Command::Status(options) => commands::status::status(&options),
        Command::Ui(options) => commands::ui::ui(&options),
        Command::Tail(options) => commands::tail::tail(&options),
        Command::DeadLetters(options) => commands::dead_letters::dead_letters(&options),
        Command::Pause(options) => commands::pause::pause(&options),
        Command::Resume(options) => commands::pause::resume(&options),
        Command::Tenants(options) => commands::tenants::tenants(&options),
        Command::Tokens(options) => commands::tokens::tokens(&options),
        Command::Settings(options) => commands::values::settings(&options),
        Command::Secrets(options) => commands::values::secrets(&options),
        Command::Logs(options) => commands::logs::logs(&options),
        Command::New(options) => commands::new::new(&options),
        Command::Sdk => commands::sdk::sdk(),
        Command::Dev(options) => commands::dev::dev(&options),
        Command::Build(options) => commands::build::build(&options),
        Command::Deploy(options) => commands::versions::deploy(&options),
        Command::History(options) => commands::versions::history(&options),
        Command::Rollback(options) => commands::versions::rollback(&options),
        Command::Test(options) => commands::test::test(&options),
        Command::Wrap(options) => commands::build::wrap(&options),
        Command::Completions(options) => commands::completions(&options),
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
