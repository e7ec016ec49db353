//! A PostgreSQL server, and what it reports about its own work.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use pumphouse_store::Store;
use pumphouse_test_brokers::Postgres;
use tokio::time::sleep;
use tokio_postgres::Client;

use crate::children::processor_time;

const SETTINGS: [&str; 5] = [
    "shared_preload_libraries = pg_stat_statements",
    "shared_buffers = '512MB'",
    // Vacuums and checkpoints would hit random rounds, so they are measured separately.
    "autovacuum = off",
    "checkpoint_timeout = '1h'",
    "max_wal_size = '4GB'",
];

const COUNTERS: &str = "
    SELECT (pg_current_wal_insert_lsn() - '0/0')::float8,
        ARRAY(SELECT pid FROM pg_stat_activity WHERE pid != pg_backend_pid())";
const STATEMENTS: &str = "SELECT queryid, sum(calls)::float8 FROM pg_stat_statements GROUP BY 1";

/// A new store has finished its first purge if the server gets no statement for this long.
const QUIET_TIME: Duration = Duration::from_millis(100);

pub(super) struct Server {
    url: String,
    /// The connection through which we measure. Its own statements and processor time don't count.
    observer: Client,
    _postgres: Postgres,
}

/// The server's work for each message, key or second.
#[derive(Debug)]
pub(super) struct Work {
    /// How often each kind of statement has run, by its id. Omits those that haven't.
    pub(super) statements: HashMap<i64, f64>,
    pub(super) seconds: f64,
    /// Processor time of all its processes, in microseconds.
    pub(super) cpu: f64,
    pub(super) wal_bytes: f64,
}

/// The server's totals at one moment.
pub(super) struct Counters {
    at: Instant,
    statements: HashMap<i64, f64>,
    wal_bytes: f64,
    cpu_by_process: HashMap<i32, f64>,
}

impl Server {
    pub(super) async fn start() -> Result<Self> {
        let mut postgres = Postgres::start_with_fsync().await?;
        let url = postgres.create_database().await?;

        let client = Postgres::connect(&url).await?;
        for setting in SETTINGS {
            client.batch_execute(&format!("ALTER SYSTEM SET {setting}")).await?;
        }
        postgres.restart().await?;

        let observer = Postgres::connect(&url).await?;
        let setup = "SET pg_stat_statements.track = none; CREATE EXTENSION pg_stat_statements";
        observer.batch_execute(setup).await?;
        Ok(Self { url, observer, _postgres: postgres })
    }

    pub(super) async fn connect(&self) -> Result<Client> {
        Ok(Postgres::connect(&self.url).await?)
    }

    /// Opens the store of one host, and waits until it is idle.
    pub(super) async fn open_store(&self) -> Result<Store> {
        let url = self.url.clone();
        let store = pumphouse_postgres::open(move || Ok(url.clone())).await?;

        loop {
            let before = self.counters().await?;
            sleep(QUIET_TIME).await;
            if self.work_since(&before, 1).await?.statements.is_empty() {
                return Ok(store);
            }
        }
    }

    /// Runs statements that don't count as work.
    pub(super) async fn execute(&self, sql: &str) -> Result<()> {
        Ok(self.observer.batch_execute(sql).await?)
    }

    /// Evaluates an expression, which doesn't count as work.
    pub(super) async fn number(&self, expression: &str) -> Result<f64> {
        let sql = format!("SELECT ({expression})::float8");
        Ok(self.observer.query_one(&sql, &[]).await?.try_get(0)?)
    }

    pub(super) async fn counters(&self) -> Result<Counters> {
        let row = self.observer.query_one(COUNTERS, &[]).await?;
        let processes = row.try_get::<_, Vec<i32>>(1)?.into_iter();
        let cpu_by_process: HashMap<_, _> =
            processes.filter_map(|id| Some((id, processor_time(id)?))).collect();
        ensure!(!cpu_by_process.is_empty(), "can't read processor times from /proc");

        let mut statements = HashMap::new();
        for kind in self.observer.query(STATEMENTS, &[]).await? {
            statements.insert(kind.try_get(0)?, kind.try_get(1)?);
        }
        Ok(Counters { at: Instant::now(), statements, wal_bytes: row.try_get(0)?, cpu_by_process })
    }

    /// Returns the server's work since `before`, divided by `units`. The connections that did the
    /// work must still be open, because we read the processor time from their processes.
    pub(super) async fn work_since(&self, before: &Counters, units: usize) -> Result<Work> {
        let (now, units) = (self.counters().await?, units as f64);
        let earlier = |id| before.cpu_by_process.get(id).copied().unwrap_or(0.0);
        let cpu: f64 = now.cpu_by_process.iter().map(|(id, cpu)| cpu - earlier(id)).sum();
        let statements = now.statements.iter().filter_map(|(id, calls)| {
            let calls = calls - before.statements.get(id).copied().unwrap_or(0.0);
            (calls > 0.0).then_some((*id, calls / units))
        });

        Ok(Work {
            statements: statements.collect(),
            seconds: (now.at - before.at).as_secs_f64() / units,
            cpu: cpu / units,
            wal_bytes: (now.wal_bytes - before.wal_bytes) / units,
        })
    }
}
