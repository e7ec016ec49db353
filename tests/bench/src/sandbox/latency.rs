//! Measures single calls, one after another.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Invocation, Version};
use tokio::runtime::Handle;

use super::{Called, MOST_OVER_BARE, Runtimes};
use crate::measure::{CPU, Series, Stopwatch, WALL};
use crate::message;
use crate::native::Native;
use crate::options::Options;
use crate::report::{Line, Target};

/// Rounds are short, so that the system interrupts only a few. The median ignores those.
const ROUNDS: usize = 200;
const CALLS: usize = 200;

/// Measures one round of a call.
macro_rules! timed {
    ($call:expr) => {{
        let watch = Stopwatch::start();
        for _ in 0..CALLS {
            $call.await?;
        }
        watch.stop(CALLS)
    }};
}

#[derive(Default)]
struct Measured {
    native: Series,
    reused: Series,
    bare: Series,
    product: Series,
    bare_there: Series,
    product_there: Series,
}

pub(super) fn run(
    runtimes: &Runtimes,
    called: &Arc<Called>,
    options: &Options,
) -> Result<Vec<Line>> {
    let rounds = options.scaled(ROUNDS);
    let guests = runtimes.guests.handle().clone();
    let here = runtimes.guests.spawn(in_place(called.clone(), rounds));
    let measured = runtimes.io.block_on(here)??;
    let there = runtimes.io.spawn(elsewhere(called.clone(), guests, rounds, measured));
    let measured = runtimes.io.block_on(there)??;
    Ok(lines(called, &measured))
}

/// Calls on the current task.
async fn in_place(called: Arc<Called>, rounds: usize) -> Result<Measured> {
    let (mut measured, invocation) = (Measured::default(), message::invocation());
    let mut reused = called.bare.reusable().await?;
    for _ in 0..rounds {
        measured.native.add(timed!(native(&invocation)));
        measured.reused.add(timed!(reused.call(&invocation)));
        measured.bare.add(timed!(called.bare.call(invocation.clone())));
        measured.product.add(timed!(product(&called, &invocation)));
    }
    Ok(measured)
}

/// Calls on the guests' runtime, as a pump does. Each call moves between threads twice.
async fn elsewhere(
    called: Arc<Called>,
    guests: Handle,
    rounds: usize,
    mut measured: Measured,
) -> Result<Measured> {
    let invocation = message::invocation();
    for _ in 0..rounds {
        measured.bare_there.add(timed!(bare_there(&called, &guests, &invocation)));
        measured.product_there.add(timed!(product_there(&called, &invocation)));
    }
    Ok(measured)
}

async fn native(invocation: &Invocation) -> Result<()> {
    let native: &dyn Version = &Native;
    acknowledged(&native.call(invocation.clone()).await.result)
}

async fn product(called: &Called, invocation: &Invocation) -> Result<()> {
    acknowledged(&called.version.call_here(invocation.clone()).await.result)
}

pub(super) async fn bare_there(
    called: &Arc<Called>,
    guests: &Handle,
    invocation: &Invocation,
) -> Result<()> {
    let (called, invocation) = (called.clone(), invocation.clone());
    guests.spawn(async move { called.bare.call(invocation).await }).await?
}

pub(super) async fn product_there(called: &Called, invocation: &Invocation) -> Result<()> {
    let version: &dyn Version = &*called.version;
    acknowledged(&version.call(invocation.clone()).await.result)
}

/// Fails if the handler didn't acknowledge, because the measurement would be wrong.
pub(super) fn acknowledged(result: &Result<Outcome, pumphouse_contract::Fault>) -> Result<()> {
    let outcome = result.as_ref().map_err(|fault| anyhow::anyhow!("{}", fault.detail));
    ensure!(outcome.context("the handler gave no answer")? == &Outcome::Ack, "no acknowledgement");
    Ok(())
}

fn lines(called: &Called, measured: &Measured) -> Vec<Line> {
    let Measured { native, reused, bare, product, bare_there, product_there } = measured;
    let versus = |what: &str, series, figure| Line::versus(called.name(what), "µs", series, figure);
    vec![
        Line::alone(called.name("native call"), "µs", native, WALL),
        Line::alone(called.name("bare, reused instance"), "µs", reused, WALL),
        versus("fresh vs bare", (product, bare), WALL).target(Target::RatioAtMost(MOST_OVER_BARE)),
        versus("fresh vs bare, CPU", (product, bare), CPU),
        versus("fresh vs native", (product, native), WALL)
            .target(Target::AboutOver(called.over_native())),
        versus("fresh, on guests' threads vs bare", (product_there, bare_there), WALL)
            .target(Target::RatioAtMost(MOST_OVER_BARE)),
    ]
}
