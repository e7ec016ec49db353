//! Runs the tests, after building and installing everything that they need.

use std::thread;
use std::time::Instant;

use anyhow::{Result, ensure};

use crate::run::{cargo, join, run};
use crate::summary::Summary;
use crate::tools::{self, Missing};
use crate::{guests, install, languages, programs, schedule};

/// Builds the program that installs the servers, and one small test. Without a test, cargo would
/// choose other features for the dependencies and compile them again later.
const SERVERS: [&str; 6] =
    ["build", "--workspace", "--bin", "pumphouse-test-brokers", "--test", "servers"];

/// Runs all tests whose tools are available, and prints a summary. If there are `filters`, a
/// program runs only if its name contains one of them.
pub(crate) fn test(filters: &[&str]) -> Result<()> {
    let started = Instant::now();
    let missing = prepare()?;
    let mut programs = programs::build()?;
    let names = programs::test_names(&programs)?;
    let preparation = started.elapsed();

    if !filters.is_empty() {
        programs.retain(|program| filters.iter().any(|filter| program.name.contains(filter)));
        ensure!(
            !programs.is_empty(),
            "no test program matches; a name is like pumphouse-e2e/cloud"
        );
    }
    let reports = schedule::run_all(programs, |program| program.run(&missing));

    let summary = Summary { reports, missing, names };
    let (total, preparation) = (started.elapsed().as_secs(), preparation.as_secs());
    print!("\n== Summary after {total} s, with {preparation} s to build and install\n{summary}");
    summary.verdict(tools::are_required())
}

/// Compiles everything, and installs the tools meanwhile. Returns those that are missing.
fn prepare() -> Result<Vec<Missing>> {
    thread::scope(|scope| {
        let tools = scope.spawn(|| {
            let mut missing = languages::install();
            missing.extend(install::other_tools());
            missing
        });
        let guests = scope.spawn(guests::build);
        run(&mut cargo(&SERVERS))?;

        let servers = scope.spawn(install::servers);
        // Build everything together: a single package would use other features of its dependencies.
        run(&mut cargo(&["build", "--workspace", "--all-targets"]))?;

        join(guests)?;
        let mut missing = join(servers);
        missing.extend(join(tools));
        languages::build_available(&guests::pumphouse(), &missing)?;
        Ok(missing)
    })
}

/// Runs all trials of the conformance suite, and writes its table.
pub(crate) fn write_conformance() -> Result<()> {
    guests::build()?;
    run(&mut cargo(&SERVERS))?;
    run(install::test_brokers().arg("install"))?;

    let mut suite = cargo(&["test", "--workspace", "--test", "conformance"]);
    run(suite.env("PUMPHOUSE_WRITE_CONFORMANCE", "1"))
}
