//! Measures the shared store, on a real PostgreSQL.

mod cost;
mod job;
mod plain;
mod server;
mod speed;

use anyhow::Result;

use self::server::Server;
use crate::options::Options;
use crate::report::Line;
use crate::runtime;

/// The heading above this group's table in `docs/benchmarks.md`.
pub(crate) const HEADING: &str = "## Shared store";

/// The number of messages in progress on a busy host.
const HIGH_CONCURRENCY: usize = 256;

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    runtime::block_on(measure(options))
}

/// Each step has its own stores, so that nothing else uses the server meanwhile.
async fn measure(options: &Options) -> Result<Vec<Line>> {
    let server = Server::start().await?;
    let mut lines = vec![cost::without_deduplication(&server, options).await?];
    let idle_host = cost::idle_host(&server, options).await?;

    lines.extend(speed::compare_with_loop(&server, options).await?);
    lines.extend(speed::compare_hosts(&server, options).await?);
    lines.extend(cost::Costs::measure(&server, options, idle_host).await?.lines());
    Ok(lines)
}
