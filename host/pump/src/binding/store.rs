//! Makes a binding's requests to the store, and retries them.
//!
//! The store has the marks, and the locks that make duplicates wait. While it fails, a subscription
//! that keeps its marks there receives nothing. Other subscriptions continue. Their messages wait
//! only if they may have crashed a host (see `crash_guard.rs`), or may have unsent messages (see
//! `unsent.rs`). This file treats both kinds as suspects.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyLock, KeyStore, LockResult, StoreError, StoreResult,
};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use crate::health::{Dependency, Health};
use crate::settings::{BindingSettings, Subscription};
use crate::waiter::{GRACE, Recalled, Until, Waiter};

/// Delay between tries after an error.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The first delay between tries to lock a busy key. It doubles up to [`RETRY_DELAY`].
const MIN_BUSY_DELAY: Duration = Duration::from_millis(5);
/// How long a duplicate waits after an outage of the store, so that the message that had the key's
/// lock can write its mark first. That message's host may have to wait for a request to time out,
/// and then reconnect.
const HOLDER_HEAD_START: Duration = Duration::from_secs(10);
/// How long a suspect message counts towards its subscription's `concurrency` while it waits for
/// the store. After that, it is *set aside*, so that another message can be received.
const SET_ASIDE_AFTER: Duration = Duration::from_secs(1);
/// How many suspect messages can be set aside. Further ones keep counting towards `concurrency`.
const MAX_SET_ASIDE: usize = 256;
/// If a message waits longer than this for its call, it checks that it still has its key's lock.
/// The lock expires if this host can't reach the store, and another host may then handle a
/// duplicate.
const MAX_UNCONFIRMED_WAIT: Duration = Duration::from_secs(5);

/// The lock of a message's deduplication key. If the message joins a batch, the batch gets a clone,
/// to confirm the lock just before the call.
#[derive(Clone)]
pub(super) struct HeldKey {
    lock: Arc<KeyLock>,
    since: Instant,
}

impl From<KeyLock> for HeldKey {
    fn from(lock: KeyLock) -> Self {
        Self { lock: Arc::new(lock), since: Instant::now() }
    }
}

/// Runs the requests of deduplication and of the crash guard.
pub(super) struct StoreClient {
    subscription: Arc<str>,
    /// The store, if every message needs it.
    required: Option<Arc<dyn KeyStore>>,
    health: Arc<Health>,
    set_aside: Arc<Semaphore>,
    /// Why suspect messages wait. Each of them has an `Arc` of the text, so the problem leaves the
    /// status when none waits any more.
    suspect_problem: Mutex<Weak<String>>,
}

impl StoreClient {
    pub(super) fn new(
        subscription: &Subscription,
        binding: &BindingSettings,
        health: Arc<Health>,
    ) -> Self {
        Self {
            subscription: subscription.name.clone(),
            required: binding.deduplication_in_store().map(|settings| settings.store.clone()),
            health,
            set_aside: Arc::new(Semaphore::new(MAX_SET_ASIDE)),
            suspect_problem: Mutex::default(),
        }
    }

    /// Waits until no other message has the key, on any host. Returns `None` if the key is marked
    /// as handled.
    pub(super) async fn lock_unless_marked(
        &self,
        store: &dyn KeyStore,
        key: &Key,
    ) -> Option<KeyLock> {
        let mut result = self.retry(|| store.lock(key)).await;
        let mut delay = MIN_BUSY_DELAY;
        loop {
            match result {
                LockResult::Granted(lock) => return Some(lock),
                LockResult::Handled => return None,
                LockResult::Busy => sleep(delay).await,
            }
            delay = RETRY_DELAY.min(delay * 2);
            result = Box::pin(self.lock_busy_key(store, key)).await;
        }
    }

    /// Tries again to lock a key that was busy. After an outage, first gives the previous holder
    /// time to write its mark. The holder's call may have succeeded while its lock expired during
    /// the outage. Taking the lock immediately would then handle the message twice.
    async fn lock_busy_key(&self, store: &dyn KeyStore, key: &Key) -> LockResult {
        if let Ok(result) = store.lock(key).await {
            return result;
        }

        self.wait_and_check(store).await;
        sleep(HOLDER_HEAD_START).await;
        self.retry(|| store.lock(key)).await
    }

    /// Marks a message as handled. If the key's lock has expired, for example in an outage, locks
    /// the key again and then writes the mark. Giving up would make the next delivery repeat the
    /// call. Stores nothing if another host has handled the message meanwhile.
    pub(super) async fn mark(&self, store: &dyn KeyStore, key: &mut HeldKey, ttl: Duration) {
        loop {
            let current = &*key.lock;
            if self.retry(|| store.commit(current, Change::Mark(ttl))).await == CommitResult::Stored
            {
                return;
            }

            match Box::pin(self.lock_unless_marked(store, current.key())).await {
                Some(new) => *key = new.into(),
                None => return,
            }
        }
    }

