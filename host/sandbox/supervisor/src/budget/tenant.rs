//! Reserves memory for one tenant. All sizes are bytes.
//!
//! If a reservation overfills the memory, work of the tenants above their share is aborted.
//! `accounts.rs` has the rules.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::isolation::Shortage;
use tokio::time::timeout;

use super::accounts::{Accounts, Entry, MAX_FREEING_TIME, Request, ReservationId};
use super::shared::Budget;
use crate::abort::AbortSignal;

/// The time between two log lines about a tenant's waits.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// How long a tenant within its share waits for aborted work to free its memory. It is short,
/// because the waiting call's deadline keeps running, and the tenant may not be to blame for the
/// shortage.
const MAX_WAIT_FOR_ABORTS: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct TenantBudget {
    pub(crate) shared: Arc<Budget>,
    pub(super) id: usize,
    pub(crate) name: Arc<str>,
    logged_at: Mutex<Option<Instant>>,
}

impl TenantBudget {
    pub(crate) fn new(shared: Arc<Budget>, id: usize, name: Arc<str>) -> Arc<Self> {
        Arc::new(Self { shared, id, name, logged_at: Mutex::default() })
    }

    /// Waits for memory for work that isn't a call, such as a compiler or an upload. Cancel-safe.
    ///
    /// Reserves less than `bytes` if that much can never become free, so that it doesn't wait
    /// forever. The work may then be aborted later.
    pub(crate) async fn reserve(self: &Arc<Self>, bytes: u64) -> Reservation {
        let request = |accounts: &Accounts| {
            let bytes = bytes.min(accounts.max_start_next_to_calls(self.id));
            Request { tenant: self.id, bytes, instances: 0 }
        };
        self.wait_and_reserve(request).await
    }

    /// Counts a buffer in the host as the tenant's memory, without waiting. The buffer can't be
    /// aborted, so other work may be aborted to make room for it.
    pub(crate) fn count_buffer(self: &Arc<Self>, bytes: u64) -> Reservation {
        let reservation = self.insert(&mut self.shared.accounts.lock(), bytes);
        self.shared.make_room(Some(self.id));
        reservation
    }

    /// Reserves the memory if that needs neither a wait nor an abort.
    pub(super) fn try_reserve(self: &Arc<Self>, bytes: u64) -> Option<Reservation> {
        let mut accounts = self.shared.accounts.lock();
        let has_room = accounts.waiting.is_empty() && accounts.fits_easily(bytes);
        has_room.then(|| self.insert(&mut accounts, bytes))
    }

    /// Waits until the accounts admit a request, and reserves its memory. Calls `request` again
    /// after each wait, because the need may have changed. Cancel-safe.
    pub(super) async fn wait_and_reserve(
        self: &Arc<Self>,
        mut request: impl FnMut(&Accounts) -> Request,
    ) -> Reservation {
        let waiter = WaiterGuard(&self.shared, self.shared.next_id());
        let mut wait = None;

        let reservation = loop {
            // Created first, so that it also notices a change right after the attempt.
            let changed = pin!(self.shared.changed.notified());
            {
                let mut accounts = self.shared.accounts.lock();
                let request = request(&accounts);
                accounts.waiting.remove(&waiter.1);
                if accounts.admits(request) {
                    break self.insert(&mut accounts, request.bytes);
                }
                accounts.waiting.insert(waiter.1, request);
            }
            wait.get_or_insert_with(|| self.register_wait(Shortage::Memory));
            changed.await;
        };

        drop((waiter, wait));
        self.shared.make_room(Some(self.id));
        reservation.wait_until_usable().await;
        reservation
    }

    pub(super) fn insert(self: &Arc<Self>, accounts: &mut Accounts, bytes: u64) -> Reservation {
        let id = self.shared.next_id();
        accounts.insert(id, Entry { tenant: self.id, bytes, in_host: 0, abort: None });
        Reservation { budget: self.clone(), id }
    }

