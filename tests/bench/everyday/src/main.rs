//! Benchmarks the everyday job: an order from a broker is parsed and summed, sent to an HTTPS
//! service, and acknowledged.
//!
//! The `pumphouse` program competes with plain workers for Node and Python. Each contestant is a
//! process, and this program only starts and watches them, so it needs no optimized build. Run it
//! with `cargo xtask bench everyday`. `docs/results/benchmarks.md` describes the method and the results.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command-line tool")]

mod backlog;
mod contestant;
mod embedded;
mod page;
mod process;
mod report;
mod rows;
mod servers;
mod setup;
mod starting;
mod tenants;
mod throughput;

use std::process::ExitCode;

use anyhow::{Result, ensure};

use crate::report::Line;
use crate::rows::{ROWS, Row, Test};
use crate::servers::Servers;
use crate::setup::Setup;

const USAGE: &str = "usage: pumphouse-bench-everyday GROUP_OR_ROW... [--quick] [--write]

  PUMPHOUSE_BINARY is the program to measure. It needs the features of the rows' brokers.

  --quick    measure briefly: shows that it runs, not how fast
  --write    replace these rows in docs/results/benchmarks.md
";

fn main() -> ExitCode {
    let (flags, names): (Vec<_>, Vec<_>) = std::env::args()
        .skip(1)
        .partition(|argument| argument == "--quick" || argument == "--write");
    let has = |flag: &str| flags.iter().any(|given| given == flag);
    let Some(rows) = rows::select(&names) else {
        eprintln!("{USAGE}\n  row               groups");
        ROWS.iter().for_each(|row| eprintln!("  {:<17} {}", row.name, row.groups().join(", ")));
        return ExitCode::from(64);
    };

    match run(&rows, has("--quick"), has("--write")) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(rows: &[&Row], is_quick: bool, writes_page: bool) -> Result<()> {
    let setup = Setup::new(is_quick)?;
    let mut servers = Servers::start(&setup)?;

    let outcomes = throughput::measure(&setup, &mut servers, &rows::entrants(rows));
    let (mut results, mut backlogs) = (Vec::new(), Vec::new());
    for row in rows {
        let cells = match row.test {
            Test::Throughput { ours, theirs, target } => {
                report::compare(&outcomes, ours, theirs, target)
            }
            Test::Starting => starting::measure(&setup, &mut servers),
            Test::Tenants => tenants::measure(&setup, &mut servers),
            Test::Embedded => embedded::throughput(is_quick),
            Test::FirstMessage => embedded::first_message(is_quick),
            Test::Backlog(kind) => backlog::measure(kind, is_quick),
        };
        let table = if matches!(row.test, Test::Backlog(_)) { &mut backlogs } else { &mut results };
        table.push(Line::new(row.label.to_owned(), cells));
    }
    pumphouse_e2e::remove_binary_link();
    let details: Vec<_> = outcomes.iter().map(report::details).collect();

    for (heading, lines) in
        [(report::RESULTS, &results), (report::BACKLOGS, &backlogs), (report::DETAILS, &details)]
    {
        if !lines.is_empty() {
            println!("\n{heading}");
            lines.iter().for_each(|line| println!("{line}"));
        }
    }

    let results: Vec<_> = results.into_iter().chain(backlogs).map(Line::without_target).collect();
    if writes_page {
        page::write(results.iter().chain(&details))?;
    }

    let failed = results.iter().chain(&details).any(Line::has_failed);
    ensure!(!failed, "some rows failed; the reasons are above the tables");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backlog::Kind;

    /// One test, because all hosts share the link to the program.
    #[test]
    fn messages_are_timed_with_and_without_a_worker_and_behind_a_backlog() {
        for cells in [embedded::throughput(true).unwrap(), embedded::first_message(true).unwrap()] {
            assert!(!cells.concat().contains("NaN"), "{cells:?}");
        }
        // The benchmark itself fails unless the host handles the messages.
        for kind in [Kind::Embedded, Kind::Pgmq] {
            backlog::measure(kind, true).unwrap();
        }
        pumphouse_e2e::remove_binary_link();
    }
}
