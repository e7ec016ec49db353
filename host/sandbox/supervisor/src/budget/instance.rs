//! Reserves the memory of instances. All sizes are bytes.
//!
//! Reserving `limits.memory` for each would allow only a few calls, although most need a small part
//! of it. So an instance reserves what earlier calls have needed, and asks if it needs more.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use super::accounts::RequestKind;
use super::tenant::TenantBudget;

/// Until a version's first call has ended, each reserves a sixteenth of the budget, and at most this.
const MAX_FIRST_ESTIMATE: u64 = 64 << 20;
const FIRST_ESTIMATE_DIVISOR: u64 = 16;
/// A smaller call moves the estimate a sixteenth of the way to its own size.
const DECAY_DIVISOR: u64 = 16;
/// Lets a call be a little larger than expected without asking.
const MARGIN: u64 = 1 << 20;
/// A call that grows gets a quarter more than it needs now, so that it asks only a few times.
const GROWTH_DIVISOR: u64 = 4;
/// But no more than this, or a large call might ask for more than there is.
const MAX_EXTRA: u64 = 8 << 20;
/// Instances share the pages of their initial memory, but change at least an eighth of them.
const CHANGED_DIVISOR: u64 = 8;

/// What the instances of one version need.
pub(crate) struct VersionBudget {
    tenant: Arc<TenantBudget>,
    /// The size of an instance when it starts.
    initial: u64,
    /// `limits.memory`.
    limit: u64,
    /// The size of the next call. `None` until one has ended or grown.
    estimate: Mutex<Option<u64>>,
}

impl VersionBudget {
    pub(crate) fn new(tenant: Arc<TenantBudget>, initial: u64, limit: u64) -> Arc<Self> {
        Arc::new(Self { tenant, initial, limit, estimate: Mutex::default() })
    }

    /// Waits for the memory of a new instance. Cancel-safe.
    pub(crate) async fn reserve(self: &Arc<Self>) -> InstanceReservation {
        self.reserve_as(RequestKind::Instance).await
    }

    /// The same for checking a new version, which doesn't wait behind the tenant's messages.
    pub(crate) async fn reserve_for_trial(self: &Arc<Self>) -> InstanceReservation {
        self.reserve_as(RequestKind::Trial).await
    }

    async fn reserve_as(self: &Arc<Self>, kind: RequestKind) -> InstanceReservation {
        let bytes = self.tenant.reserve(kind, || self.next_size()).await;
        InstanceReservation { version: self.clone(), bytes, allowance: bytes, preference: None }
    }

    fn next_size(&self) -> u64 {
        let budget = &self.tenant.shared;
        let first = MAX_FIRST_ESTIMATE.min(budget.capacity / FIRST_ESTIMATE_DIVISOR);
        let estimate = self.estimate.lock().unwrap_or(first.max(self.initial + MARGIN));
        estimate.min(self.limit).min(budget.accounts.lock().max_instance())
    }

    fn record(&self, size: u64) {
        let mut estimate = self.estimate.lock();
        *estimate = match *estimate {
            Some(old) if old > size => Some(old - (old - size) / DECAY_DIVISOR),
            _ => Some(size),
        };
    }
}

/// Counts an instance's memory until it is dropped.
pub(crate) struct InstanceReservation {
    version: Arc<VersionBudget>,
    bytes: u64,
    /// How large the instance may get before its worker must ask for more.
    pub(crate) allowance: u64,
    preference: Option<OwnedMutexGuard<()>>,
}

impl InstanceReservation {
    /// Waits until the running call may have this size, or its limit if that is lower. Cancel-safe.
    pub(crate) async fn grow_to(&mut self, needed: u64) {
        let VersionBudget { tenant, limit, .. } = &*self.version;
        let extra = MAX_EXTRA.min(needed / GROWTH_DIVISOR + MARGIN);
        let size = needed.saturating_add(extra).min(*limit);
        let missing = size.saturating_sub(self.allowance);
        self.version.record(size);

        let preferred = async {
            let paused = PausedCall::new(tenant);
            if self.preference.is_none() {
                self.preference = Some(tenant.preference.clone().lock_owned().await);
            }
            let bytes = tenant.reserve(RequestKind::PreferredGrowth, || missing).await;
            // That has ended the pause.
            std::mem::forget(paused);
            bytes
        };
        let added = tokio::select! {
            biased;
            bytes = tenant.reserve(RequestKind::Growth, || missing) => bytes,
            bytes = preferred => bytes,
        };
        self.bytes += added;
        self.allowance += added;
    }

