//! Reserves the memory of instances. All sizes are bytes.
//!
//! Reserving `limits.memory` for each instance would allow only a few calls, although most need a
//! small part of it. So an instance reserves what recent calls have needed. Its worker must ask the
//! host before the instance grows beyond this allowance.
//!
//! If memory runs short, a call may be aborted and then repeated. The repeat reserves at least what
//! the aborted call had asked for.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::accounts::Request;
use super::buffer::CallBuffer;
use super::tenant::{Reservation, TenantBudget};
use crate::abort::AbortSignal;

/// The size of recent calls is a moving average, in which the newest call has a weight of one
/// eighth.
const AVERAGE_DIVISOR: u64 = 8;
/// Added to each estimate, so that a call that is a little larger than expected needn't ask for
/// more.
const MARGIN: u64 = 1 << 20;
/// A call that asks for more memory gets a sixteenth more than it needs, for example 68 MiB for 64.
/// So a large call asks less often.
const GROWTH_DIVISOR: u64 = 16;
/// Instances share the pages of their initial memory until they change them. We assume that an
/// instance changes an eighth. If it changes more, the next measurement of its worker shows that.
const CHANGED_DIVISOR: u64 = 8;
/// How long a version counts as short of memory after one of its calls has waited.
const WAIT_REMEMBERED_FOR: Duration = Duration::from_secs(1);

/// The memory that one call needs.
#[derive(Clone, Copy)]
struct Need {
    /// The size of its instance.
    instance: u64,
    /// The memory for its outgoing messages, which the host collects in an outbox.
    outbox: u64,
}

/// Estimates and reserves the memory for the instances of one version of a handler.
pub(crate) struct VersionBudget {
    tenant: Arc<TenantBudget>,
    /// The part of an instance's size that it shares with other instances, and so needn't reserve.
    shared_bytes: u64,
    /// `limits.memory`.
    limit: u64,
    recent: Mutex<Need>,
    instances: AtomicUsize,
    /// The first call that waits for memory holds this. The others queue for it.
    line: tokio::sync::Mutex<()>,
    waited_at: Mutex<Option<Instant>>,
}

impl VersionBudget {
    /// `initial` is the size of an instance when it starts.
    pub(crate) fn new(tenant: Arc<TenantBudget>, initial: u64, limit: u64) -> Arc<Self> {
        Arc::new(Self {
            tenant,
            shared_bytes: initial - initial / CHANGED_DIVISOR,
            limit,
            recent: Mutex::new(Need { instance: initial + MARGIN, outbox: 0 }),
            instances: AtomicUsize::new(0),
            line: Default::default(),
            waited_at: Mutex::default(),
        })
    }

    /// Reserves the memory for a new instance of at least `min_size`. Returns `None` if that might
    /// need a wait or an abort.
    pub(crate) fn try_reserve(self: &Arc<Self>, min_size: u64) -> Option<InstanceReservation> {
        let need = self.need(min_size, u64::MAX);
        Some(self.add_instance(self.tenant.try_reserve(self.bytes_for(need))?, need))
    }

    /// Waits for the memory of a new instance. Cancel-safe.
    pub(crate) async fn reserve(self: &Arc<Self>, min_size: u64) -> InstanceReservation {
        let _first = self.line.lock().await;
        let (tenant, mut need, mut attempts) = (self.tenant.id, self.need(min_size, u64::MAX), 0);

        let reservation = self.tenant.wait_and_reserve(|accounts| {
            attempts += 1;
            if attempts > 1 {
                *self.waited_at.lock() = Some(Instant::now());
            }
            need = self.need(min_size, accounts.max_start(tenant));
            Request { tenant, bytes: self.bytes_for(need), instances: self.instances.load(Relaxed) }
        });
        let reservation = reservation.await;
        self.add_instance(reservation, need)
    }

    /// If a call of this version has had to wait for memory in the last second, waits for the calls
    /// that are still in line, and returns true. Cancel-safe.
    pub(crate) async fn wait_for_earlier_calls(&self) -> bool {
        let has_waited = self.waited_at.lock().is_some_and(|it| it.elapsed() < WAIT_REMEMBERED_FOR);
        if has_waited {
            drop(self.line.lock().await);
        }
        has_waited
    }

