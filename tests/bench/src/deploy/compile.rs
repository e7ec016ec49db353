//! Measures how much one tenant's calls slow down while the sandbox compiles ten components of
//! other tenants.

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use pumphouse_contract::ports::Version;
use pumphouse_sandbox::{HandlerSpec, LoadedVersion, Sandbox};
use tokio::task::{JoinHandle, JoinSet};

use crate::measure::{ensure_ack, percentile};
use crate::options::Options;
use crate::report::Row;
use crate::turns::ROUNDS;
use crate::{guests, host, message, runtime};

const COMPONENTS: usize = 10;
const LABEL: &str = "another tenant's call while ten handlers compile: 99th percentile";

pub(super) fn run(options: &Options) -> Result<Row> {
    let folder = host::create_folder()?;
    let sandbox = host::start_sandbox(folder.path())?;
    let row = runtime::block_on(measure(&sandbox, folder.path(), options));
    sandbox.shutdown();
    row
}

async fn measure(sandbox: &Sandbox, folder: &Path, options: &Options) -> Result<Row> {
    let component = guests::component(guests::EMPTY)?;
    let neighbour = sandbox.load(HandlerSpec::new("neighbour/handler", &component)).await?;
    let version = neighbour.current().context("no version")?;
    let count = options.scaled(COMPONENTS);

    let (mut busy, mut quiet) = (Vec::new(), Vec::new());
    for round in 0..options.scaled(ROUNDS) {
        let start = Instant::now();
        let deploys = start_deploys(sandbox, folder, round * count..(round + 1) * count)?;
        busy.extend(call_until(&version, || deploys.is_finished()).await?);
        deploys.await??;

        // Now measure for equally long without compiling. Doing that right away lets other load on
        // the machine affect both measurements alike.
        let end = Instant::now() + start.elapsed();
        quiet.extend(call_until(&version, || Instant::now() >= end).await?);
    }

    let [busy, quiet] = [busy, quiet].map(|mut took| percentile(&mut took, 0.99) / 1e3);
    Ok(Row::pair(LABEL, "ms", busy, quiet))
}

/// Starts to load one component for each number, and returns a task that ends when all are loaded.
/// Each belongs to a different tenant, so that they share no compiled code.
fn start_deploys(
    sandbox: &Sandbox,
    folder: &Path,
    numbers: Range<usize>,
) -> Result<JoinHandle<Result<()>>> {
    let mut deploys = JoinSet::new();
    for number in numbers {
        let path = folder.join(format!("{number}.wasm"));
        fs::write(&path, guests::with_serial_number(&guests::component(guests::EMPTY)?, number)?)?;
        let (sandbox, spec) =
            (sandbox.clone(), HandlerSpec::new(format!("busy-{number}/handler"), path));
        deploys.spawn(async move { sandbox.load(spec).await });
    }
    Ok(tokio::spawn(async move {
        while let Some(loaded) = deploys.join_next().await {
            loaded??;
        }
        Ok(())
    }))
}

/// Makes one call after another until `is_done` returns true. Returns the duration of each call.
async fn call_until(
    version: &Arc<LoadedVersion>,
    mut is_done: impl FnMut() -> bool,
) -> Result<Vec<Duration>> {
    let (invocation, mut took) = (message::invocation(), Vec::new());
    while !is_done() {
        let start = Instant::now();
        let report = version.call(invocation.clone()).await;
        took.push(start.elapsed());
        ensure_ack(&report.result)?;
    }
    Ok(took)
}
