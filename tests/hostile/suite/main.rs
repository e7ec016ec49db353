//! Tests that the host withstands hostile handlers, which we call *guests*. Each attack is one
//! *row* of the table in `docs/results/hostile.md`, and has one test, its *trial*.
//!
//! A trial runs its guest in the real sandbox, with a real subscription on the embedded broker. An
//! honest handler of another tenant, the *neighbour*, runs next to it. The trial checks that the
//! host names the fault, that the message is retried and dead-lettered as configured, that the
//! neighbour continues, and that the same handler's next message succeeds. A full run fails if the
//! results differ from `docs/results/hostile.md`.
//!
//! | variable | effect |
//! |---|---|
//! | `PUMPHOUSE_WRITE_HOSTILE=figures` | measures and writes `docs/results/hostile.md`; needs a release build and an idle CPU |
//! | `PUMPHOUSE_WRITE_HOSTILE=missing` | the same, but only for the rows that have no measurements yet |
//! | `PUMPHOUSE_WRITE_HOSTILE=rows` | writes `docs/results/hostile.md` and keeps its measurements |

mod binary;
mod calls;
mod effects;
mod generated;
mod harness;
mod measure;
mod neighbour;
mod row;
mod rows;
mod server;
mod subscription;
mod table;
mod trial;

use std::io::{Write, stderr};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use libtest_mimic::{Arguments, Failed, Trial};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::harness::Harness;
use crate::row::Row;
use crate::table::Measured;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of concurrent trials. They mostly wait for deadlines.
const CONCURRENT_TRIALS: usize = 4;

/// A trial that takes longer is stuck.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(900);

fn main() -> ExitCode {
    let mut args = std::env::args_os().skip(1);
    if args.next().is_some_and(|first| first == harness::WORKER) {
        return pumphouse_sandbox::run_worker(args);
    }
    let mut arguments = Arguments::from_args();
    arguments.test_threads = arguments.test_threads.or(Some(CONCURRENT_TRIALS));
    match run(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            let _ = writeln!(stderr(), "{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Result<bool> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let runtime = Arc::new(runtime);
    let harness = if arguments.list { None } else { Some(runtime.block_on(Harness::new())?) };
    let rows: Vec<Arc<Row>> = rows::all().into_iter().map(Arc::new).collect();
    let mut trials = Vec::new();
    for row in rows.clone() {
        trials.push(trial(row.trial_name(), &runtime, harness.as_ref(), async move |harness| {
            trial::run(harness, &row).await
        }));
    }
    trials.push(trial(
        "a starved neighbour is noticed".to_owned(),
        &runtime,
        harness.as_ref(),
        async |harness| neighbour::check_that_starving_is_noticed(harness).await,
    ));
    let conclusion = libtest_mimic::run(arguments, trials);
    if !conclusion.has_failed() && !arguments.list {
        write_or_compare_table(&rows, arguments, &runtime)?;
    }
    Ok(!conclusion.has_failed())
}

fn trial(
    name: String,
    runtime: &Arc<Runtime>,
    harness: Option<&Arc<Harness>>,
    check: impl AsyncFnOnce(&Harness) -> Result<()> + Send + 'static,
) -> Trial {
    let (runtime, harness) = (runtime.clone(), harness.cloned());
    Trial::test(name.clone(), move || {
        let harness = harness.ok_or_else(|| Failed::from("there is no sandbox"))?;
        let trial = async { timeout(TRIAL_TIMEOUT, check(&harness)).await };
        let outcome = runtime.block_on(trial).unwrap_or_else(|_| bail!("it hangs"));
        outcome.map_err(|error| format!("{name}: {error:#}").into())
    })
}

/// Writes the table if requested. Otherwise a run without a filter compares the rows with the
/// committed table.
fn write_or_compare_table(
    rows: &[Arc<Row>],
    arguments: &Arguments,
    runtime: &Runtime,
) -> Result<()> {
    let is_named = |row: &Row| arguments.filter.as_ref().is_none_or(|name| row.name.contains(name));
    match std::env::var("PUMPHOUSE_WRITE_HOSTILE").as_deref() {
        Ok("figures") => write_figures(rows, is_named, runtime),
        Ok("missing") => {
            write_figures(rows, |row| is_named(row) && table::lacks_figures(row), runtime)
        }
        Ok("rows") => write(rows, &Measured::new()),
        Ok("") | Err(_) if arguments.filter.is_none() => table::compare(rows),
        Ok("") | Err(_) => Ok(()),
        Ok(other) => {
            bail!(
                "PUMPHOUSE_WRITE_HOSTILE is {other:?}; it can be \"rows\", \"figures\" or \"missing\""
            )
        }
    }
}

/// Measures the selected rows. The others keep their measurements.
fn write_figures(
    rows: &[Arc<Row>],
    is_selected: impl Fn(&Row) -> bool,
    runtime: &Runtime,
) -> Result<()> {
    if cfg!(debug_assertions) {
        bail!("measurements need a release build: run `cargo xtask hostile`");
    }
    let mut figures = Measured::new();
    for row in rows.iter().filter(|row| is_selected(row)) {
        let measured = runtime.block_on(measure::measure(row));
        let measured = measured.with_context(|| format!("measuring {}", row.name))?;
        table::show(row, measured.as_ref());
        figures.insert(row.name, measured);
    }
    write(rows, &figures)?;
    check_ratios(&figures)
}

fn write(rows: &[Arc<Row>], figures: &Measured) -> Result<()> {
    std::fs::write(table::path(), table::render(rows, figures)).context("writing the table")
}

/// Checks that the neighbour's 99th percentile of latency next to each attack is at most twice that
/// next to equally busy honest handlers.
fn check_ratios(figures: &Measured) -> Result<()> {
    let too_slow = figures.iter().filter_map(|(name, figures)| {
        let ratio = figures.as_ref()?.ratio;
        (ratio > measure::MAX_RATIO).then(|| format!("{name} {ratio:.2}"))
    });
    let too_slow: Vec<String> = too_slow.collect();
    if too_slow.is_empty() {
        Ok(())
    } else {
        bail!("ratio above {}: {}", measure::MAX_RATIO, too_slow.join(", "))
    }
}
