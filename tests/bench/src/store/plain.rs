//! The baseline: a hand-written loop that deduplicates with two prepared statements per batch.
//!
//! It gives the same guarantee as the store. A claim keeps other hosts from handling the key, and
//! expires if its host dies. A message is acknowledged only after its mark is on disk.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::join_all;
use pumphouse_contract::ports::{Action, Effects, Invocation, ReceiveRequest, Settlement, Source};
use pumphouse_contract::{Count, Delivery};
use tokio::time::timeout;
use tokio_postgres::{Client, Statement};

use super::job::{CountingHandler, Job, KEY_HEADER};
use super::server::Server;
use crate::measure::{ROUND_TIMEOUT, Sample, time_callers};
use crate::native;

/// The same columns, indexes and rows as the store's table.
const CREATE_TABLE: &str = "
    CREATE TABLE plain_keys (LIKE pumphouse.keys INCLUDING ALL);
    INSERT INTO plain_keys SELECT * FROM pumphouse.keys;
    ANALYZE plain_keys";

/// Returns the claimed keys and the marked ones. The keys must be sorted, to avoid deadlocks.
const CLAIM: &str = "
    WITH claimed AS (
        INSERT INTO plain_keys SELECT unnest($1::bytea[]), $2, now() + interval '15 seconds'
        ON CONFLICT (key) DO UPDATE SET token = excluded.token, expires_at = excluded.expires_at
        WHERE plain_keys.expires_at <= now()
        RETURNING key
    )
    SELECT key, true FROM claimed
    UNION ALL
    SELECT key, false FROM plain_keys WHERE key = ANY ($1) AND token IS NULL AND expires_at > now()";

const MARK: &str = "
    UPDATE plain_keys SET token = NULL, expires_at = now() + interval '1 day'
    WHERE key = ANY ($1) AND token = $2";

const LEASE: Duration = Duration::from_secs(60);

type Key = [u8; 16];

pub(super) async fn create_table(server: &Server) -> Result<()> {
    server.execute(CREATE_TABLE).await
}

/// Loops that run concurrently, each with its own connection.
pub(super) struct Loops(Vec<Arc<Loop>>);

impl Loops {
    /// The loops share `concurrency` equally.
    pub(super) async fn connect(server: &Server, count: usize, concurrency: usize) -> Result<Self> {
        let mut loops = Vec::new();
        for _ in 0..count {
            let client = server.connect().await?;
            // Plans each statement only once, and locks rows in the order of the index.
            let settings = "SET plan_cache_mode = force_generic_plan; SET enable_bitmapscan = off";
            client.batch_execute(settings).await?;

            let (claim, mark) = (client.prepare(CLAIM).await?, client.prepare(MARK).await?);
            loops.push(Arc::new(Loop { client, claim, mark, batch_size: concurrency / count }));
        }
        Ok(Self(loops))
    }

    /// Handles and removes all messages. Returns the cost per message.
    pub(super) async fn consume(&self, job: &Job) -> Result<Sample> {
        let source = job.source()?;
        let loops = self.0.iter().map(|one| one.clone().run(source.clone(), job.handler.clone()));

        let sample = timeout(ROUND_TIMEOUT, time_callers(loops, job.messages)).await;
        let sample = sample.context("the plain loop timed out")??;
        job.ensure_each_key_handled_once()?;
        Ok(sample)
    }
}

struct Loop {
    client: Client,
    claim: Statement,
    mark: Statement,
    batch_size: usize,
}

impl Loop {
    async fn run(self: Arc<Self>, source: Arc<dyn Source>, handler: CountingHandler) -> Result<()> {
        let mut batch = Vec::new();
        loop {
            self.fill(&mut batch, &*source).await?;
            if batch.is_empty() {
                return Ok(());
            }

            // A message whose key another loop has claimed stays for the next batch.
            let marked = self.handle(&batch, &handler).await?;
            let done = batch.extract_if(.., |(key, _)| marked.contains(key));
            let acks = Vec::from_iter(done.map(|(_, delivery)| Settlement {
                receipt: delivery.receipt,
                action: Action::Remove,
            }));
            for acks in acks.chunks(source.capabilities().settle_batch) {
                let results = source.settle(acks.to_vec()).await;
                ensure!(results.iter().all(Result::is_ok), "an acknowledgement failed");
            }
        }
    }

    /// Receives until the batch is full or the queue is empty.
    async fn fill(&self, batch: &mut Vec<(Key, Delivery)>, source: &dyn Source) -> Result<()> {
        while batch.len() < self.batch_size {
            let max = source.capabilities().receive_batch.min(self.batch_size - batch.len());
            let request = ReceiveRequest { max, wait: Duration::ZERO, lease: LEASE };
            let deliveries = source.receive(request).await?;
            if deliveries.is_empty() {
                break;
            }

            for delivery in deliveries {
                let key =
                    delivery.message.headers.text(KEY_HEADER).context("the key is missing")?;
                batch.push((u128::from_str_radix(key, 16)?.to_be_bytes(), delivery));
            }
        }
        Ok(())
    }

    /// Claims, handles and marks. Returns the keys that are now marked, also by others.
    async fn handle(
        &self,
        batch: &[(Key, Delivery)],
        handler: &CountingHandler,
    ) -> Result<HashSet<Key>> {
        let token: i64 = rand::random();
        let sorted = Vec::from_iter(BTreeSet::from_iter(batch.iter().map(|(key, _)| &key[..])));

        let (mut claimed, mut marked) = (HashSet::<Key>::new(), HashSet::new());
        for row in self.client.query(&self.claim, &[&sorted, &token]).await? {
            let keys = if row.try_get(1)? { &mut claimed } else { &mut marked };
            keys.insert(row.try_get::<_, &[u8]>(0)?.try_into()?);
        }
        if claimed.is_empty() {
            return Ok(marked);
        }

        let first = batch.iter().filter(|(key, _)| claimed.contains(key) && marked.insert(*key));
        join_all(first.map(|(_, delivery)| call(handler, delivery))).await;

        let keys = Vec::from_iter(claimed.iter().map(|key| &key[..]));
        let changed = self.client.execute(&self.mark, &[&keys, &token]).await?;
        ensure!(changed == keys.len() as u64, "the plain loop lost a claim");
        Ok(marked)
    }
}

async fn call(handler: &CountingHandler, delivery: &Delivery) {
    handler.count_and_wait().await;
    native::handle(&Invocation {
        message: delivery.message.clone(),
        source: "bench".into(),
        subscription: "bench".into(),
        count: Count(0),
        lambda_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    });
}
