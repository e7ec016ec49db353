//! Compares a host on queues in PostgreSQL with a plain consumer that calls pgmq's functions.

use std::fs;
use std::hint::black_box;

use anyhow::Result;
use pumphouse_pgmq::PgmqBroker;
use pumphouse_test_brokers::Postgres;
use serde_json::json;
use tokio_postgres::Client;

use crate::guests;
use crate::host::{self, CountingHost, HostSpec};
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

const MESSAGES: usize = 10_000;
/// The plain consumer has this many loops, each with one batch. The host may have the same total
/// number of messages in progress.
const LOOPS: usize = 2;
const BATCH: usize = 100;
const KEYS: usize = 1_000;

/// Sends `$2` messages to the queue `$1`, with the body `$3` and the headers `$4`. Their ordering
/// keys cycle through `$5` values.
const FILL: &str = "
    SELECT FROM generate_series(1, $2::integer) AS n, pgmq.send(
        $1, to_jsonb($3::text), $4::text::jsonb || jsonb_build_object('x-pgmq-group', n % $5)
    )";

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(async {
        let server = Postgres::start_with_fsync().await?;
        let url = server.create_database().await?;
        Postgres::install_pgmq(&url).await?;

        let mut rows = compare(options, &url, "PostgreSQL", false).await?;
        rows.extend(compare(options, &url, "PostgreSQL with order", true).await?);
        Ok(rows)
    })
}

async fn compare(options: &Options, url: &str, name: &str, is_ordered: bool) -> Result<Vec<Row>> {
    let (client, folder) = (Postgres::connect(url).await?, host::create_folder()?);
    fs::write(folder.path().join("url"), url)?;
    let read = if is_ordered { "read_grouped_head" } else { "read" };
    let messages = options.scaled(MESSAGES);

    let run_turn = async |turn: Turn| {
        let queue = format!("{read}_{turn}");
        let spec = HostSpec {
            folder: folder.path(),
            brokers: host::brokers().with(PgmqBroker),
            source: format!("{{ pgmq = {{ queue = '{queue}', ordered = {is_ordered} }} }}"),
            concurrency: LOOPS * BATCH,
            settings: "pgmq = { url.file = 'url', provision = 'create' }".to_owned(),
        };

        // A host creates the queues of both sides, so that they have the same indexes.
        CountingHost::start_paused(spec.builder(guests::EMPTY)?, 0).await?.stop().await?;
        fill(&client, &queue, messages).await?;
        if turn.is_host() {
            spec.consume(messages).await
        } else {
            consume(url, &queue, read, messages).await
        }
    };
    take_turns(name, options, run_turn).await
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
