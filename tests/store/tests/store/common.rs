//! Helpers for the tests of the stores.

use std::any::Any;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_contract::store::{Change, CommitResult, Key, KeyKind, KeyLock, LockResult};
use pumphouse_store::Store;
use pumphouse_test_brokers::Postgres;
pub(crate) use pumphouse_test_support::eventually_some as eventually;
use tokio::sync::Mutex;

pub(crate) const HOUR: Duration = Duration::from_hours(1);

/// Two hosts' connections to one store. Only one process can use an SQLite store, so on SQLite both
/// are clones of the same handle.
pub(crate) struct Hosts {
    pub(crate) a: Store,
    pub(crate) b: Store,
    _storage: Box<dyn Any>,
}

impl Hosts {
    pub(crate) fn on_sqlite() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let store = pumphouse_sqlite::open(directory.path()).unwrap();
        Self { a: store.clone(), b: store, _storage: Box::new(directory) }
    }

    pub(crate) async fn on_postgres() -> Self {
        let server = shared_server().await;
        let url = server.create_database().await.unwrap();
        Self { a: open(&url).await, b: open(&url).await, _storage: Box::new(server) }
    }
}

/// Returns the server that tests share if they don't crash or freeze it. It stops when the last of
/// those tests ends.
pub(crate) async fn shared_server() -> Arc<Postgres> {
    static SERVER: Mutex<Weak<Postgres>> = Mutex::const_new(Weak::new());
    let mut running = SERVER.lock().await;
    let server = match running.upgrade() {
        Some(server) => server,
        None => Arc::new(Postgres::start().await.unwrap()),
    };
    *running = Arc::downgrade(&server);
    server
}

/// Opens the store in PostgreSQL, and waits until it works.
pub(crate) async fn open(url: &str) -> Store {
    let store = try_open(url).await.unwrap();
    eventually("the store works", async || store.keys.check().await.ok()).await;
    store
}

pub(crate) async fn try_open(url: &str) -> Result<Store, pumphouse_postgres::OpenError> {
    let url = url.to_owned();
    pumphouse_postgres::open(move || Ok(url.clone())).await
}

pub(crate) fn key(name: impl Into<String>) -> Key {
    Key { kind: KeyKind::Deduplication, scope: "acme/orders/acme/orders".into(), name: name.into() }
}

/// The key under which hosts count a message's calls that a crash has interrupted.
pub(crate) fn suspect(name: &str) -> Key {
    Key { kind: KeyKind::Suspect, ..key(name) }
}

/// Waits until the key is free, and locks it. Returns `None` if the key is marked as handled.
pub(crate) async fn wait_for(store: &Store, key: &Key) -> Option<KeyLock> {
    let ask = async || match store.keys.lock(key).await.unwrap() {
        LockResult::Granted(lock) => Some(Some(lock)),
        LockResult::Handled => Some(None),
        LockResult::Busy => None,
    };
    eventually("the key is free", ask).await
}

pub(crate) async fn lock(store: &Store, key: &Key) -> KeyLock {
    wait_for(store, key).await.unwrap_or_else(|| panic!("{key:?} is marked"))
}

/// Returns a lock such as a redrive job holds, which every write to the index of dead letters
/// needs. Each call locks a new destination, so it never has to wait.
pub(crate) async fn job_lock(store: &Store) -> KeyLock {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    let name = NEXT.fetch_add(1, Ordering::Relaxed).to_string();
    lock(store, &Key { kind: KeyKind::Destination, ..key(name) }).await
}

pub(crate) async fn commit(store: &Store, key: &Key, change: Change) {
    let lock = lock(store, key).await;
    assert_eq!(store.keys.commit(&lock, change).await, Ok(CommitResult::Stored));
}

pub(crate) async fn is_handled(store: &Store, key: &Key) -> bool {
    wait_for(store, key).await.is_none()
}

pub(crate) async fn is_busy(store: &Store, key: &Key) -> bool {
    matches!(store.keys.lock(key).await.unwrap(), LockResult::Busy)
}
