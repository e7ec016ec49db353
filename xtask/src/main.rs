//! `cargo xtask …`: one command for each task in this repository.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a tool that talks to a person")]

mod bench;
mod brokers;
mod browser;
mod builds;
mod cache;
mod chart;
mod debian;
mod dist;
mod groups;
mod guests;
mod install;
mod job;
mod languages;
mod lint;
mod long;
mod packages;
mod programs;
mod run;
mod schedule;
mod summary;
mod test;
mod times;
mod tools;
mod tour;
mod updates;

use std::process::ExitCode;

use anyhow::Result;

const USAGE: &str = "usage: cargo xtask COMMAND

  quickstart               build the host without the cloud SDKs and take a tour of it
  quickstart --ui          the same build, then show the web UI with live messages until Ctrl-C
  test                     run the tests that need only Rust and a C compiler
  test --all|GROUP...      install servers and tools, and run all tests, or groups such as `kafka` or `python`;
                           see tests/README.md
  lint [--quick]           check formatting, lints and types in all languages; `--quick` skips Clippy and Rust's documentation
  lint --fix               format the code in all languages
  dist                     make this platform's archive, wheel and npm packages in target/dist;
                           PUMPHOUSE_BINARY names a finished program to pack
  dist --notices           only print the licences of third-party code
  updates                  fail if wasmtime or rustls has a newer patch release; `dist` checks that too
  guests [--all]           build the WebAssembly components; `--all` also those in other languages than Rust
  browser [ARGUMENT...]    run only the tests of the web UI; the arguments are Playwright's
  conformance [GROUP...]   run all trials of the conformance suite, not only a sample, and write docs/results/conformance.md
  conformance --cloud sqs|pubsub [FILTER] [--list]
                           run the suite in your cloud account, on temporary resources;
                           `--list` only prints the permissions and the trials;
                           we have tested this command only against emulators, never in a real account
  libraries [NAME]         test third-party libraries in handlers, and write docs/results/libraries.md;
                           NAME runs only the projects in tests/libraries whose names contain it
  libraries --newest [NAME]
                           test copies of those projects with the newest versions of their dependencies
  runtimes [--write] [NAME]
                           check that code behaves in a handler as it does in Node, CPython and Go;
                           NAME runs only the projects whose names contain it;
                           `--write` saves the results as the expected ones, in docs/results/runtimes.md
  bench                    run most benchmarks and print their tables
  bench effects|ledger-batches|sqs|pubsub|rocketmq|pgmq|rabbitmq|kafka [--quick] [--write]
                           compare a host with hand-written Rust consumers
  bench kafka-batches|instances|deploy|fairness|embedded|store|summary [--quick] [--write]
                           measure a host's costs and limits
  bench everyday|everyday-long [ROW...] [--quick] [--write]
                           compare ordinary handlers with plain workers; `--write` updates docs/results/benchmarks.md
                           PUMPHOUSE_BASELINE adds another pumphouse program, and PUMPHOUSE_ROUNDS sets the rounds
  bench isolation [ROW...] [--quick] [--write]
                           compare a host with and without a process for each tenant
  bench backlog [ROW...] [--quick] [--write]
                           compare the cost of a message in a short queue and in a long one
  bench customers [rate|store|delay|poll|flood|many]... [--quick]
                           measure a host with 10,000 tenants on a plan; `many` needs root
  bench defaults [speed|spin|protection|commands [PART_OF_LABEL...]] [--quick]
                           measure hosts without `concurrency`, and time the commands;
                           `spin` compares with the SQS trigger of Spin whose path is in PUMPHOUSE_SPIN
  bench chart              draw the README's chart from docs/results/benchmarks.md;
                           the other `bench` commands redraw it too, if you pass `--write`
  hostile [NAME|--missing] measure the attacks of hostile handlers, and write docs/results/hostile.md;
                           NAME measures only the attacks whose names contain it;
                           `--missing` measures only those that have no figures on that page yet
  random [--runs N] [--seed N] [--with TAG,...] [--messages N] [--jobs N]
                           check that no message is lost, with random features, faults and commands;
                           see tests/e2e/tests/random/README.md
  memory [--seconds N]     attack hosts that have 512 MiB and 1 GiB of memory, for two minutes each;
                           needs Kafka, and root for a cgroup
  idle [--seconds N]       check that ten idle minutes log nothing and delay nothing, on every broker
  packages                 test the image, Compose and the Kubernetes manifests; needs a local Docker engine;
                           if you can't pull base images, set PUMPHOUSE_BINARY to a pumphouse program that you have built,
                           and the test makes substitutes for them from this machine's files
  fuzz [TARGET] [--seconds N]
                           fuzz with coverage; needs a nightly toolchain and cargo-fuzz
";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match dispatch(&arguments) {
        Some(Ok(())) => ExitCode::SUCCESS,
        Some(Err(error)) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
        None => {
            eprint!("{USAGE}");
            ExitCode::from(64)
        }
    }
}

fn dispatch(arguments: &[&str]) -> Option<Result<()>> {
    match arguments {
        ["quickstart"] => Some(tour::tour()),
        ["quickstart", "--ui"] => Some(tour::live::run()),
        ["test", groups @ ..] => Some(test::test(groups)),
        ["lint"] => Some(lint::lint()),
        ["lint", "--quick"] => Some(lint::quick()),
        ["lint", "--fix"] => Some(lint::fix()),
        ["dist"] => Some(dist::dist()),
        ["dist", "--notices"] => Some(dist::print_notices()),
        ["updates"] => Some(updates::require_newest_patches()),
        ["guests"] => Some(guests::build()),
        ["guests", "--all"] => Some(guests::build_all()),
        ["browser", rest @ ..] => Some(browser::test(rest)),
        ["conformance", "--cloud", service @ ("sqs" | "pubsub"), rest @ ..] => {
            Some(long::conformance_in_cloud(service, rest))
        }
        ["conformance", "--cloud", ..] => None,
        ["conformance", groups @ ..] => Some(long::conformance(groups)),
        ["bench", rest @ ..] => bench::run(rest),
        ["hostile", named @ ..] if named.len() < 2 => Some(long::hostile(named.first().copied())),
        ["libraries", "--newest", named @ ..] if named.len() < 2 => {
            Some(long::newest_libraries(named))
        }
        ["libraries", named @ ..] if named.len() < 2 => Some(long::libraries(named)),
        ["runtimes", rest @ ..] => Some(long::runtimes(rest)),
        ["random", rest @ ..] => Some(long::random(rest)),
        ["memory", rest @ ..] => Some(long::memory(rest)),
        ["idle", rest @ ..] => Some(long::idle(rest)),
        ["packages"] => Some(packages::test()),
        ["fuzz", rest @ ..] => Some(long::fuzz(rest)),
        _ => None,
    }
}