    /// Whether the lock of a deduplication key is still valid. False if the store fails.
    pub(super) async fn confirm(&self, key: &HeldKey) -> bool {
        if key.since.elapsed() <= MAX_UNCONFIRMED_WAIT {
            return true;
        }
        let Some(store) = &self.required else { return false };
        store.commit(&key.lock, Change::Renew).await == Ok(CommitResult::Stored)
    }

    /// Repeats a request until it succeeds. The status shows its error meanwhile.
    pub(super) async fn retry<'a, T>(&self, request: impl Fn() -> StoreResult<'a, T>) -> T {
        let mut error = match request().await {
            Ok(value) => return value,
            Err(error) => error,
        };

        let mut _shown;
        loop {
            _shown = self.report(&error);
            sleep(RETRY_DELAY).await;
            match request().await {
                Ok(value) => {
                    self.health.end_outage(&Dependency::KeyStore);
                    return value;
                }
                Err(next) => error = next,
            }
        }
    }

    /// Waits for requests to the store before the handler's call. If they are slow, frees the
    /// message's permits for other messages.
    pub(super) async fn before_call<T>(
        &self,
        waiter: &mut Waiter<'_>,
        requests: impl Future<Output = T>,
    ) -> Result<T, Recalled> {
        let mut requests = pin!(requests);
        if let Ok(result) = timeout(SET_ASIDE_AFTER, waiter.idle_if_slow(&mut requests)).await {
            return result;
        }

        self.set_aside(waiter);
        waiter.idle(Until::Drain, requests).await
    }

    /// Waits for requests to the store after the handler's call. They get [`GRACE`] to finish even
    /// after a shutdown or a lost lease, because giving up could repeat the call.
    pub(super) async fn after_call<T>(
        &self,
        waiter: &mut Waiter<'_>,
        requests: impl Future<Output = T>,
    ) -> Result<T, Recalled> {
        waiter.slot.free_shared(); // the call has ended, so others can use the slot
        let mut requests = pin!(requests);
        if let Ok(value) = timeout(GRACE, &mut requests).await {
            return Ok(value);
        }
        if let Ok(result) = timeout(SET_ASIDE_AFTER, waiter.idle(Until::Abort, &mut requests)).await
        {
            return result;
        }

        self.set_aside(waiter);
        waiter.idle(Until::Abort, requests).await
    }

    /// Waits until the store works, if it has failed and every message needs it. Cancel-safe.
    pub(super) async fn wait_until_working(&self) {
        if let Some(store) = &self.required
            && (store.has_failed() || self.health.is_unavailable(&Dependency::KeyStore))
        {
            self.wait_and_check(&**store).await;
            self.health.end_outage(&Dependency::KeyStore);
        }
    }

    /// Waits until the store passes its check. Sleeps first, because the check may pass although
    /// other requests fail, and callers would then retry without any delay.
    pub(super) async fn wait_and_check(&self, store: &dyn KeyStore) {
        sleep(RETRY_DELAY).await;
        self.retry(|| store.check()).await;
    }

    /// Why suspect messages wait, if they do.
    pub(super) fn suspect_problem(&self) -> Option<String> {
        self.suspect_problem.lock().upgrade().map(|problem| problem.to_string())
    }

    /// Stops counting this message towards `concurrency`, so that the subscription can receive
    /// another one. Does nothing if every message needs the store, because the next one would only
    /// wait too.
    fn set_aside(&self, waiter: &mut Waiter<'_>) {
        if self.required.is_none()
            && let Ok(permit) = self.set_aside.clone().try_acquire_owned()
        {
            waiter.slot.set_aside(permit);
        }
    }

    /// Shows an error in the status. For a suspect message, it is shown until the returned text is
    /// dropped.
    fn report(&self, error: &StoreError) -> Option<Arc<String>> {
        if self.required.is_some() {
            self.health.record_outage(&Dependency::KeyStore, &error.to_string());
            return None;
        }

        let mut shown = self.suspect_problem.lock();
        if shown.strong_count() == 0 {
            let subscription = &*self.subscription;
            tracing::error!(subscription, problem = %error, "store failed; repeated messages wait");
        }
        let problem = Arc::new(format!("messages that have failed before wait: {error}"));
        *shown = Arc::downgrade(&problem);
        Some(problem)
    }
}
