//! Measures how long it takes to group and count a million dead letters in the host's index of dead
//! letters, on SQLite and on PostgreSQL.

use std::time::Instant;

use anyhow::{Result, ensure};
use futures_util::future::try_join;
use pumphouse_contract::{Message, Timestamp};
use pumphouse_store::dead_letters::{DeadLetter, Filter, Index, Query, StoredLetter};
use pumphouse_test_brokers::Postgres;

use crate::measure::percentile;
use crate::options::Options;
use crate::report::{Row, figure};

/// Each batch has a thousand dead letters.
const BATCHES: usize = 1_000;
const QUICK_BATCHES: usize = 2;
const BATCH_SIZE: usize = 1_000;
const HANDLERS: usize = 20;
const ROUNDS: usize = 5;
const DESTINATION: &str = "sqs orders-dead-letter";

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    let total = BATCH_SIZE * if options.quick { QUICK_BATCHES } else { BATCHES };
    crate::runtime::block_on(async {
        let directory = tempfile::tempdir()?;
        let sqlite = pumphouse_sqlite::open(directory.path())?;
        fill(&*sqlite.dead_letters, total).await?;
        let on_sqlite = measure("SQLite", &*sqlite.dead_letters, total).await?;

        let server = Postgres::start_with_fsync().await?;
        let url = server.create_database().await?;
        let client = Postgres::connect(&url).await?;
        let index = pumphouse_postgres::open(move || Ok(url.clone())).await?.dead_letters;
        fill(&*index, total).await?;
        let before =
            measure("PostgreSQL, before autovacuum has analyzed it", &*index, total).await?;

        // Autovacuum would analyze the table within a minute, but filling it takes less than that.
        client.batch_execute("ANALYZE").await?;
        let after = measure("PostgreSQL", &*index, total).await?;
        Ok(vec![on_sqlite, after, before])
    })
}

async fn fill(index: &dyn Index, total: usize) -> Result<()> {
    for first in (0..total).step_by(BATCH_SIZE) {
        index.import((first..first + BATCH_SIZE).map(letter).collect()).await?;
    }
    Ok(())
}

async fn measure(store: &str, index: &dyn Index, total: usize) -> Result<Row> {
    let mut took = Vec::new();
    for _ in 0..ROUNDS {
        let query = Query { filter: Filter::default(), configured: vec![DESTINATION.to_owned()] };
        let start = Instant::now();
        let (groups, _) = try_join(index.groups(query), index.counts()).await?;
        took.push(start.elapsed());

        let counted: u64 = groups.iter().map(|group| group.count).sum();
        ensure!((groups.len(), counted) == (HANDLERS, total as u64), "the summary is wrong");
    }

    Ok(Row::new(store, [figure(percentile(&mut took, 0.5) / 1e6, "s")]))
}

/// An entry of the index, without a copy of its message. The index limits the space for such
/// copies, and a million wouldn't fit.
fn letter(number: usize) -> StoredLetter {
    let headers = [
        ("rejectionReason", "DeliveryError".to_owned()),
        ("rejectionMessage", format!("no customer for order {number} (src/lib.rs:16)")),
        ("rejectedBy", format!("orders/acme/work-{}@4dcf1e7708ab", number % HANDLERS)),
    ];
    let headers = headers.into_iter().collect();
    let message = Message { id: format!("{number:036}"), headers, ..Message::default() };
    let entry = DeadLetter::new(DESTINATION, message, Timestamp(number as u64)).entry;
    StoredLetter { entry, message: None, is_own: false, job_tenant: None }
}
