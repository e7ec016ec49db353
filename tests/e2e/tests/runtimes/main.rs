//! Runs the same cases in a handler and in the real runtime (Node, CPython or Go). A case is a
//! small function, and its verdict says whether both behaved the same. Each verdict must be the one
//! in `docs/results/runtimes.md`. `tests/runtimes/README.md` describes the cases.
//!
//! The handler and the real runtime are the two *sides*.
//!
//! `cargo xtask test --all` runs only the projects in `cases/`, and few sequences of `transactions/`.
//! `cargo xtask runtimes` sets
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
mod real;
mod sequence;
mod servers;
mod side;
mod transactions;
mod verdict;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};
use pumphouse_e2e::TestEnv;

use handler::HandlerSide;
use project::{Project, Suite};
use real::RealSide;
use servers::Servers;
use verdict::Comparison;

fn main() -> ExitCode {
    let runs_all = std::env::var_os("PUMPHOUSE_ALL_RUNTIMES").is_some();
    let projects = Project::list().into_iter().filter(|it| runs_all || it.suite == Suite::Cases);
    let trials = projects.map(|project| Trial::test(project.trial(), move || check(&project)));
    let with_sql = Project::list_in(&[Suite::Transactions]).into_iter();
    let trials = trials.chain(with_sql.map(|project| {
        Trial::test(project.trial(), move || transactions::check(&project, runs_all))
    }));

    let arguments = Arguments::from_args();
    let conclusion = libtest_mimic::run(&arguments, trials.collect());
    pumphouse_e2e::remove_binary_link();

    let has_run_nothing = conclusion.num_passed + conclusion.num_failed == 0 && !arguments.list;
    assert!(!(runs_all && has_run_nothing), "no project has this name");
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

    let mut real = RealSide::prepare(project.language, &folder, &servers);
    let cases = real.list_cases();
    assert!(!cases.is_empty(), "{} has no cases", project.trial());

    let outcomes = side::observe(&mut real, &cases, &servers).into_iter().zip(&cases);
    let real = Vec::from_iter(outcomes.map(|(outcome, case)| {
        outcome.unwrap_or_else(|error| panic!("{case} fails in the real runtime: {error}"))
    }));
    let handler = match HandlerSide::start(&env, &folder, &cases, &servers) {
        Ok(mut handler) => side::observe(&mut handler, &cases, &servers),
        Err(error) => {
            // The temporary folder's name would change the page in every run.
            let error = error.replace(&env.path("").display().to_string(), "");
            vec![Err(error); cases.len()]
        }
    };

    let sides = cases.into_iter().zip(real).zip(handler);
    sides.map(|((case, real), handler)| Comparison { case, real, handler }).collect()
}
