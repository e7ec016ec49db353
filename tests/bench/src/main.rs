//! The benchmarks. Each compares the product with a minimal implementation of the same work, within
//! one run.
//!
//! Run them with `cargo xtask bench [NAME]`. `docs/results/benchmarks.md` describes the measurements and
//! the results. The groups `everyday`, `everyday-long`, `isolation` and `backlog` are a separate
//! crate, in `everyday`.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command-line tool")]

mod children;
mod compile;
mod cores;
mod counting_source;
mod deploy;
mod effects;
mod fairness;
mod guests;
mod kafka;
mod machine;
mod many;
mod measure;
mod message;
mod native;
mod options;
mod page;
mod pgmq;
mod pubsub;
mod pump;
mod pump_run;
mod rabbitmq;
mod report;
mod rocketmq;
mod runtime;
mod sandbox;
mod sqs;
mod store;
mod summary;
mod turns;

use std::process::ExitCode;

use anyhow::Result;
use pumphouse_telemetry::{LogFormat, LogSettings, init_logs};

use crate::machine::Machine;
use crate::options::{Group, Options};
use crate::report::{Line, Report};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_some_and(|first| first == compile::WORKER) {
        return pumphouse_sandbox::run_worker(arguments);
    }
    if let Some(result) = many::run_child_step(&std::env::args().skip(1).collect::<Vec<_>>()) {
        return exit_code(result);
    }
    let Some(options) = Options::parse(std::env::args().skip(1)) else {
        eprint!("{}", options::USAGE);
        return ExitCode::from(64);
    };
    match run(&options) {
        Ok(report) if options.strict && report.has_missed_target() => ExitCode::FAILURE,
        result => exit_code(result.map(drop)),
    }
}

fn exit_code(result: Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Logs like a host, because the span of each message is part of the cost. Shows only warnings and
/// errors: a line for each loaded handler would bury the table.
fn run(options: &Options) -> Result<Report> {
    let filter = "warn".to_owned();
    init_logs(&LogSettings { format: LogFormat::Json, filter, ..LogSettings::default() })?;

    let mut report = Report::new(Machine::now());
    if !options.json {
        println!("{}\n{}", report.machine(), Line::heading());
    }
    for group in options.groups() {
        let lines = measure(group, options)?;
        for line in &lines {
            if !options.json {
                println!("{line}");
            }
            report.add(line.clone());
        }
        if options.write
            && let Some(heading) = group.heading()
        {
            page::write_table(heading, &lines)?;
        }
    }
    report.end();
    if options.json {
        println!("{:#}", report.json());
    } else {
        println!("{}", report.summary());
    }
    Ok(report)
}

fn measure(group: Group, options: &Options) -> Result<Vec<Line>> {
    match group {
        Group::Sandbox => sandbox::run(options),
        Group::Fairness => fairness::run(options),
        Group::Compile => compile::run(options),
        Group::Summary => summary::run(options),
        Group::Many => many::run(options),
        Group::Pump => pump::run(options),
        Group::Sqs => sqs::run(options),
        Group::Pubsub => pubsub::run(options),
        Group::Rocketmq => rocketmq::run(options),
        Group::Pgmq => pgmq::run(options),
        Group::Rabbitmq => rabbitmq::run(options),
        Group::Kafka => kafka::run(options),
        Group::Store => store::run(options),
        Group::Deploy => deploy::run(options),
        Group::Effects => effects::run(options),
    }
}
