//! Waits for the state store. While it fails, a subscription that deduplicates receives nothing.
//! In other subscriptions, only suspect messages wait.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyLock, KeyStore, LockResult, StoreError, StoreResult,
};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::input::{Input, MustRelease};
use crate::health::{Dependency, Health};
use crate::limits::Slot;
use crate::settings::{BindingSettings, Subscription};

/// Delay between attempts after an error.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The first delay between attempts to lease a busy key. It doubles up to [`RETRY_DELAY`].
const MIN_BUSY_DELAY: Duration = Duration::from_millis(5);
/// How long a duplicate waits after an outage, so that the lease's holder can mark the key first.
/// The holder may have to wait for a request to time out, and then reconnect.
const HOLDER_HEAD_START: Duration = Duration::from_secs(10);
/// How long a message keeps its tenant's slots while it waits for the store.
const LEND_AFTER: Duration = Duration::from_millis(50);
/// How long a suspect message keeps its subscription's slot while it waits for the store.
const SET_ASIDE_AFTER: Duration = Duration::from_secs(1);
/// How many suspect messages can wait without a slot. Further ones keep theirs.
const MAX_SET_ASIDE: usize = 256;

/// Runs the requests of deduplication and of the crash guard.
pub(super) struct StateStore {
    subscription: Arc<str>,
    /// The store, if every message needs it.
    required: Option<Arc<dyn KeyStore>>,
    health: Arc<Health>,
    set_aside: Arc<Semaphore>,
    /// Why suspect messages wait. They own the text, so it disappears with the last of them.
    suspect_problem: Mutex<Weak<String>>,
}

impl StateStore {
    pub(super) fn new(
        subscription: &Subscription,
        binding: &BindingSettings,
        health: Arc<Health>,
    ) -> Self {
        Self {
            subscription: subscription.name.clone(),
            required: binding.deduplication_in_store().map(|settings| settings.state.clone()),
            health,
            set_aside: Arc::new(Semaphore::new(MAX_SET_ASIDE)),
            suspect_problem: Mutex::default(),
        }
    }

    /// Waits until no other message has the key, on any host. Returns `None` if the key is marked
    /// as handled.
    pub(super) async fn lease_unless_handled(
        &self,
        state: &dyn KeyStore,
        key: &Key,
    ) -> Option<KeyLock> {
        let mut result = self.retry(|| state.lock(key)).await;
        let mut delay = MIN_BUSY_DELAY;
        loop {
            match result {
                LockResult::Granted(lease) => return Some(lease),
                LockResult::Handled => return None,
                LockResult::Busy => sleep(delay).await,
            }
            delay = RETRY_DELAY.min(delay * 2);
            result = Box::pin(self.lease_busy_key(state, key)).await;
        }
    }

    /// Retries a busy key. After an outage, lets the previous holder go first: its lease may have
    /// expired, although its call has succeeded.
    async fn lease_busy_key(&self, state: &dyn KeyStore, key: &Key) -> LockResult {
        if let Ok(result) = state.lock(key).await {
            return result;
        }

        self.wait_and_check(state).await;
        sleep(HOLDER_HEAD_START).await;
        self.retry(|| state.lock(key)).await
    }

    /// Marks a message as handled. If the lease is lost, waits for a new one, so that an outage
    /// doesn't cause another call. Stores nothing if another host has handled the message meanwhile.
    pub(super) async fn mark(&self, state: &dyn KeyStore, lease: &mut KeyLock, ttl: Duration) {
        loop {
            let held = &*lease;
            if self.retry(|| state.commit(held, Change::Mark(ttl))).await == CommitResult::Stored {
                return;
            }

            match Box::pin(self.lease_unless_handled(state, held.key())).await {
                Some(new) => *lease = new,
                None => return,
            }
        }
    }

    /// Whether the lease of a deduplication key is still valid. False if the store fails.
    pub(super) async fn confirm(&self, lease: &KeyLock) -> bool {
        let Some(state) = &self.required else { return false };
        state.commit(lease, Change::Renew).await == Ok(CommitResult::Stored)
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
                    self.health.end_outage(&self.subscription, &Dependency::StateStore);
                    return value;
                }
                Err(next) => error = next,
            }
        }
    }

    /// Runs requests before the handler's call. If they take long, others can use the slot.
    pub(super) async fn before_call<T>(
        &self,
        input: &mut impl Input,
        slot: &mut Slot,
        requests: impl Future<Output = T>,
    ) -> Result<T, MustRelease> {
        let mut requests = pin!(requests);
        if let Ok(value) = timeout(LEND_AFTER, &mut requests).await {
            return Ok(value);
        }

        slot.lend();
        Box::pin(input.wait_before_call(self.set_aside_if_slow(slot, requests))).await
    }

    /// Runs requests after the handler's call. They get a moment even if the message must be
    /// released.
    pub(super) async fn after_call<T>(
        &self,
        input: &mut impl Input,
        slot: &mut Slot,
        requests: impl Future<Output = T>,
    ) -> Result<T, MustRelease> {
        slot.lend(); // the call has ended, so others can use the slot
        let mut requests = pin!(requests);
        if let Ok(value) = timeout(RETRY_DELAY, &mut requests).await {
            return Ok(value);
        }

        Box::pin(input.wait_during_call(self.set_aside_if_slow(slot, requests))).await
    }

    /// Waits until the store works, if it has failed and every message needs it. Cancel-safe.
    pub(super) async fn wait_until_working(&self) {
        if let Some(state) = &self.required
            && (state.has_failed() || self.health.is_unavailable(&Dependency::StateStore))
        {
            self.wait_and_check(&**state).await;
            self.health.end_outage(&self.subscription, &Dependency::StateStore);
        }
    }

    /// Waits until the store passes its check. Sleeps first, because the check may pass although
    /// other requests fail.
    pub(super) async fn wait_and_check(&self, state: &dyn KeyStore) {
        sleep(RETRY_DELAY).await;
        self.retry(|| state.check()).await;
    }

    /// Why suspect messages wait, if they do.
    pub(super) fn suspect_problem(&self) -> Option<String> {
        self.suspect_problem.lock().upgrade().map(|problem| problem.to_string())
    }

    /// Lets the subscription receive another message instead of this one, unless that would have to
    /// wait too.
    async fn set_aside_if_slow<T>(&self, slot: &mut Slot, requests: impl Future<Output = T>) -> T {
        let mut requests = pin!(requests);
        if self.required.is_none() {
            if let Ok(value) = timeout(SET_ASIDE_AFTER, &mut requests).await {
                return value;
            }
            if let Ok(permit) = self.set_aside.clone().try_acquire_owned() {
                slot.exchange_for(permit);
            }
        }
        requests.await
    }

    /// Shows an error in the status. For a suspect message, it is shown until the returned text is
    /// dropped.
    fn report(&self, error: &StoreError) -> Option<Arc<String>> {
        if self.required.is_some() {
            self.health.record_outage(
                &self.subscription,
                &Dependency::StateStore,
                &error.to_string(),
            );
            return None;
        }

        let mut shown = self.suspect_problem.lock();
        if shown.strong_count() == 0 {
            let subscription = &*self.subscription;
            tracing::error!(subscription, problem = %error, "store failed; suspect messages wait");
        }
        let problem = Arc::new(format!("messages that may have crashed a host wait: {error}"));
        *shown = Arc::downgrade(&problem);
        Some(problem)
    }
}
