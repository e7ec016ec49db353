//! Adapts queues in PostgreSQL (pgmq) to the conformance suite. All tests share one database.
//!
//! The case itself creates queues and counts messages with SQL, as another program would.

use std::fs;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use pumphouse_broker_common::{Broker, Provision, Timeouts};
use pumphouse_conformance::{
    Backend, Configuration, QueueNames, RawMessage, Role, Sample, Suite, async_trait,
    count_allocations,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_contract::{BrokerCount, Outgoing};
use pumphouse_pgmq::{Order, Pgmq, PgmqBroker};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::{Postgres, run_pgmq_client};
use tempfile::NamedTempFile;
use tokio::sync::OnceCell;
use tokio_postgres::Client;

const UNORDERED: Configuration = Configuration {
    delays_messages: true,
    decodes_everything: false,
    has_typed_headers: true,
    max_headers: 100,
    reports_depth: true,
    reports_age: true,
    ..Configuration::new("PostgreSQL")
};
const ORDERED: Configuration = Configuration { name: "PostgreSQL ordered", ..UNORDERED };

pub(crate) const CONFIGURATIONS: &[Configuration] = &[UNORDERED, ORDERED];

static DATABASE: OnceCell<Database> = OnceCell::const_new();

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add(configuration, move || async move {
        let database = DATABASE.get_or_try_init(Database::start).await?;
        let url_file = NamedTempFile::new()?;
        fs::write(&url_file, &database.url)?;

        let order = if configuration == ORDERED { Order::ByKey } else { Order::Unordered };
        Ok(Box::new(Queues { database, url_file, order }) as Box<dyn Backend>)
    });
}

/// Stops the server and removes its files. This needs an explicit call, because a static is never
/// dropped.
pub(crate) fn stop_server() {
    drop(DATABASE.get().and_then(|database| database.server.lock().take()));
}

struct Database {
    server: Mutex<Option<Postgres>>,
    url: String,
    client: Client,
    pgmq: Pgmq,
}

impl Database {
    async fn start() -> Result<Self> {
        let server = Postgres::start().await?;
        let url = server.create_database().await?;
        let (client, copy) = (Postgres::connect(&url).await?, url.clone());
        let read_url = Arc::new(move || Ok(copy.clone()));
        let pgmq = Pgmq::new(read_url, Arc::new(SystemClock::new()), Timeouts::default());

        // The cases read messages with pgmq's own functions.
        Postgres::install_pgmq(&url).await?;
        Ok(Self { server: Mutex::new(Some(server)), url, client, pgmq })
    }
}

struct Queues {
    database: &'static Database,
    url_file: NamedTempFile,
    order: Order,
}

impl Queues {
    /// Calls a function of `samples.py`.
    async fn run_client(&self, call: &str) -> Result<Vec<Sample>> {
        let code = format!("{}\nprint(json.dumps({call}))", include_str!("samples.py"));
        Ok(serde_json::from_str(&run_pgmq_client(&self.database.url, &code).await?)?)
    }
}

#[async_trait]
impl Backend for Queues {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(PgmqBroker)
    }

    fn section_keys(&self) -> String {
        format!("url.file = '{}'\nprovision = 'assume'", self.url_file.path().display())
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        let (queue, ordered) = (names.of(role), self.order == Order::ByKey);
        format!("source.pgmq = {{ queue = '{queue}', ordered = {ordered} }}")
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ pgmq.queue = '{queue}' }}")
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.database.client.execute("SELECT pgmq.create($1)", &[&queue]).await?;
        if self.order == Order::ByKey {
            // Opening the source with `Provision::Create` adds the index that an ordered queue
            // needs.
            self.database.pgmq.source(queue, self.order, Provision::Create).await?;
        }
        Ok(())
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        let query = "SELECT FROM pgmq.list_queues() WHERE queue_name = $1";
        Ok(self.database.client.query_opt(query, &[&queue]).await?.is_some())
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        Ok(self.database.pgmq.source(queue, Order::Unordered, Provision::Assume).await?)
    }

    async fn source(&self, names: &QueueNames) -> Result<Arc<dyn Source>> {
        let queue = names.of(Role::Source);
        Ok(self.database.pgmq.source(&queue, self.order, Provision::Assume).await?)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(self.database.pgmq.sink(queue, Provision::Assume).await?)
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        self.run_client(&format!("send({:?})", names.of(Role::Source))).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        self.run_client(&format!("read({:?}, {count})", names.of(Role::Source))).await
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        let query = format!("SELECT count(*) FROM pgmq.\"q_{queue}\"");
        let row = self.database.client.query_typed_one(&query, &[]).await?;
        Ok(row.try_get::<_, i64>(0)?.try_into()?)
    }

    async fn send_undecodable(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        let send = "SELECT pgmq.send($1, $2::text::jsonb, headers => jsonb_build_object(
            'pumphouse-encoding', 'base64', 'x-pgmq-group', $3::text
        ))";
        let (queue, body) = (names.of(Role::Source), String::from_utf8_lossy(&message.body));
        let body = serde_json::Value::from(body).to_string();
        self.database.client.execute(send, &[&queue, &body, &message.ordering_key]).await?;
        Ok(())
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let read = "SELECT coalesce(headers #>> '{pumphouse-body,text}', message::text),
            (headers - 'pumphouse-body')::text FROM pgmq.read($1, 30, 1)";
        let row = self.database.client.query_opt(read, &[&queue]).await?;
        let row = row.context("the queue is empty")?;
        let metadata = serde_json::from_str(row.try_get(1)?)?;
        Ok(Some(RawMessage { body: row.try_get(0)?, metadata }))
    }

    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        let row = self.database.client.query_one("SELECT 7 AS read_ct", &[]).await?;
        let (counted, allocated) = count_allocations(|| pumphouse_pgmq::broker_count(&row).ok());
        ensure!(counted == Some(BrokerCount::approximate(7)), "the source read {counted:?}");
        Ok(Some(allocated))
    }
}
