//! How a host opens the databases of its handlers.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use pumphouse_contract::ports::{
    Begun, BegunBatch, BoxFuture, Database, DatabaseGrant, DatabaseUnavailable, Databases, Mark,
};
use pumphouse_runtime::{Brokers, Builder, EmbeddedBroker, Host};
use pumphouse_test_support::eventually;
use tempfile::TempDir;

const GRANT: &str = "database.url.file = 'url'";
const NO_MESSAGES: &str = "these tests send no messages";

/// Remembers the pools that it has opened. A pool works if its URL can be read.
#[derive(Default)]
struct Pools(Mutex<Vec<Weak<Pool>>>);

impl Pools {
    /// For each pool so far, whether it is still open.
    fn are_open(&self) -> Vec<bool> {
        self.0.lock().iter().map(|pool| pool.strong_count() > 0).collect()
    }
}

impl Databases for Pools {
    fn open(&self, grant: DatabaseGrant) -> Arc<dyn Database> {
        let pool = Arc::new(Pool(grant));
        self.0.lock().push(Arc::downgrade(&pool));
        pool
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

struct Pool(DatabaseGrant);

impl Database for Pool {
    fn begin(&self, _: Option<Mark>) -> BoxFuture<'_, Result<Begun, DatabaseUnavailable>> {
        Box::pin(async { Err(DatabaseUnavailable::Other(NO_MESSAGES.to_owned())) })
    }

    fn begin_batch(&self, _: Vec<Mark>) -> BoxFuture<'_, Result<BegunBatch, DatabaseUnavailable>> {
        Box::pin(async { Err(DatabaseUnavailable::Other(NO_MESSAGES.to_owned())) })
    }

    fn check(&self, _: bool) -> BoxFuture<'_, Result<(), DatabaseUnavailable>> {
        Box::pin(async {
            (self.0.read_url)().map(drop).map_err(|it| DatabaseUnavailable::Other(it.to_string()))
        })
    }
}

/// The subscriptions `a` and `b` have the handler with the database, and `c` has another one.
struct Fixture(TempDir);

impl Fixture {
    fn new() -> Self {
        let fixture = Self(tempfile::tempdir().unwrap());
        fixture.configure(GRANT, 1);
        fixture
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("pumphouse.toml")
    }

    fn configure(&self, grants: &str, concurrency: usize) {
        let text = format!(
            r#"
            host.admin.listen = "off"
            host.isolation = "none"
            host.max_instances = 8
            embedded.mode = "memory"
            tenants.shop.handlers.ledger.grants = {{ {grants} }}
            tenants.shop.handlers.other = {{}}

            [subscriptions]
            a = {{ source.embedded.queue = "a", handler = "shop/ledger", concurrency = {concurrency} }}
            b = {{ source.embedded.queue = "b", handler = "shop/ledger" }}
            c = {{ source.embedded.queue = "c", handler = "shop/other" }}
            "#
        );
        fs::write(self.path(), text).unwrap();
    }

    fn write_url(&self) {
        fs::write(self.0.path().join("url"), "postgres://ledger@localhost/ledger").unwrap();
    }

    fn builder(&self) -> Builder {
        let brokers = Brokers::new().with(EmbeddedBroker::default());
        Host::builder(pumphouse_config::load(&self.path(), &brokers).unwrap().config)
    }
}

/// Waits until all subscriptions have the condition `undeployed`. These tests deploy no handler, so
/// that condition means that everything else is ready, including the databases.
async fn wait_until_all_are_undeployed(host: &Host) {
    let are_undeployed =
        || host.subscriptions().list().iter().all(|it| it.condition.label() == "undeployed");
    eventually("all are undeployed", are_undeployed).await;
}

async fn wait_until_only_the_ledger_waits(host: &Host, reason: &str) {
    eventually(reason, || {
        host.subscriptions().list().iter().all(|it| match &it.problem {
            Some(problem) => it.name != "c" && problem.contains(reason),
            None => it.name == "c" && it.is_healthy(),
        })
    })
    .await;
}

#[tokio::test]
async fn only_the_subscriptions_of_a_handler_wait_for_its_database() {
    let fixture = Fixture::new();
    let host = fixture.builder().databases(Arc::new(Pools::default())).start().await.unwrap();
    wait_until_only_the_ledger_waits(&host, "shop/ledger can't be used: secret file").await;

    fixture.write_url();
    wait_until_all_are_undeployed(&host).await;
    host.stop().await;
}

#[tokio::test]
async fn a_program_without_postgres_says_why_a_subscription_waits() {
    let fixture = Fixture::new();
    let host = fixture.builder().start().await.unwrap();
    wait_until_only_the_ledger_waits(&host, "built without the feature `postgres`").await;
    host.stop().await;
}

#[tokio::test]
async fn a_handler_has_one_pool_until_its_grant_changes() {
    let (fixture, pools) = (Fixture::new(), Arc::new(Pools::default()));
    fixture.write_url();
    let host = fixture.builder().databases(pools.clone()).start().await.unwrap();
    wait_until_all_are_undeployed(&host).await;

    fixture.configure(GRANT, 2);
    host.reload(&fixture.path()).await.unwrap();
    wait_until_all_are_undeployed(&host).await;
    assert_eq!(pools.are_open(), [true]);

    // A reload with an unreadable URL is refused, because it would stop subscriptions that work.
    fixture.configure("database.url.file = 'missing'", 2);
    let error = host.reload(&fixture.path()).await.unwrap_err().to_string();
    assert!(error.starts_with("subscription a: grants.database.url: secret file"), "{error}");

    fixture.configure(&format!("{GRANT}, database.max_connections = 3"), 2);
    host.reload(&fixture.path()).await.unwrap();
    eventually("the pool is replaced", || pools.are_open() == [false, true]).await;
    host.stop().await;
}