    /// Estimates the next call's need from recent calls. The instance's size is raised to
    /// `min_size`. It is then capped at `limits.memory`, and the whole reservation at `max_bytes`.
    fn need(&self, min_size: u64, max_bytes: u64) -> Need {
        let recent = *self.recent.lock();
        let instance = recent.instance.max(min_size).min(self.limit);
        let instance = instance.min(max_bytes.saturating_add(self.shared_bytes));
        let left = max_bytes - instance.saturating_sub(self.shared_bytes);
        Need { instance, outbox: recent.outbox.min(left) }
    }

    fn bytes_for(&self, need: Need) -> u64 {
        need.instance.saturating_sub(self.shared_bytes) + need.outbox
    }

    fn add_instance(self: &Arc<Self>, reservation: Reservation, need: Need) -> InstanceReservation {
        self.instances.fetch_add(1, Relaxed);
        let Need { instance: allowance, outbox: for_outbox } = need;
        InstanceReservation { version: self.clone(), reservation, allowance, for_outbox }
    }
}

fn add_to_average(average: &mut u64, size: u64) {
    *average = (*average * (AVERAGE_DIVISOR - 1) + size) / AVERAGE_DIVISOR;
}

/// Counts an instance's memory until the reservation is dropped.
pub(crate) struct InstanceReservation {
    version: Arc<VersionBudget>,
    reservation: Reservation,
    /// How large the instance may get before its worker must ask for more.
    pub(crate) allowance: u64,
    /// The part of the reservation that goes to the outbox of the first call.
    for_outbox: u64,
}

impl InstanceReservation {
    /// Begins a call, which `abort` can end if memory runs short. Returns the buffer that counts
    /// the call's outgoing messages.
    pub(crate) fn begin_call(&mut self, abort: &AbortSignal) -> Arc<CallBuffer> {
        let tenant = &self.version.tenant;
        let (outbox, for_outbox) =
            (CallBuffer::new(tenant, abort), std::mem::take(&mut self.for_outbox));

        let mut accounts = tenant.shared.accounts.lock();
        accounts.update(self.reservation.id, |entry| {
            entry.abort = Some(abort.clone());
            entry.bytes -= for_outbox;
        });
        let reservation = (for_outbox > 0).then(|| tenant.insert(&mut accounts, for_outbox));
        drop(accounts);

        if let Some(reservation) = reservation {
            outbox.set_reservation(reservation);
        }
        outbox
    }

    /// Raises the allowance to a little more than `needed`, but not above `limits.memory`. If the
    /// memory isn't free, aborts a call, which may be this one. Cancel-safe.
    pub(crate) async fn grow_to(&mut self, needed: u64) {
        let size = needed.saturating_add(needed / GROWTH_DIVISOR + MARGIN).min(self.version.limit);
        // Update the average now, and not only when the call ends. The calls that start until then
        // will probably grow too.
        add_to_average(&mut self.version.recent.lock().instance, size);

        self.allowance = self.allowance.max(size);
        let bytes = self.bytes();
        self.reservation.grow(|entry| entry.bytes = bytes);
        self.reservation.wait_until_usable().await;
    }

    /// Adds a finished call's memory to the averages.
    ///
    /// `used` is only the worker's claim, so it can lower the allowance but never raise it. An
    /// instance that has outgrown its allowance asks for more when its next call starts.
    pub(crate) fn record_call(&mut self, used: u64, outbox: &CallBuffer) {
        let size = used.saturating_add(MARGIN).min(self.version.limit);
        self.allowance = self.allowance.min(size);

        let mut recent = self.version.recent.lock();
        add_to_average(&mut recent.instance, size);
        add_to_average(&mut recent.outbox, outbox.needed());
    }

    /// Records an aborted call, so that the next calls reserve as much for outgoing messages as it
    /// needed. `grow_to` has already added the instance's growth to the average.
    pub(crate) fn record_abort(&self, outbox: &CallBuffer) {
        let mut recent = self.version.recent.lock();
        recent.outbox = recent.outbox.max(outbox.needed());
    }

