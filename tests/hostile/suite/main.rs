//! Tests the hostile guests, with one trial for each, and writes a table of the results.
//!
//! A trial runs its guest in the real sandbox, with the real pump and the embedded broker, next to a neighbour of
//! another tenant. It checks that the host names the fault, that the message follows the subscription's policy, that
//! the neighbour continues, and that the same handler's next message succeeds. A full run fails if the results differ
//! from `docs/hostile.md`.
//!
//! | variable | effect |
//! |---|---|
//! | `PUMPHOUSE_WRITE_HOSTILE=figures` | measures and writes `docs/hostile.md`; needs a release build and an idle CPU |
//! | `PUMPHOUSE_WRITE_HOSTILE=rows` | writes `docs/hostile.md` and keeps its measurements |

mod binary;
mod calls;
mod generated;
mod measure;
mod row;
mod rows;
mod scene;
mod table;
mod trial;
mod world;

use std::io::{Write, stderr};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use libtest_mimic::{Arguments, Failed, Trial};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::row::Row;
use crate::table::Measured;
use crate::world::World;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of concurrent trials. They mostly wait for deadlines.
const AT_ONCE: usize = 4;

/// A trial that takes longer is stuck.
const LONGEST_TRIAL: Duration = Duration::from_secs(900);

fn main() -> ExitCode {
    let mut own = std::env::args_os().skip(1);
    if own.next().is_some_and(|first| first == world::WORKER) {
        return pumphouse_sandbox::compile_worker(own);
    }
    let mut arguments = Arguments::from_args();
    arguments.test_threads = arguments.test_threads.or(Some(AT_ONCE));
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
    let world = if arguments.list { None } else { Some(runtime.block_on(World::new())?) };
    let rows: Vec<Arc<Row>> = rows::all().into_iter().map(Arc::new).collect();
    let trials = rows.iter().map(|row| trial(row, &runtime, world.as_ref())).collect();
    let conclusion = libtest_mimic::run(arguments, trials);
    if !conclusion.has_failed() && !arguments.list {
        conclude(&rows, arguments, &runtime)?;
    }
    Ok(!conclusion.has_failed())
}

fn trial(row: &Arc<Row>, runtime: &Arc<Runtime>, world: Option<&Arc<World>>) -> Trial {
    let (row, runtime, world) = (row.clone(), runtime.clone(), world.cloned());
    Trial::test(row.name, move || {
        let world = world.ok_or_else(|| Failed::from("there is no sandbox"))?;
        let what = async { timeout(LONGEST_TRIAL, trial::run(&world, &row)).await };
        let outcome = runtime.block_on(what).unwrap_or_else(|_| bail!("it hangs"));
        outcome.map_err(|error| format!("{}: {error:#}", row.name).into())
    })
}

/// Writes the table if requested. Otherwise a full run compares its results with the committed table.
fn conclude(rows: &[Arc<Row>], arguments: &Arguments, runtime: &Runtime) -> Result<()> {
    let whole = arguments.filter.is_none() && arguments.skip.is_empty();
    match std::env::var("PUMPHOUSE_WRITE_HOSTILE").as_deref() {
        Ok("figures") => write_figures(rows, arguments.filter.as_deref(), runtime),
        Ok("rows") => write(rows, &Measured::new()),
        Ok("") | Err(_) if whole => table::compare(rows),
        Ok("") | Err(_) => Ok(()),
        Ok(other) => {
            bail!("PUMPHOUSE_WRITE_HOSTILE is {other:?}; it can be \"rows\" or \"figures\"")
        }
    }
}

/// Measures the rows whose name contains `named`.
fn write_figures(rows: &[Arc<Row>], named: Option<&str>, runtime: &Runtime) -> Result<()> {
    if cfg!(debug_assertions) {
        bail!("figures of a debug build say nothing: run `cargo xtask hostile`");
    }
    let mut figures = Measured::new();
    for row in rows.iter().filter(|row| named.is_none_or(|named| row.name.contains(named))) {
        let measured = runtime.block_on(measure::measure(row));
        let measured = measured.with_context(|| format!("measuring {}", row.name))?;
        table::show(row, measured.as_ref());
        figures.insert(row.name, measured);
    }
    write(rows, &figures)?;
    hold(&figures)
}

fn write(rows: &[Arc<Row>], figures: &Measured) -> Result<()> {
    std::fs::write(table::committed(), table::with(rows, figures)).context("writing the table")
}

/// Checks that no row slows the neighbour's p99 down more than twice as much as equally busy honest handlers.
fn hold(figures: &Measured) -> Result<()> {
    let over = figures.iter().filter_map(|(name, figures)| {
        let ratio = figures.as_ref()?.ratio;
        (ratio > measure::MOST).then(|| format!("{name} {ratio:.2}"))
    });
    let over: Vec<String> = over.collect();
    if over.is_empty() { Ok(()) } else { bail!("beyond {}: {}", measure::MOST, over.join(", ")) }
}
