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

use std::time::Duration;

use anyhow::Result;
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_test_brokers::Postgres;

use self::ledger::Accounts;
use crate::host::create_folder;
use crate::options::Options;
use crate::report::Row;
use crate::runtime::{self, clock};

/// Our estimate for a request to SQS from the same region.
const SQS_DELAY: Duration = Duration::from_millis(10);
/// Our estimate for a database in another zone of the same region.
const DATABASE_DELAY: Duration = Duration::from_millis(1);

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(measure(options))
}

async fn measure(options: &Options) -> Result<Vec<Row>> {
    let folder = create_folder()?;
    let folder = folder.path();

    let mut rows = forward::on_sqs(folder, SQS_DELAY, options).await?;
    rows.extend(forward::on_sqs(folder, Duration::ZERO, options).await?);

    let broker = EmbeddedQueues::open(&folder.join("broker"), clock()).await?;
    rows.extend(forward::on_embedded(folder, &broker, options).await?);

    let postgres = Postgres::start_with_fsync().await?;
    for delay in [DATABASE_DELAY, Duration::ZERO] {
        for accounts in [Accounts::Even, Accounts::Hot] {
            let compared = ledger::compare(folder, &broker, &postgres, accounts, delay, options);
            rows.extend(compared.await?);
        }
    }

    broker.close().await;
    Ok(rows)
}
