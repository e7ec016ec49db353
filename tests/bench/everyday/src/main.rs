//! Benchmarks the everyday job: an order from a broker is parsed and summed, sent to an HTTPS
//! service, and acknowledged.
//!
//! The `pumphouse` program competes with plain *workers* for Node and Python, which run the same
//! handler without Pumphouse. The *baseline* is an optional second `pumphouse` program to compare
//! with. Each of these is a `Contestant` (see `contestant.rs`).
//!
//! Each contestant is a process, and this program only starts and watches them, so it needs no
//! optimized build. Run it with `cargo xtask bench everyday`. `docs/results/benchmarks.md`
//! describes the method and the results.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command-line tool")]

mod backlog;
mod contestant;
mod customers;
mod defaults;
mod delay;
mod embedded;
mod google;
mod new_host;
mod packets;
mod page;
mod process;
mod report;
mod rows;
mod servers;
mod setup;
mod tenants;
mod throughput;

use std::process::ExitCode;

use anyhow::{Result, ensure};

use crate::embedded::Options;
use crate::report::{Cells, Change, Report, Table};
use crate::rows::{Entrant, ROWS, Row, Test};
use crate::servers::Servers;
use crate::setup::Setup;
use crate::throughput::Outcome;

const USAGE: &str = "usage: pumphouse-bench-everyday GROUP_OR_ROW... [--quick] [--write]
       pumphouse-bench-everyday customers [rate|store|delay|poll|flood|many]... [--quick]
       pumphouse-bench-everyday defaults [speed|spin|protection|commands [PART_OF_LABEL...]] [--quick]

  PUMPHOUSE_BINARY       the program to measure; it needs the features of the rows' brokers
  PUMPHOUSE_BASELINE     another pumphouse program to compare it with
  PUMPHOUSE_ROUNDS       the number of rounds, instead of five
  PUMPHOUSE_CONTESTANTS  measure only the rates of contestants with this text in their name

  --quick    measure briefly: shows that it runs, not how fast
  --write    replace these rows in docs/results/benchmarks.md
";

fn main() -> ExitCode {
    let (flags, names): (Vec<_>, Vec<_>) = std::env::args()
        .skip(1)
        .partition(|argument| argument == "--quick" || argument == "--write");
    let has = |flag: &str| flags.iter().any(|given| given == flag);
    let result = match (names.split_first(), rows::select(&names)) {
        (Some((first, parts)), _) if first == "customers" => customers::run(parts, has("--quick")),
        (Some((first, parts)), _) if first == "defaults" => defaults::run(parts, has("--quick")),
        (_, Some(rows)) => run(&rows, has("--quick"), has("--write")),
        (_, None) => {
            eprintln!("{USAGE}\n  row                   groups");
            ROWS.iter().for_each(|row| eprintln!("  {:<21} {}", row.name, row.groups().join(", ")));
            return ExitCode::from(64);
        }
    };

    match result {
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

    let filter = std::env::var("PUMPHOUSE_CONTESTANTS").unwrap_or_default();
    let is_selected = |entrant: &Entrant| entrant.to_string().contains(&filter);
    let mut outcomes = Vec::new();
    for mut heat in rows::heats(rows, setup.baseline.is_some()) {
        heat.retain(is_selected);
        outcomes.extend(throughput::measure(&setup, &mut servers, &heat));
    }

    let mut report = Report::default();
    report.add_contestants(&outcomes);
    for row in rows.iter().filter(|row| row.entrants().iter().all(is_selected)) {
        let mut changes = Vec::new();
        let cells = measure(&setup, &mut servers, &outcomes, row.test, &mut changes);
        report.add(table_of(row.test), row.label, cells);
        report.add_changes(row.label, &changes);
    }
    pumphouse_e2e::remove_binary_link();

    print!("{report}");
    if writes_page {
        page::write(report.lines_for_page())?;
    }
    ensure!(!report.has_failed(), "some rows failed; the reasons are above the tables");
    Ok(())
}

/// Returns a row's cells. If there is a baseline (the program in `PUMPHOUSE_BASELINE`), adds the
/// comparisons with it to `changes`.
fn measure(
    setup: &Setup,
    servers: &mut Servers,
    outcomes: &[Outcome],
    test: Test,
    changes: &mut Vec<Change>,
) -> Result<Cells> {
    match test {
        Test::Throughput { ours, theirs, target } => {
            report::compare(outcomes, ours, theirs, target)
        }
        Test::RequestCost { ours, plain } => report::request_cost(outcomes, ours, plain),
        Test::Delay(broker) => delay::measure(setup, servers, broker, changes),
        Test::NewHost => new_host::measure(setup, servers, changes),
        Test::Tenants => tenants::measure(setup, servers, changes),
        Test::Google => google::measure(setup),
        Test::Embedded => embedded::throughput(&Options::new(setup)?, changes),
        Test::FirstMessage => embedded::first_message(&Options::new(setup)?, changes),
        Test::Backlog(kind) => backlog::measure(kind, setup.is_quick),
    }
}

fn table_of(test: Test) -> Table {
    match test {
        Test::Throughput { theirs, .. } if theirs.runner.is_worker() => Table::Workers,
        Test::Delay(_) => Table::Delays,
        Test::NewHost => Table::NewHost,
        Test::Backlog(_) => Table::Backlogs,
        _ => Table::Comparisons,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::Kind;

    /// These checks are one test, because their hosts share a link to the `pumphouse` program. A
    /// separate test could remove that link while another still needs it.
    #[test]
    fn messages_are_timed_with_and_without_a_worker_and_behind_a_backlog() {
        let baseline = (pumphouse_e2e::binary().to_owned(), pumphouse_e2e::guest("bench"));
        let options = Options { is_quick: true, rounds: 1, baseline: Some(baseline) };
        for measure in [embedded::throughput, embedded::first_message] {
            let mut changes = Vec::new();
            let cells = measure(&options, &mut changes).unwrap();
            assert!(!changes.is_empty());
            assert!(!cells.concat().contains("NaN"), "{cells:?}");
        }
        // The benchmark itself fails unless the host handles the messages.
        for kind in [Kind::Embedded, Kind::Pgmq] {
            backlog::measure(kind, true).unwrap();
        }
        pumphouse_e2e::remove_binary_link();
    }
}
