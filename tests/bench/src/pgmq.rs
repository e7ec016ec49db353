//! Compares the pump on queues in PostgreSQL with a plain consumer that calls pgmq's functions.

use std::hint::black_box;
use std::sync::Arc;

use anyhow::Result;
use pumphouse_broker_common::{Provision, Timeouts};
use pumphouse_pgmq::{Order, Pgmq};
use pumphouse_test_brokers::Postgres;
use serde_json::json;
use tokio_postgres::Client;

use crate::counting_source::CountingSource;
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::native::Native;
use crate::options::Options;
use crate::pump_run::PumpRun;
use crate::report::Line;
use crate::runtime::{self, clock};
use crate::turns::{Side, turns};

const ROUNDS: usize = 10;
const MESSAGES: usize = 10_000;
/// The plain consumer has this many loops, each with one batch. The pump has as many slots.
const LOOPS: usize = 2;
const BATCH: usize = 100;
const KEYS: usize = 1_000;

/// Each message of a key is followed by one of every other key.
const FILL: &str = "
    SELECT FROM generate_series(1, $2::integer) AS n, pgmq.send(
        $1, to_jsonb($3::text), $4::text::jsonb || jsonb_build_object('x-pgmq-group', n % $5)
    )";

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    runtime::block_on(async {
        let server = Postgres::start_with_fsync().await?;
        let url = server.create_database().await?;
        Postgres::install_pgmq(&url).await?;

        let mut lines = compare(options, &url, "pgmq", Order::Unordered, "read").await?;
        let ordered = compare(options, &url, "pgmq-ordered", Order::ByKey, "read_grouped_head");
        lines.extend(ordered.await?);
        Ok(lines)
    })
}

/// `read` is pgmq's function for this order.
async fn compare(
    options: &Options,
    url: &str,
    name: &str,
    order: Order,
    read: &str,
) -> Result<Vec<Line>> {
    let (client, copy) = (Postgres::connect(url).await?, url.to_owned());
    let pgmq = Pgmq::new(Arc::new(move || Ok(copy.clone())), clock(), Timeouts::default());
    let messages = options.scaled(MESSAGES);
    let (mut plain, mut pumped) = (Side::default(), Side::default());

    for turn in turns(options.scaled(ROUNDS)) {
        let queue = format!("{name}-{turn}");
        let source = CountingSource::new(pgmq.source(&queue, order, Provision::Create).await?);
        fill(&client, &queue, messages).await?;

        if turn.is_pump() {
            let (handler, concurrency) = (Arc::new(Native), LOOPS * BATCH);
            let run =
                PumpRun { source: source.clone(), handler, clock: clock(), concurrency, messages };
            pumped.add(turn, run.run().await?, source.requests(), messages);
        } else {
            plain.add(turn, consume(url, &queue, read, messages).await?, 0, messages);
        }
    }
    Ok(pumped.compare_with(&format!("{name}, native"), "plain", &plain))
}

async fn fill(client: &Client, queue: &str, messages: usize) -> Result<()> {
    let (name, value) = message::HEADER;
    let (body, headers) = (message::text(), json!({ name: value }).to_string());
    let (messages, keys) = (i32::try_from(messages)?, i32::try_from(KEYS)?);
    client.execute(FILL, &[&queue, &messages, &body, &headers, &keys]).await?;
    Ok(())
}

/// A good consumer as a developer would write it by hand. Each loop reads a batch, and deletes it
/// with one statement.
async fn consume(url: &str, queue: &str, read: &str, messages: usize) -> Result<Sample> {
    let mut loops = Vec::new();
    for _ in 0..LOOPS {
        let client = Postgres::connect(url).await?;
        let read = format!(
            "SELECT msg_id, read_ct, message::text, headers::text
             FROM pgmq.{read}('{queue}', 60, {BATCH})"
        );
        let read = client.prepare(&read).await?;
        let delete =
            client.prepare(&format!("SELECT pgmq.delete('{queue}', $1::bigint[])")).await?;

        loops.push(async move {
            while let rows @ [_, ..] = &*client.query(&read, &[]).await? {
                let mut ids: Vec<i64> = Vec::new();
                for row in rows {
                    black_box::<(String, String)>((row.try_get(2)?, row.try_get(3)?));
                    ids.push(row.try_get(0)?);
                }
                client.execute(&delete, &[&ids]).await?;
            }
            Ok(())
        });
    }
    time_callers(loops.into_iter(), messages).await
}