    /// The resource that the tenant's work lacks now, if any. For memory, a text explains the cause
    /// and the remedy.
    pub(crate) fn shortage(&self) -> Option<(Shortage, Option<String>)> {
        match self.waits_for() {
            Some(Shortage::Memory) => {
                let cause = self.shared.accounts.lock().explain_shortage(self.id);
                Some((Shortage::Memory, Some(cause)))
            }
            Some(other) => Some((other, None)),
            None => Some((Shortage::Memory, Some(self.shared.recent_abort(self.id)?))),
        }
    }

    pub(super) fn waits_for(&self) -> Option<Shortage> {
        let waits = self.shared.waits.lock();
        waits.keys().rfind(|(tenant, _)| *tenant == self.id).map(|(_, shortage)| *shortage)
    }

    /// Records that the tenant waits for a resource, until the guard is dropped. The status shows
    /// the wait, and idle workers are ended to free the resource.
    pub(super) fn register_wait(&self, shortage: Shortage) -> RegisteredWait<'_> {
        *self.shared.waits.lock().entry((self.id, shortage)).or_default() += 1;

        let mut logged_at = self.logged_at.lock();
        if logged_at.is_none_or(|time| time.elapsed() >= LOG_INTERVAL) {
            *logged_at = Some(Instant::now());
            let cause = self.shortage().and_then(|(_, cause)| cause);
            let waits_for = shortage.label();
            tracing::info!(tenant = &*self.name, waits_for, cause, "work delayed");
        }
        RegisteredWait(self, shortage)
    }

    #[cfg(test)]
    pub(crate) fn with_memory(bytes: u64) -> Arc<Self> {
        Self::new(Budget::new(Some(bytes)), 0, "acme".into())
    }
}

/// Counts some memory towards a tenant's usage, until the reservation is dropped.
#[derive(Debug)]
#[must_use]
pub struct Reservation {
    pub(super) budget: Arc<TenantBudget>,
    pub(super) id: ReservationId,
}

impl Reservation {
    /// Lets the budget take the memory back with this signal.
    pub(super) fn set_abort(&self, abort: Option<AbortSignal>) {
        self.update(|entry| entry.abort = abort);
    }

    /// Applies a change that raises the reservation. If the memory isn't free, aborts work, which
    /// may be the work that owns this reservation.
    pub(super) fn grow(&self, change: impl FnOnce(&mut Entry)) {
        self.update(change);
        self.budget.shared.make_room(Some(self.budget.id));
    }

    /// Waits briefly until the work that was aborted to make room has ended. Cancel-safe.
    ///
    /// A tenant above its share waits longer. If it used the memory before the aborted work has
    /// freed it, the host could reach its hard limit, and would kill this tenant's worker.
    pub(super) async fn wait_until_usable(&self) {
        let shared = &self.budget.shared;
        let wait = async {
            loop {
                let changed = pin!(shared.changed.notified());
                if !shared.accounts.lock().is_waiting_for_aborts() {
                    return;
                }
                changed.await;
            }
        };
        let is_within_share = shared.accounts.lock().is_within_share(self.budget.id, 0);
        let max_wait = if is_within_share { MAX_WAIT_FOR_ABORTS } else { MAX_FREEING_TIME };
        let _ = timeout(max_wait, wait).await;
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut Entry)) {
        self.budget.shared.accounts.lock().update(self.id, change);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let shared = &self.budget.shared;
        let mut accounts = shared.accounts.lock();
        let was_tight = !accounts.waiting.is_empty() || !accounts.fits_easily(0);
        accounts.end(self.id);
        drop(accounts);

        if was_tight {
            shared.changed.notify_waiters();
        }
    }
}

pub(super) struct RegisteredWait<'a>(&'a TenantBudget, Shortage);

impl Drop for RegisteredWait<'_> {
    fn drop(&mut self) {
        let key = (self.0.id, self.1);
        let mut waits = self.0.shared.waits.lock();
        match waits.get_mut(&key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(waits.remove(&key)),
        }
    }
}

/// Removes a request from the waiting list when it is granted or cancelled.
struct WaiterGuard<'a>(&'a Budget, ReservationId);

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.accounts.lock().waiting.remove(&self.1);
        // Wake the other requests, because they may have been waiting behind this one.
        self.0.changed.notify_waiters();
    }
}
