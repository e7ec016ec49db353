//! Runs the same cases in a handler and in the real runtime, and checks that each verdict is the one
//! in `docs/results/runtimes.md`. `tests/runtimes/README.md` describes the cases.
//!
//! `cargo xtask test --all` runs only the projects in `cases/`. `cargo xtask runtimes` sets
//! `PUMPHOUSE_ALL_RUNTIMES`, and its `--write` sets `PUMPHOUSE_WRITE_RUNTIMES`.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test fails by panicking"
)]

mod handler;
mod page;
mod project;
mod servers;
mod side;
mod verdict;
mod worker;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};
use pumphouse_e2e::TestEnv;

use handler::HandlerSide;
use project::{Project, Suite};
use servers::Servers;
use verdict::Comparison;
use worker::WorkerSide;

fn main() -> ExitCode {
    let runs_all = std::env::var_os("PUMPHOUSE_ALL_RUNTIMES").is_some();
    let projects = Project::list().into_iter().filter(|it| runs_all || it.suite == Suite::Cases);
    let trials = projects.map(|project| Trial::test(project.trial(), move || check(&project)));

    let conclusion = libtest_mimic::run(&Arguments::from_args(), trials.collect());
    pumphouse_e2e::remove_binary_link();
    conclusion.exit_code()
}

fn check(project: &Project) -> Result<(), Failed> {
    let comparisons = compare(project);
    let changes = page::describe_changes(project, &comparisons);

    if std::env::var_os("PUMPHOUSE_WRITE_RUNTIMES").is_some() {
        page::update(project, &comparisons);
        print!("{changes}");
        return Ok(());
    }

    if changes.is_empty() {
        return Ok(());
    }
    let command = format!("cargo xtask runtimes --write {}", project.trial());
    Err(format!("{changes}\nIf you expected these verdicts, run `{command}`.").into())
}

fn compare(project: &Project) -> Vec<Comparison> {
    let servers = Servers::start(project.suite);
    let env = TestEnv::with_host("", "");
    let folder = env.path("project");
    project.copy_to(&folder);

    let mut worker = WorkerSide::prepare(project.language, &folder, &servers);
    let cases = worker.list_cases();
    assert!(!cases.is_empty(), "{} has no cases", project.trial());

    let real = side::observe(&mut worker, &cases, &servers);
    let ours = match HandlerSide::start(&env, &folder, &cases, &servers) {
        Ok(mut handler) => side::observe(&mut handler, &cases, &servers),
        Err(error) => vec![Err(error); cases.len()],
    };

    let compare = |((case, real), ours): ((String, side::Outcome), _)| {
        let real = real.unwrap_or_else(|error| panic!("{case} fails in the real runtime: {error}"));
        Comparison { case, real, ours }
    };
    cases.into_iter().zip(real).zip(ours).map(compare).collect()
}
