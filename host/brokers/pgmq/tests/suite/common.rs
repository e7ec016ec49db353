//! Helpers that give each test its own database, with the queue `orders`.

use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_broker_common::{
    Broker, ConnectionConfig, Endpoint, Provision, Section, Settings, Timeouts,
};
use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pgmq::{Order, Pgmq, PgmqBroker};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::Postgres;
use pumphouse_test_support::{body, eventually_some, request};
use tokio::sync::Mutex;
use tokio_postgres::Client;

pub(crate) const QUEUE: &str = "orders";
pub(crate) const HOUR: Duration = Duration::from_hours(1);

/// The server that all tests share, unless they need to freeze or crash theirs. When the last test
/// drops its `Arc`, the server stops and its files are removed.
pub(crate) async fn server() -> Arc<Postgres> {
    static SERVER: Mutex<Weak<Postgres>> = Mutex::const_new(Weak::new());
    let mut running = SERVER.lock().await;
    let server = match running.upgrade() {
        Some(server) => server,
        None => Arc::new(Postgres::start().await.unwrap()),
    };
    *running = Arc::downgrade(&server);
    server
}

pub(crate) fn connect(url: &str) -> Pgmq {
    connect_with(url, Timeouts::default())
}

pub(crate) fn connect_with(url: &str, timeouts: Timeouts) -> Pgmq {
    let url = url.to_owned();
    Pgmq::new(Arc::new(move || Ok(url.clone())), Arc::new(SystemClock::new()), timeouts)
}

pub(crate) fn endpoint(queue: &str, settings: Settings) -> Endpoint {
    let connection = ConnectionConfig {
        broker: PgmqBroker.info(),
        name: None,
        provision: Provision::Validate,
        section: Section::default(),
    };
    Endpoint { settings, ..Endpoint::new(&Arc::new(connection), queue) }
}

pub(crate) struct Fixture {
    pub(crate) url: String,
    pub(crate) admin: Client,
    pub(crate) source: Arc<dyn Source>,
    pub(crate) sink: Arc<dyn Sink>,
    _server: Option<Arc<Postgres>>,
}

impl Fixture {
    pub(crate) async fn new(order: Order) -> Self {
        let server = server().await;
        let url = server.create_database().await.unwrap();
        Self { _server: Some(server), ..Self::at(&url, order).await }
    }

    /// An ordered queue without the host's index of keys, as if another program had created it.
    pub(crate) async fn without_index() -> Self {
        let fixture = Self::new(Order::ByKey).await;
        fixture.execute("DROP INDEX pgmq.pumphouse_orders").await;
        fixture
    }

    pub(crate) async fn at(url: &str, order: Order) -> Self {
        let pgmq = connect(url);
        Self {
            url: url.to_owned(),
            admin: Postgres::connect(url).await.unwrap(),
            source: pgmq.source(QUEUE, order, Provision::Create).await.unwrap(),
            sink: pgmq.sink(QUEUE, Provision::Validate).await.unwrap(),
            _server: None,
        }
    }

    pub(crate) async fn execute(&self, statements: &str) {
        self.admin.batch_execute(statements).await.unwrap();
    }

    /// The only value of a query, as text.
    pub(crate) async fn select(&self, query: &str) -> String {
        self.admin.query_one(&format!("SELECT ({query})::text"), &[]).await.unwrap().get(0)
    }

    /// Waits until the table's statistics meet a condition. Returns how many rows were read.
    pub(crate) async fn rows_read_when(&self, condition: &str) -> i64 {
        let query = format!(
            "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables
             WHERE relname = 'q_orders' AND {condition}"
        );
        let statistics = async || self.admin.query_opt(&query, &[]).await.unwrap();
        eventually_some("the statistics", statistics).await.get(0)
    }

    /// Inserts `count` messages with one statement. `columns` has the SQL expressions for `vt`
    /// (when the message is due), `message` and `headers`. They can use `n`, which counts the rows
    /// from 1.
    pub(crate) async fn insert(&self, count: usize, columns: &str) {
        self.execute(&format!(
            "INSERT INTO pgmq.q_orders (vt, message, headers)
             SELECT {columns} FROM generate_series(1, {count}) AS n"
        ))
        .await;
    }

    /// Leases the messages that are due now.
    pub(crate) async fn receive(&self) -> Vec<Delivery> {
        receive(&*self.source).await
    }

    pub(crate) async fn receive_one(&self) -> Delivery {
        let [delivery] = self.receive().await.try_into().unwrap();
        delivery
    }
}

pub(crate) async fn receive(source: &dyn Source) -> Vec<Delivery> {
    source.receive(request(100, Duration::ZERO, HOUR)).await.unwrap()
}

pub(crate) fn bodies(deliveries: &[Delivery]) -> Vec<&str> {
    deliveries.iter().map(body).collect()
}
