//! The benchmarks that must themselves be compiled with optimization, for example because they
//! include hand-written Rust consumers. They run the host as a library, with a worker process for
//! each tenant, as `pumphouse run` does.
//!
//! Run them with `cargo xtask bench [GROUP...]`. They print the tables of
//! `docs/results/benchmarks.md`. The other tables come from the crate in `everyday`.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command-line tool")]

mod children;
mod deploy;
mod effects;
mod embedded;
mod fairness;
mod guests;
mod host;
mod instances;
mod kafka;
mod measure;
mod message;
mod options;
mod page;
mod pgmq;
mod pubsub;
mod rabbitmq;
mod report;
mod rocketmq;
mod runtime;
mod sqs;
mod store;
mod summary;
mod turns;

use std::process::ExitCode;

use anyhow::{Context, Result};
use pumphouse_telemetry::{LogFormat, LogSettings, init_logs};

use crate::options::Options;
use crate::report::Row;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const USAGE: &str = "usage: pumphouse-bench [GROUP...] [--quick] [--write]

  --quick    do a tenth of the work or less: shows that it runs, not how fast
  --write    replace the rows in docs/results/benchmarks.md

Without a group, it runs all of them:";

/// Benchmarks that run together.
struct Group {
    name: &'static str,
    /// The heading above its rows on the page.
    heading: &'static str,
    run: fn(&Options) -> Result<Vec<Row>>,
}

const GROUPS: &[Group] = &[
    Group { name: "effects", heading: "Publishing and SQL", run: effects::run },
    Group { name: "ledger-batches", heading: "Publishing and SQL", run: effects::run_batches },
    Group { name: "sqs", heading: "Brokers", run: sqs::run },
    Group { name: "pubsub", heading: "Brokers", run: pubsub::run },
    Group { name: "rocketmq", heading: "Brokers", run: rocketmq::run },
    Group { name: "pgmq", heading: "Brokers", run: pgmq::run },
    Group { name: "rabbitmq", heading: "Brokers", run: rabbitmq::run },
    Group { name: "kafka", heading: "Brokers", run: kafka::run },
    Group { name: "kafka-batches", heading: "Brokers", run: kafka::run_batches },
    Group { name: "instances", heading: "Fresh instances", run: instances::run },
    Group { name: "deploy", heading: "Deployments", run: deploy::run },
    Group { name: "fairness", heading: "Fairness", run: fairness::run },
    Group { name: "embedded", heading: "Embedded broker", run: embedded::run },
    Group { name: "store", heading: "Shared store", run: store::run },
    Group { name: "summary", heading: "Many dead letters", run: summary::run },
];

fn main() -> ExitCode {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_some_and(|first| first == host::WORKER) {
        return pumphouse_sandbox::run_worker(arguments);
    }

    let names = Vec::from_iter(GROUPS.iter().map(|group| group.name));
    let Some(options) = Options::parse(std::env::args().skip(1), &names) else {
        eprintln!("{USAGE} {}", names.join(", "));
        return ExitCode::from(64);
    };
    match run(&options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the selected groups, and prints their rows.
///
/// Sets up logging as a host does, because each message's tracing span is part of its cost. Shows
/// only warnings and errors, because a line for each loaded handler would bury the table.
fn run(options: &Options) -> Result<()> {
    let filter = "warn".to_owned();
    init_logs(&LogSettings { format: LogFormat::Json, filter, ..LogSettings::default() })?;
    pumphouse_sandbox::raise_open_files();

    let mut heading = "";
    for group in GROUPS.iter().filter(|group| options.includes(group.name)) {
        if group.heading != heading {
            heading = group.heading;
            println!("\n### {heading}\n\n{}", page::table_header(heading)?);
        }

        let rows = (group.run)(options).context(group.name)?;
        for row in &rows {
            println!("{row}");
        }

        // Do this even without `--write`, so that a quick run fails if the page lacks one of the
        // rows.
        let text = page::with_rows(heading, &rows)?;
        if options.write {
            page::write(&text)?;
        }
    }
    Ok(())
}