    /// Keeps the memory for the next call. Returns false if the instance should end instead,
    /// because other work waits for memory.
    pub(crate) fn try_keep(&self) -> bool {
        let VersionBudget { tenant, instances, .. } = &*self.version;
        let mut accounts = tenant.shared.accounts.lock();
        if accounts.should_make_room(tenant.id, instances.load(Relaxed)) {
            return false;
        }
        accounts
            .update(self.reservation.id, |entry| (entry.bytes, entry.abort) = (self.bytes(), None));
        true
    }

    fn bytes(&self) -> u64 {
        self.allowance.saturating_sub(self.version.shared_bytes)
    }
}

impl Drop for InstanceReservation {
    fn drop(&mut self) {
        self.version.instances.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::ports::CallMemory as _;
    use tokio::task::JoinSet;
    use tokio::time::sleep;

    use super::*;

    const MIB: u64 = 1 << 20;

    fn version(initial: u64, limit: u64) -> Arc<VersionBudget> {
        VersionBudget::new(TenantBudget::with_memory(1024 * MIB), initial * MIB, limit * MIB)
    }

    /// The reserved memory in MiB, without the 4 MiB that count for the worker itself.
    fn reserved(version: &VersionBudget) -> u64 {
        (version.tenant.shared.accounts.lock().total() / MIB).saturating_sub(4)
    }

    fn run_call(version: &Arc<VersionBudget>, used: u64, published: u64) {
        let mut memory = version.try_reserve(0).unwrap();
        let outbox = memory.begin_call(&AbortSignal::for_call());
        outbox.add(published as usize);
        memory.record_call(used, &outbox);
    }

    #[test]
    fn a_call_reserves_what_recent_calls_needed_and_not_its_limit() {
        let version = version(1, 512);
        let next_call = || version.try_reserve(0).map(|_memory| reserved(&version));
        assert_eq!(next_call(), Some(1));

        (0..100).for_each(|_| run_call(&version, 20 * MIB, 10 * MIB));
        assert_eq!(next_call(), Some(50));
        (0..40).for_each(|_| run_call(&version, MIB, 0));
        assert_eq!(next_call(), Some(1));
    }

    #[tokio::test]
    async fn a_reused_instance_reserves_what_it_has_grown_but_no_more_than_it_was_granted() {
        let version = version(16, 64);
        let mut instance = version.reserve(0).await;
        let outbox = instance.begin_call(&AbortSignal::for_call());
        instance.grow_to(48 * MIB).await;

        // The instance was granted 52 MiB: 48, a sixteenth more, and the margin of 1. It shares 14
        // of its initial 16 MiB with other instances, so those aren't reserved.
        for (claimed, expected) in [(u64::MAX, 52 - 14), (48 * MIB, 49 - 14)] {
            instance.record_call(claimed, &outbox);
            assert!(instance.try_keep());
            assert_eq!(reserved(&version), expected);
        }
    }

    #[test]
    fn a_repeated_call_reserves_its_own_size_and_the_next_call_does_not() {
        let version = version(1, 512);
        let next_call = |size| version.try_reserve(size).map(|_memory| reserved(&version));
        assert_eq!([next_call(101 * MIB), next_call(0)], [Some(100), Some(1)]);
    }

    /// Runs a call that grows to 64 MiB, and repeats it after each abort. Returns the number of
    /// aborts.
    async fn grow_in_steps(version: Arc<VersionBudget>) -> u32 {
        for aborts in 0.. {
            let (mut memory, abort) = (version.reserve(0).await, AbortSignal::for_call());
            let outbox = memory.begin_call(&abort);
            let call = async {
                while memory.allowance < 64 * MIB {
                    memory.grow_to(memory.allowance + 1).await;
                    sleep(Duration::from_secs(1)).await;
                }
            };
            tokio::select! {
                biased;
                _ = abort.wait() => continue,
                () = call => memory.record_call(64 * MIB, &outbox),
            }
            return aborts;
        }
        unreachable!()
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_all_outgrow_their_reservations_together_are_aborted_only_once() {
        let version = version(1, 64);
        let calls = JoinSet::from_iter((0..100).map(|_| grow_in_steps(version.clone())));

        assert_eq!(calls.join_all().await.into_iter().max(), Some(1));
        assert_eq!((reserved(&version), version.tenant.waits_for()), (0, None));
    }
}
