//! In-memory fakes of the host's store, which can fail on demand. `FakeState` keeps the data of
//! deduplication and of the crash guard. `FakeBindingStates` keeps which of a message's handlers
//! are done.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey};
use pumphouse_contract::store::{
    Change, CommitResult, IdHash, Key, KeyLock, KeyStore, LockResult, StoreError, StoreResult,
};
use tokio::time::Instant;

#[derive(Default)]
pub struct FakeState {
    /// The keys that are marked as handled.
    pub handled: Mutex<Vec<String>>,
    pub first_ids: Mutex<BTreeMap<String, (IdHash, Instant)>>,
    /// The number of calls that never ended, by message id.
    pub unfinished: Mutex<BTreeMap<String, u32>>,
    /// The token of each locked key.
    pub leases: Arc<Mutex<HashMap<Key, i64>>>,
    pub fail: Mutex<bool>,
    /// Whether reads and locks still succeed while `fail` is set.
    pub is_readable: Mutex<bool>,
    pub requests: AtomicI64,
}

impl FakeState {
    fn write(&self) -> Result<(), StoreError> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        if *self.fail.lock().unwrap() {
            return Err(StoreError { location: "state".into(), text: "disk full".into() });
        }
        Ok(())
    }

    fn read(&self) -> Result<(), StoreError> {
        match self.write() {
            Err(_) if *self.is_readable.lock().unwrap() => Ok(()),
            result => result,
        }
    }
}

impl KeyStore for FakeState {
    fn lock<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LockResult> {
        Box::pin(async move {
            self.read()?;
            if self.handled.lock().unwrap().contains(&key.name) {
                return Ok(LockResult::Handled);
            }

            let token = self.requests.load(Ordering::Relaxed);
            if *self.leases.lock().unwrap().entry(key.clone()).or_insert(token) != token {
                return Ok(LockResult::Busy);
            }
            let leases = self.leases.clone();
            let release = move || leases.lock().unwrap().retain(|_, other| *other != token);
            Ok(LockResult::Granted(KeyLock::new(key.clone(), token, release)))
        })
    }

    /// Stores `UnfinishedCalls` even while it reports a failure, like a request whose answer is
    /// lost.
    fn commit<'a>(&'a self, lease: &'a KeyLock, change: Change) -> StoreResult<'a, CommitResult> {
        Box::pin(async move {
            if self.leases.lock().unwrap().get(lease.key()) != Some(&lease.token()) {
                return self.write().map(|()| CommitResult::LockLost);
            }

            let name = lease.key().name.clone();
            match change {
                Change::Renew => {}
                Change::UnfinishedCalls(0) => drop(self.unfinished.lock().unwrap().remove(&name)),
                Change::UnfinishedCalls(n) => drop(self.unfinished.lock().unwrap().insert(name, n)),
                Change::Mark(_) if *self.fail.lock().unwrap() => {}
                Change::Mark(_) => self.handled.lock().unwrap().push(name),
            }
            self.write().map(|()| CommitResult::Stored)
        })
    }

    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash> {
        let new = (id, Instant::now() + ttl);
        Box::pin(async move {
            self.write()?;
            let mut first_ids = self.first_ids.lock().unwrap();
            first_ids.retain(|_, (_, until)| *until > Instant::now());
            Ok(first_ids.entry(key.name.clone()).or_insert(new).0)
        })
    }

    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32> {
        let unfinished = self.unfinished.lock().unwrap().get(&key.name).copied().unwrap_or(0);
        Box::pin(async move { self.read().map(|()| unfinished) })
    }

    fn check(&self) -> StoreResult<'_, ()> {
        Box::pin(async move { self.write() })
    }

    fn has_failed(&self) -> bool {
        false
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

#[derive(Default)]
pub struct FakeBindingStates {
    /// When each handler is due for each message. `None` if it is done.
    pub rows: Mutex<BTreeMap<(MessageKey, String), Option<Instant>>>,
    /// How long a write waits before it begins.
    pub write_delay: Mutex<Duration>,
    pub is_failing: AtomicBool,
    pub requests: AtomicI64,
}

impl FakeBindingStates {
    fn request(&self) -> Result<(), StoreError> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        if self.is_failing.load(Ordering::Relaxed) {
            return Err(StoreError { location: "state".into(), text: "disk full".into() });
        }
        Ok(())
    }
}

impl BindingStates for FakeBindingStates {
    fn load<'a>(&'a self, key: &'a MessageKey) -> StoreResult<'a, BTreeMap<String, BindingState>> {
        let state = |due: Instant| BindingState::DueIn(due - Instant::now());
        let rows = self.rows.lock().unwrap().clone().into_iter().filter(|((of, _), _)| of == key);
        let states = rows.map(|((_, name), due)| (name, due.map_or(BindingState::Done, state)));
        Box::pin(std::future::ready(self.request().map(|()| states.collect())))
    }

    fn save<'a>(
        &'a self,
        key: &'a MessageKey,
        handler: &'a str,
        state: BindingState,
    ) -> StoreResult<'a, ()> {
        Box::pin(async move {
            self.request()?;
            let write_delay = *self.write_delay.lock().unwrap();
            if !write_delay.is_zero() {
                tokio::time::sleep(write_delay).await;
            }

            let due = match state {
                BindingState::Done => None,
                BindingState::DueIn(delay) => Some(Instant::now() + delay),
            };
            self.rows.lock().unwrap().insert((key.clone(), handler.to_owned()), due);
            Ok(())
        })
    }

    fn forget(&self, key: MessageKey) {
        let _ = self.request();
        self.rows.lock().unwrap().retain(|(of, _), _| *of != key);
    }

    fn handlers<'a>(&'a self, _scope: &'a str) -> StoreResult<'a, Vec<String>> {
        panic!("a pump never lists handlers")
    }
}
