//! Tests the PostgreSQL databases that handlers use with `grants.database`. The tests assume that a
//! handler is hostile. This file has their helpers.

mod lockouts;
mod manual;
mod marks;
mod outages;
mod roles;
mod sessions;
mod slow_marks;
mod statements;

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{
    Begun, CommitError, Database, DatabaseGrant, Databases, Mark, Parameter, QueryResult, ReadUrl,
    SqlError, Statement, Transaction, TransactionMode,
};
use pumphouse_contract::store::IdHash;
use pumphouse_sql::databases;
use pumphouse_test_brokers::{DelayProxy, Postgres, unique};

use crate::common::HOUR;
use crate::shared::{database, execute, wait_for_count};

const PASSWORD: &str = "sesame";
/// A statement that never ends, and ignores cancellation. It has two nested exception blocks,
/// because the server signals a cancellation twice, and the second signal can arrive outside the
/// inner block.
const STUBBORN: &str = "DO $$BEGIN LOOP BEGIN LOOP
    BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN NULL; END;
END LOOP; EXCEPTION WHEN query_canceled THEN NULL; END; END LOOP; END$$";

/// A new PostgreSQL role with its own schema, in a database that it doesn't own.
struct Role {
    name: String,
    url: String,
    admin_url: String,
    _server: Option<Arc<Postgres>>,
}

impl Role {
    async fn new() -> Self {
        let (admin_url, server) = database().await;
        Self { _server: Some(server), ..Self::in_database(&admin_url).await }
    }

    async fn in_database(admin_url: &str) -> Self {
        let name = unique("role").to_lowercase().replace('-', "_");
        let url = admin_url.replace("postgres@", &format!("{name}:{PASSWORD}@"));
        let role = Self { name, url, admin_url: admin_url.to_owned(), _server: None };
        role.admin("CREATE ROLE @role LOGIN PASSWORD 'sesame'; CREATE SCHEMA AUTHORIZATION @role")
            .await;
        role
    }

    /// Replaces `@role` and `@database` in the SQL with the real names.
    fn expand(&self, sql: &str) -> String {
        let database = format!("\"{}\"", self.admin_url.rsplit('/').next().unwrap());
        sql.replace("@role", &self.name).replace("@database", &database)
    }

    async fn admin(&self, sql: &str) {
        execute(&self.admin_url, &self.expand(sql)).await;
    }

    async fn count(&self, rows: &str) -> i64 {
        let client = Postgres::connect(&self.admin_url).await.unwrap();
        let sql = self.expand(&format!("SELECT count(*) FROM {rows}"));
        client.query_one(&sql, &[]).await.unwrap().get(0)
    }

    /// Waits until one of the role's sessions has this `wait_event` in `pg_stat_activity`.
    async fn wait_for_event(&self, event: &str) {
        let rows = format!("pg_stat_activity WHERE usename = '@role' AND wait_event = '{event}'");
        wait_for_count(&self.admin_url, &self.expand(&rows), |found| found > 0).await;
    }

    async fn wait_for_no_rows(&self, rows: &str) {
        wait_for_count(&self.admin_url, &self.expand(rows), |found| found == 0).await;
    }

    /// Opens a connection pool for the handler `acme/ledger`, as a newly started host would.
    fn pool(&self, max_connections: usize) -> Arc<dyn Database> {
        open(&*databases(None), "acme/ledger", &self.url, max_connections)
    }
}

fn read_url(url: &str) -> ReadUrl {
    let url = url.to_owned();
    Arc::new(move || Ok(url.clone()))
}

fn open(
    host: &dyn Databases,
    handler: &str,
    url: &str,
    max_connections: usize,
) -> Arc<dyn Database> {
    host.open(DatabaseGrant { max_connections, ..grant(handler, url) })
}

/// A grant with one connection. It sets `allow_store_server`, because in most tests the handler's
/// database and the host's store are on the same server.
fn grant(handler: &str, url: &str) -> DatabaseGrant {
    DatabaseGrant {
        handler: handler.to_owned(),
        read_url: read_url(url),
        max_connections: 1,
        allow_store_server: true,
        transactions: TransactionMode::PerCall,
        deadline: Duration::from_mins(1),
    }
}

/// Returns a URL that reaches the same server through another host name and port.
async fn through_proxy(url: &str) -> String {
    let (_proxy, url) = start_proxy(url).await;
    url
}

async fn start_proxy(url: &str) -> (DelayProxy, String) {
    let server = url.split(['@', '/']).nth(3).unwrap();
    let proxy = DelayProxy::start(server, Duration::ZERO).await.unwrap();
    let url = url.replace(server, &format!("localhost:{}", proxy.address.port()));
    (proxy, url)
}

fn mark(key: &str) -> Mark {
    Mark { scope: "acme/transfers/ledger".into(), key: key.to_owned(), id: IdHash(1), ttl: HOUR }
}

/// The transaction of one call.
struct Call(Arc<dyn Transaction>);

impl Call {
    async fn begin(pool: &Arc<dyn Database>) -> Self {
        Self::from(pool.begin(None).await.unwrap())
    }

    async fn with_mark(pool: &Arc<dyn Database>, mark: Mark) -> Self {
        Self::from(pool.begin(Some(mark)).await.unwrap())
    }

    fn from(begun: Begun) -> Self {
        match begun {
            Begun::Open(transaction) => Self(transaction),
            Begun::Handled(_) => panic!("the mark exists"),
        }
    }

    async fn query(&self, text: &str, values: &[&str]) -> Result<QueryResult, Box<SqlError>> {
        let to_parameter = |value: &&str| Parameter { type_oid: 0, value: Some((*value).into()) };
        let parameters = values.iter().map(to_parameter).collect();
        self.0.query(Statement { text: text.to_owned(), parameters }).await
    }

    async fn run(&self, text: &str) -> QueryResult {
        self.query(text, &[]).await.unwrap_or_else(|error| panic!("{text}: {error}"))
    }

    /// Runs a statement, and returns its first value. If it fails, returns the error's SQLSTATE
    /// code instead.
    async fn value(&self, text: &str) -> String {
        match self.query(text, &[]).await {
            Ok(result) => result.rows.concat().into_iter().flatten().next().unwrap_or_default(),
            Err(error) => error.code,
        }
    }

    async fn commit(&self) -> Result<(), CommitError> {
        self.0.commit(Vec::new()).await
    }
}