    /// Records the call's peak memory. That is only its worker's claim, so it never raises the allowance.
    /// An instance that has outgrown its allowance asks for more when its next call starts.
    pub(crate) fn end_call(&mut self, used: u64) {
        let size = used.saturating_add(MARGIN).min(self.version.limit);
        self.allowance = self.allowance.min(size);
        self.preference = None;
        self.version.record(size);
    }

    /// Adjusts the reservation of an instance that stays for the next call. Much of an interpreter's
    /// initial memory stays shared, so this reserves the tenant's measured memory per instance, up to
    /// the allowance that the budget has admitted.
    pub(crate) fn keep(&mut self) {
        let VersionBudget { tenant, initial, .. } = &*self.version;
        let min = self.allowance.saturating_sub(initial - initial / CHANGED_DIVISOR);

        tenant.update_and_wake(|account| {
            let average = account.measured / account.instances.max(1);
            account.reserved -= self.bytes;
            self.bytes = average.clamp(min, self.allowance);
            account.reserved += self.bytes;
        });
    }
}

impl Drop for InstanceReservation {
    fn drop(&mut self) {
        self.version.tenant.update_and_wake(|account| {
            account.reserved -= self.bytes;
            account.instances -= 1;
        });
    }
}

/// Counts a call that waits to grow, until it is dropped.
struct PausedCall<'a>(&'a TenantBudget);

impl<'a> PausedCall<'a> {
    fn new(tenant: &'a TenantBudget) -> Self {
        tenant.update_and_wake(|account| account.paused_calls += 1);
        Self(tenant)
    }
}

impl Drop for PausedCall<'_> {
    fn drop(&mut self) {
        self.0.update_and_wake(|account| account.paused_calls -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::budget::accounts::Account;
    use std::time::Duration;
    use tokio::task::JoinSet;
    use tokio::time::{sleep, timeout};

    const MIB: u64 = 1 << 20;
    const SECOND: Duration = Duration::from_secs(1);

    fn version(initial: u64, limit: u64) -> Arc<VersionBudget> {
        VersionBudget::new(TenantBudget::with_memory(1024 * MIB), initial * MIB, limit * MIB)
    }

    fn account(version: &VersionBudget) -> Account {
        version.tenant.shared.accounts.lock().get(0)
    }

    #[tokio::test]
    async fn a_call_reserves_what_it_needs_and_not_its_limit() {
        let version = version(1, 512);
        assert_eq!(version.next_size(), 64 * MIB);
        version.reserve().await.end_call(MIB);

        let mut call = version.reserve().await;
        assert_eq!(call.allowance, 2 * MIB);
        call.grow_to(8 * MIB).await;
        assert_eq!((account(&version).reserved, version.next_size()), (11 * MIB, 11 * MIB));

        call.grow_to(u64::MAX).await;
        assert_eq!(call.allowance, 512 * MIB);
        (0..100).for_each(|_| call.end_call(MIB));
        assert!(version.next_size() < 3 * MIB, "one large call is soon forgotten");
    }

    #[tokio::test]
    async fn a_reused_instance_reserves_all_that_it_has_grown() {
        let version = version(16, 64);
        let mut instance = version.reserve().await;
        instance.end_call(56 * MIB);
        instance.keep();
        assert_eq!(account(&version).reserved, (2 + 40 + 1) * MIB);
    }

    #[tokio::test]
    async fn a_reported_peak_never_raises_a_reservation() {
        let version = version(1, 512);
        let mut instance = version.reserve().await;
        version.tenant.update_and_wake(|account| account.measured = 500 * MIB);

        for claimed in [64 * MIB, 500 * MIB, u64::MAX] {
            instance.end_call(claimed);
            instance.keep();
            assert_eq!((instance.allowance, account(&version).reserved), (64 * MIB, 64 * MIB));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_all_grow_in_steps_finish_within_the_budget() {
        let version = version(1, 64);
        version.reserve().await.end_call(MIB);

        let mut calls = JoinSet::new();
        for index in 0..100 {
            let mut memory = version.reserve().await;
            let call = async move {
                while memory.allowance < 64 * MIB {
                    memory.grow_to(memory.allowance + 1).await;
                    assert!(account(&memory.version).reserved < 717 * MIB);
                    sleep(SECOND).await;
                }
            };
            // Every tenth is cancelled.
            calls.spawn(timeout(if index % 10 == 0 { 5 * SECOND } else { 9_999 * SECOND }, call));
        }

        assert_eq!(calls.join_all().await.iter().flatten().count(), 90);
        assert_eq!((account(&version), version.tenant.waits_for()), (Account::default(), None));
    }
}
