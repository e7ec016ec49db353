//! `pumphouse test`: builds a project, and calls its handler with each of its test cases.
//!
//! `case` reads the files, `run` calls the handler, `mock` takes the place of the network, and
//! `report` shows the results. `servers` and `rows` are for the user's test servers.

mod case;
mod diff;
mod difference;
mod json;
mod mock;
mod report;
mod rows;
mod run;
mod servers;

use std::time::Instant;

use anyhow::Result;
use pumphouse_build::CASES_FOLDER;
use pumphouse_contract::ports::Handler as _;

use self::report::CaseResult;
use self::run::Runner;
use crate::args::{Build, Test};
use crate::exit::{Exit, print};

pub(crate) fn test(arguments: &Test) -> Result<Exit> {
    let results = run_cases(arguments);
    // Write the report even after an error, so that the report of an earlier run doesn't stay.
    let written = arguments.junit.as_ref().map(|path| report::write_junit(path, &results));
    let results = results?;

    let failed = results.iter().filter(|result| !result.has_passed()).count();
    print(format!("\n{} passed, {failed} failed", results.len() - failed));
    written.transpose()?;
    Ok(if failed == 0 { Exit::Done } else { Exit::Failed })
}

fn run_cases(arguments: &Test) -> Result<Vec<CaseResult>> {
    // Read the cases first, so that their mistakes are reported without waiting for the build.
    let cases = case::read_all(CASES_FOLDER.as_ref(), arguments.filter.as_deref())?;

    let component = match &arguments.component {
        Some(path) => path.clone(),
        None => super::build::build_component(&Build::default())?,
    };

    pumphouse_sandbox::raise_open_files();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let runner = Runner::new(component, arguments).await?;
        let mut results = Vec::new();
        for case in cases {
            let handler = runner.load(&case).await?;
            let started = Instant::now();
            let (problems, log) = runner.run(&handler, &case).await;

            let result = CaseResult::new(case, problems, log, started.elapsed());
            let result = result.with_denials(handler.version().failed_requests());
            print(&result);
            results.push(result);
        }
        Ok(results)
    })
}
