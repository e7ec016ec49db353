//! Runs the tests, after building and installing everything that they need.

use std::thread;
use std::time::Instant;

use anyhow::{Result, ensure};

use crate::backends::{self, Backend};
use crate::run::{cargo, join, run};
use crate::summary::Summary;
use crate::tools::{self, Missing};
use crate::{guests, install, languages, programs, schedule};

/// Runs all tests whose tools are available, and prints a summary. If there are `filters`, a
/// program runs only if its name contains one of them.
pub(crate) fn test(filters: &[&str]) -> Result<()> {
    let started = Instant::now();
    let (backends, missing) = prepare()?;
    let mut tools = tools::ALL.to_vec();
    tools.extend(backends.iter().map(|backend| &backend.tool));

    let mut programs = programs::build()?;
    let names = programs::test_names(&programs, &tools)?;
    let preparation = started.elapsed();

    if !filters.is_empty() {
        programs.retain(|program| filters.iter().any(|filter| program.name.contains(filter)));
        ensure!(
            !programs.is_empty(),
            "no test program matches; a name is like pumphouse-e2e/cloud"
        );
    }
    let reports = schedule::run_all(programs, |program| program.run(&missing));

    let summary = Summary { reports, tools, missing, names };
    let (total, preparation) = (started.elapsed().as_secs(), preparation.as_secs());
    print!("\n== Summary after {total} s, with {preparation} s to build and install\n{summary}");
    summary.verdict(tools::are_required())
}

/// Compiles everything, and installs the tools meanwhile. Returns all backends, and the tools and
/// backends that are missing.
fn prepare() -> Result<(&'static [Backend], Vec<Missing>)> {
    thread::scope(|scope| {
        let tools = scope.spawn(|| {
            let mut missing = languages::install();
            missing.extend(install::other_tools());
            missing
        });
        let guests = scope.spawn(guests::build);
        let backends = backends::list()?;

        let servers = scope.spawn(move || backends::install(backends));
        // Build everything together: a single package would use other features of its dependencies.
        run(&mut cargo(&["build", "--workspace", "--all-targets"]))?;

        join(guests)?;
        let mut missing = join(servers);
        missing.extend(join(tools));
        languages::build_available(&guests::pumphouse(), &missing)?;
        Ok((backends, missing))
    })
}

/// Runs all trials of the conformance suite, and writes its table.
pub(crate) fn write_conformance() -> Result<()> {
    guests::build()?;
    let mut brokers = backends::list()?.iter().filter(|backend| backend.tool.broker.is_some());
    brokers.try_for_each(Backend::install)?;

    let mut suite = cargo(&["test", "--workspace", "--test", "conformance"]);
    run(suite.env("PUMPHOUSE_WRITE_CONFORMANCE", "1"))
}
