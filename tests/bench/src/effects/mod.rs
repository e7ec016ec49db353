//! Compares handlers that publish and use SQL with a hand-written consumer that gives the same
//! guarantees.

mod comparison;
mod forward;
mod host;
mod ledger;
mod network;
mod plain;
mod plain_ledger;
mod queue;
mod sqs_queue;
mod turn_source;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_test_brokers::Postgres;

use self::ledger::Accounts;
use crate::options::Options;
use crate::report::Line;
use crate::runtime::{self, clock};

/// The heading above this group's table in `docs/results/benchmarks.md`.
pub(crate) const HEADING: &str = "### Publishing and SQL";

/// Our estimate for a request to SQS from the same region.
const SQS_DELAY: Duration = Duration::from_millis(10);
/// Our estimate for a database in another zone of the same region.
const DATABASE_DELAY: Duration = Duration::from_millis(1);

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    runtime::block_on(measure(options))
}

async fn measure(options: &Options) -> Result<Vec<Line>> {
    // Uses the disk of the build directory, because a temporary folder may be in memory.
    let executable = std::env::current_exe()?;
    let folder = tempfile::tempdir_in(executable.parent().unwrap_or(Path::new(".")));
    let folder = folder.context("creating a state folder")?;
    let folder = folder.path();

    let mut lines = forward::on_sqs(folder, SQS_DELAY, options).await?;
    lines.extend(forward::on_sqs(folder, Duration::ZERO, options).await?);

    let broker = EmbeddedQueues::open(&folder.join("broker"), clock()).await?;
    lines.extend(forward::on_embedded(folder, &broker, options).await?);

    let postgres = Postgres::start_with_fsync().await?;
    for delay in [DATABASE_DELAY, Duration::ZERO] {
        for accounts in [Accounts::Even, Accounts::Hot] {
            let compared = ledger::compare(folder, &broker, &postgres, accounts, delay, options);
            lines.extend(compared.await?);
        }
    }

    broker.close().await;
    Ok(lines)
}
