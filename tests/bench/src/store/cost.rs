//! Measures what messages and idle hosts cost the database, and estimates its limits from that.

use std::slice;
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host};
use pumphouse_store::Store;
use tokio::time::{sleep, timeout};

use super::HIGH_CONCURRENCY;
use super::job::{Job, with_crash_guard};
use super::server::{Server, Work};
use crate::guests::Guest;
use crate::measure::ROUND_TIMEOUT;
use crate::options::Options;
use crate::report::{Line, Target};

const MESSAGES: usize = 50_000;
const QUICK_MESSAGES: usize = 1_000;
const SERIAL_MESSAGES: usize = 1_000;
/// So few that most of them change different pages.
const MESSAGES_AFTER_CHECKPOINT: usize = 250;
/// Includes one purge.
const IDLE_SECONDS: usize = 30;
const POLL: Duration = Duration::from_millis(100);

const IDLE_HOST: &str = r#"
    host = { state = "state", admin.listen = "off", isolation = "none" }
    tenants.bench.handlers.idle.component = "idle.wasm"

    [subscriptions.idle]
    source.embedded.queue = "idle"
    handler = "bench/idle"
    dead_letter.embedded.queue = "idle-dead-letter"
    deduplicate = { key = "header:idempotency-key" }
"#;

const TABLE_SIZE: &str = "pg_total_relation_size('pumphouse.keys')";
const KEYS: &str = "SELECT count(*) FROM pumphouse.keys";

/// Counts all statements while a pump with only a crash guard handles messages.
pub(super) async fn without_deduplication(server: &Server, options: &Options) -> Result<Line> {
    let store = server.open_store().await?;
    let job = Job::new(options.scaled(MESSAGES), Duration::ZERO).await?;
    let pump_run = job.pump_run(HIGH_CONCURRENCY)?;

    let before = server.counters().await?;
    pump_run.run_as(|subscription| vec![with_crash_guard(subscription, &store)]).await?;
    let work = server.work_since(&before, job.messages).await?;

    let line = Line::single("message without deduplication: statements", "", work.statements);
    Ok(line.target(Target::AtMost(0.0)))
}

/// Runs a whole host without messages. Returns its work for each second.
pub(super) async fn idle_host(server: &Server, options: &Options) -> Result<Work> {
    let folder = tempfile::tempdir()?;
    std::fs::copy(Guest::WithoutWasi.component()?, folder.path().join("idle.wasm"))?;
    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let path = folder.path().join("pumphouse.toml");
    let config = pumphouse_config::parse(IDLE_HOST, &path, &brokers)?.config;

    let host = Host::builder(config).store(server.open_store().await?).start().await?;
    // Starts between two heartbeats, after the host has opened its connections.
    sleep(Duration::from_millis(1_500)).await;

    let (before, seconds) = (server.counters().await?, options.scaled(IDLE_SECONDS));
    sleep(Duration::from_secs(seconds as u64)).await;
    let work = server.work_since(&before, seconds).await;

    host.stop().await;
    work
}

/// The database's work for each message, unless a field says otherwise.
pub(super) struct Costs {
    serial: Work,
    concurrent: Work,
    after_checkpoint: Work,
    /// For each mark.
    removal: Work,
    bytes_per_mark: f64,
    /// For each second.
    idle_host: Work,
}

impl Costs {
    pub(super) async fn measure(
        server: &Server,
        options: &Options,
        idle_host: Work,
    ) -> Result<Self> {
        let store = server.open_store().await?;
        let messages = options.choose(MESSAGES, QUICK_MESSAGES);
        let concurrent = handle(server, &store, messages, HIGH_CONCURRENCY).await?;
        let serial = handle(server, &store, options.scaled(SERIAL_MESSAGES), 1).await?;

        server.execute("CHECKPOINT").await?;
        let after_checkpoint =
            handle(server, &store, MESSAGES_AFTER_CHECKPOINT, HIGH_CONCURRENCY).await?;

        // Only marks that went through a lock have their real size.
        server.execute("TRUNCATE pumphouse.keys").await?;
        handle(server, &store, messages, HIGH_CONCURRENCY).await?;
        let bytes_per_mark = server.number(TABLE_SIZE).await? / server.number(KEYS).await?;
        drop(store);

        let removal = remove_marks(server).await?;
        Ok(Self { serial, concurrent, after_checkpoint, removal, bytes_per_mark, idle_host })
    }

    pub(super) fn lines(&self) -> Vec<Line> {
        let concurrent = format!("message at concurrency {HIGH_CONCURRENCY}");
        let mut lines = Vec::new();
        for (name, work) in [
            ("message at concurrency 1", self.serial),
            (&concurrent, self.concurrent),
            ("second of an idle host", self.idle_host),
        ] {
            lines.extend([
                Line::single(format!("{name}: statements"), "", work.statements),
                Line::single(format!("{name}: database CPU"), "µs", work.cpu),
                Line::single(format!("{name}: WAL"), "bytes", work.wal_bytes),
            ]);
        }

        lines.extend([
            Line::single(
                "message after a checkpoint: WAL",
                "bytes",
                self.after_checkpoint.wal_bytes,
            ),
            Line::single("mark: disk", "bytes", self.bytes_per_mark),
            Line::single("mark: database CPU to purge and vacuum it", "µs", self.removal.cpu),
            Line::single("mark: WAL to purge and vacuum it", "bytes", self.removal.wal_bytes),
        ]);
        lines.extend(self.estimates());
        lines
    }

    /// Each message also pays for purging its mark.
    fn estimates(&self) -> [Line; 6] {
        let per_core = |work: Work| 1e6 / (work.cpu + self.removal.cpu);
        let wal = |work: Work| 1_000.0 * (work.wal_bytes + self.removal.wal_bytes) / 1e6;
        let disk = 1_000.0 * 86_400.0 * self.bytes_per_mark / 1e9;

        [
            ("messages per database core, not batched", "/s", per_core(self.serial)),
            ("messages per database core, batched", "/s", per_core(self.concurrent)),
            ("idle hosts per database core", "", 1e6 / self.idle_host.cpu),
            ("WAL for 1,000 messages/s, small table", "MB/s", wal(self.concurrent)),
            ("WAL for 1,000 messages/s, large table", "MB/s", wal(self.after_checkpoint)),
            ("disk for 1,000 marks/s that last a day", "GB", disk),
        ]
        .map(|(name, unit, value)| Line::single(format!("estimate: {name}"), unit, value))
    }
}

async fn handle(
    server: &Server,
    store: &Store,
    messages: usize,
    concurrency: usize,
) -> Result<Work> {
    let job = Job::new(messages, Duration::ZERO).await?;
    let before = server.counters().await?;
    job.deduplicate(slice::from_ref(store), concurrency).await?;
    server.work_since(&before, messages).await
}

/// Lets all marks expire. Returns the work of purging and vacuuming each one.
async fn remove_marks(server: &Server) -> Result<Work> {
    server.execute("UPDATE pumphouse.keys SET expires_at = expires_at - interval '2 days'").await?;
    server.execute("VACUUM ANALYZE pumphouse.keys").await?;
    let (marks, client) = (server.number(KEYS).await?, server.connect().await?);

    // A store purges when it opens.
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
