//! Measures the work that messages and idle hosts cause in the shared store, on PostgreSQL.
//! Estimates the store's limits from that.
//!
//! A subscription with `deduplicate` writes a mark to the store for each handled message. The store
//! purges marks when they have expired.

mod server;

use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_contract::{HeaderValue, Outgoing};
use pumphouse_embedded::EmbeddedQueues;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use self::server::{Server, Work};
use crate::host::{self, CountingHost, HostSpec};
use crate::measure::ROUND_TIMEOUT;
use crate::options::Options;
use crate::report::{Row, figure};
use crate::runtime::{self, clock};
use crate::{embedded, guests, message};

/// The number of messages in progress on a busy host.
const HIGH_CONCURRENCY: usize = 256;
const MESSAGES: usize = 50_000;
const QUICK_MESSAGES: usize = 1_000;
const SERIAL_MESSAGES: usize = 1_000;
/// After a checkpoint, the first change to a page writes the whole page to the WAL. With so few
/// messages, most change different pages, as they would in a large table.
const MESSAGES_AFTER_CHECKPOINT: usize = 250;
/// How long to measure an idle host. That time includes one purge.
const IDLE_SECONDS: usize = 30;
const POLL: Duration = Duration::from_millis(100);

const DEDUPLICATION: &str = "
    subscriptions.work.dead_letter.embedded.queue = 'dead-letter'
    subscriptions.work.deduplicate.key = 'header:idempotency-key'";

const TABLE_SIZE: &str = "pg_total_relation_size('pumphouse.keys')";
const KEYS: &str = "SELECT count(*) FROM pumphouse.keys";

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(measure(options))
}

async fn measure(options: &Options) -> Result<Vec<Row>> {
    let bench = Bench { server: Server::start().await?, folder: host::create_folder()? };
    let (server, messages) = (&bench.server, options.choose(MESSAGES, QUICK_MESSAGES));

    let idle = bench.idle(options.scaled(IDLE_SECONDS)).await?;
    let plain = bench.handle(messages, HIGH_CONCURRENCY, "").await?;
    let batched = bench.handle(messages, HIGH_CONCURRENCY, DEDUPLICATION).await?;
    let bytes_per_mark = server.number(TABLE_SIZE).await? / server.number(KEYS).await?;
    let serial = bench.handle(options.scaled(SERIAL_MESSAGES), 1, DEDUPLICATION).await?;

    server.execute("CHECKPOINT").await?;
    let after_checkpoint =
        bench.handle(MESSAGES_AFTER_CHECKPOINT, HIGH_CONCURRENCY, DEDUPLICATION).await?;

    // Each message also pays for purging its mark.
    let removal = remove_marks(server).await?;
    let per_core = |work: &Work| 1e6 / (work.cpu + removal.cpu);
    let wal = |work: &Work| 1_000.0 * (work.wal_bytes + removal.wal_bytes) / 1e6;
    let disk = 1_000.0 * 86_400.0 * bytes_per_mark / 1e9;

    // Leave out the kinds of statements that an idle host sends too. Their number depends on the
    // time, so a slow machine would count more of them for each message.
    let statements = |work: &Work| {
        let own = work.statements.iter().filter(|(id, _)| !idle.statements.contains_key(id));
        own.fold(0.0, |sum, (_, calls)| sum + calls)
    };
    let idle_rate = idle.statements.values().sum::<f64>() / idle.seconds;

    let results = [
        ("message without deduplication: statements", statements(&plain), ""),
        ("message at concurrency 1: statements", statements(&serial), ""),
        ("message at concurrency 256: statements", statements(&batched), ""),
        ("second of an idle host: statements", idle_rate, ""),
        ("estimate: messages per database core, not batched", per_core(&serial), "/s"),
        ("estimate: messages per database core, batched", per_core(&batched), "/s"),
        ("estimate: idle hosts per database core", 1e6 / idle.cpu, ""),
        ("estimate: WAL for 1,000 messages/s, small table", wal(&batched), "MB/s"),
        ("estimate: WAL for 1,000 messages/s, large table", wal(&after_checkpoint), "MB/s"),
        ("estimate: disk for 1,000 marks/s that last a day", disk, "GB"),
    ];
    Ok(results.map(|(label, value, unit)| Row::new(label, [figure(value, unit)])).into())
}

/// Runs one host at a time, so that nothing else uses the server.
struct Bench {
    server: Server,
    folder: TempDir,
}

impl Bench {
    /// Runs a host without messages, and returns the server's work for each second.
    async fn idle(&self, seconds: usize) -> Result<Work> {
        let host = self.start_host(0, HIGH_CONCURRENCY, DEDUPLICATION).await?;
        host.resume().await?;
        // Start measuring between two of the host's heartbeats, after it has opened its
        // connections.
        sleep(Duration::from_millis(1_500)).await;

        let before = self.server.counters().await?;
        sleep(Duration::from_secs(seconds as u64)).await;
        let work = self.server.work_since(&before, seconds).await?;
        host.stop().await?;
        Ok(work)
    }

    /// Lets a host handle messages, and returns the server's work for each message.
    async fn handle(&self, messages: usize, concurrency: usize, settings: &str) -> Result<Work> {
        let host = self.start_host(messages, concurrency, settings).await?;
        let before = self.server.counters().await?;
        host.consume().await?;
        let work = self.server.work_since(&before, messages).await?;
        host.stop().await?;
        Ok(work)
    }

    async fn start_host(
        &self,
        messages: usize,
        concurrency: usize,
        settings: &str,
    ) -> Result<CountingHost> {
        let broker = EmbeddedQueues::memory(clock());
        embedded::fill(&broker, messages, new_message).await?;

        let spec = HostSpec {
            settings: settings.to_owned(),
            ..embedded::host_spec(self.folder.path(), &broker, concurrency)
        };
        let store = self.server.open_store().await?;
        CountingHost::start_paused(spec.builder(guests::EMPTY)?.store(store), messages).await
    }
}

/// A message whose idempotency key is a random number of 128 bits, like a UUID.
fn new_message() -> Outgoing {
    let key = HeaderValue::from(format!("{:032x}", rand::random::<u128>()).as_str());
    Outgoing { headers: [("idempotency-key", key)].into_iter().collect(), ..message::outgoing() }
}

/// Lets all marks expire. Returns the work of purging and vacuuming each one.
async fn remove_marks(server: &Server) -> Result<Work> {
    server.execute("UPDATE pumphouse.keys SET expires_at = expires_at - interval '2 days'").await?;
    server.execute("VACUUM ANALYZE pumphouse.keys").await?;
    let (marks, client) = (server.number(KEYS).await?, server.connect().await?);

    // Opening a store starts a purge.
    let before = server.counters().await?;
    let _store = server.open_store().await?;
    let purged = async {
        while server.number(KEYS).await? > 0.0 {
            sleep(POLL).await;
        }
        anyhow::Ok(())
    };
    timeout(ROUND_TIMEOUT, purged).await.context("the expired marks weren't purged")??;

    client.batch_execute("VACUUM pumphouse.keys").await?;
    server.work_since(&before, marks as usize).await
}
