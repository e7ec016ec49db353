//! Compares handlers that publish and use SQL with a *plain consumer*, which is hand-written and
//! gives the same guarantees.

mod comparison;
mod forward;
mod host;
mod ledger;
mod network;
mod plain;
mod plain_batch_ledger;
mod plain_ledger;
mod queue;
mod sqs_queue;
mod turn_source;

use std::time::Duration;

use anyhow::Result;
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_test_brokers::Postgres;

use self::ledger::{Accounts, Batches, LedgerComparison};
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

/// Runs the comparisons of the ledger that use batches.
pub(crate) fn run_batches(options: &Options) -> Result<Vec<Row>> {
    let ledgers = [Batches::Host, Batches::Both].map(|batches| LedgerComparison {
        accounts: Accounts::Even,
        batches,
        delay: Duration::ZERO,
    });
    runtime::block_on(compare_ledgers(&ledgers, options))
}

async fn measure(options: &Options) -> Result<Vec<Row>> {
    let folder = create_folder()?;
    let folder = folder.path();

    let mut rows = forward::on_sqs(folder, SQS_DELAY, options).await?;
    rows.extend(forward::on_sqs(folder, Duration::ZERO, options).await?);

    let broker = EmbeddedQueues::open(&folder.join("broker"), clock()).await?;
    rows.extend(forward::on_embedded(folder, &broker, options).await?);

    broker.close().await;

    let both_kinds = |delay| {
        [Accounts::Even, Accounts::Hot].map(|accounts| LedgerComparison {
            accounts,
            batches: Batches::None,
            delay,
        })
    };
    let ledgers = [both_kinds(DATABASE_DELAY), both_kinds(Duration::ZERO)].concat();
    rows.extend(compare_ledgers(&ledgers, options).await?);
    Ok(rows)
}

async fn compare_ledgers(ledgers: &[LedgerComparison], options: &Options) -> Result<Vec<Row>> {
    let folder = create_folder()?;
    let broker = EmbeddedQueues::open(&folder.path().join("broker"), clock()).await?;
    let postgres = Postgres::start_with_fsync().await?;

    let mut rows = Vec::new();
    for ledger in ledgers {
        rows.extend(ledger.compare(folder.path(), &broker, &postgres, options).await?);
    }
    broker.close().await;
    Ok(rows)
}
