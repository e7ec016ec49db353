//! Runs the tests, after building and installing everything that they need.

use std::thread;

use anyhow::Result;

use crate::run::{cargo, join, run};
use crate::summary::Summary;
use crate::tools::{self, Missing};
use crate::{guests, install, languages, programs, schedule};

/// Builds the program that installs the servers, and one small test. Without a test, cargo would
/// choose other features for the dependencies and compile them again later.
const SERVERS: [&str; 6] =
    ["build", "--workspace", "--bin", "pumphouse-test-brokers", "--test", "servers"];

/// Runs all tests whose tools are available, and prints a summary.
pub(crate) fn everything() -> Result<()> {
    let missing = prepare()?;
    let programs = programs::build()?;

    let names = programs::test_names(&programs)?;
    let reports = schedule::run_all(programs, |program| program.run(&missing));

    let summary = Summary { reports, missing, names };
    print!("\n== Summary\n{summary}");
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

/// Runs the conformance suite and writes its table.
pub(crate) fn write_conformance() -> Result<()> {
    guests::build()?;
    run(&mut cargo(&["run", "-p", "pumphouse-test-brokers", "--", "install"]))?;

    let mut suite = cargo(&["test", "-p", "pumphouse-conformance"]);
    run(suite.env("PUMPHOUSE_WRITE_CONFORMANCE", "1"))
}
