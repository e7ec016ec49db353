//! Measures the shared store, on a real PostgreSQL.

mod cost;
mod job;
mod plain;
mod server;
mod speed;

use anyhow::Result;

use self::server::Server;
use crate::cores::Cores;
use crate::options::Options;
use crate::report::Line;
use crate::runtime;

/// The heading above this group's table in `docs/results/benchmarks.md`.
pub(crate) const HEADING: &str = "### Shared store";

/// The number of messages in progress on a busy host.
const HIGH_CONCURRENCY: usize = 256;

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    let mut lines = on_separate_cores(options)?;
    lines.extend(runtime::block_on(measure(options))?);
    Ok(lines)
}

/// Gives the database its own core, as the brokers have in their benchmarks.
fn on_separate_cores(options: &Options) -> Result<Vec<Line>> {
    let cores = Cores::split();
    runtime::block_on(async {
        let server = Server::start().await?;
        cores.as_ref().inspect(|cores| cores.move_servers());
        speed::compare_on_separate_cores(&server, options).await
    })
}

/// Each step has its own stores, so that nothing else uses the server meanwhile.
async fn measure(options: &Options) -> Result<Vec<Line>> {
    let server = Server::start().await?;
    let mut lines = vec![cost::without_deduplication(&server, options).await?];
    let idle_host = cost::idle_host(&server, options).await?;

    lines.extend(speed::compare_on_shared_cores(&server, options).await?);
    lines.extend(speed::compare_hosts(&server, options).await?);
    lines.extend(cost::Costs::measure(&server, options, idle_host).await?.lines());
    Ok(lines)
}
