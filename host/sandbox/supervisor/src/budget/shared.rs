//! The host's memory budget, which all tenants share. It measures the processes, and frees memory
//! when too much is used.
//!
//! `accounts.rs` decides which tenants must pay.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::isolation::Shortage;
use rustix::process::Signal;
use tokio::sync::Notify;

use super::accounts::{Accounts, ReservationId};
use crate::abort::AbortSignal;
use crate::os::{self, ProcessId};

/// How long memory still counts as short after an abort. For that long, the tenant's status shows
/// the cause.
const ABORT_REMEMBERED_FOR: Duration = Duration::from_secs(10);

/// A pool that keeps instances between their calls. The budget evicts those first if memory is full.
pub(crate) trait IdleInstances: Send + Sync {
    /// Ends one idle instance. It either belongs to this tenant, or has been idle for a while.
    /// Returns whether there was one.
    fn evict_one(&self, tenant: usize) -> bool;
}

#[derive(Debug)]
pub(crate) struct Budget {
    /// The container's limit or the machine's memory, in bytes.
    pub(crate) capacity: u64,
    pub(crate) machine_memory: u64,
    pub(super) accounts: Mutex<Accounts>,
    /// Wakes the requests that wait for memory.
    pub(super) changed: Notify,
    last_id: AtomicU64,
    pools: Mutex<Vec<Weak<dyn IdleInstances>>>,
    pub(super) compilers: Mutex<BTreeMap<ReservationId, RunningCompiler>>,
    /// The first work that waits for threads or open files holds this. The others queue for it.
    pub(super) shortage_line: tokio::sync::Mutex<()>,
    /// The number of waiting calls and other jobs, by their tenant and by the resource that they
    /// lack.
    pub(super) waits: Mutex<BTreeMap<(usize, Shortage), usize>>,
    /// When each tenant's work was last aborted, and why.
    last_aborts: Mutex<HashMap<usize, (Instant, String)>>,
    host_memory: AtomicU64,
}

#[derive(Debug)]
pub(super) struct RunningCompiler {
    pub(super) tenant: usize,
    pub(super) pid: Option<ProcessId>,
    pub(super) expected: u64,
    pub(super) measured: u64,
    pub(super) abort: AbortSignal,
}

impl Budget {
    /// Creates the budget for a machine with this many bytes of memory. With `None`, asks the
    /// system.
    pub(crate) fn new(machine_memory: Option<u64>) -> Arc<Self> {
        let machine_memory = machine_memory.unwrap_or_else(os::machine_memory);
        let capacity = machine_memory.min(os::host_memory());

        Arc::new(Self {
            capacity,
            machine_memory,
            accounts: Mutex::new(Accounts::new(capacity)),
            changed: Notify::new(),
            last_id: AtomicU64::new(0),
            pools: Mutex::default(),
            compilers: Mutex::default(),
            shortage_line: Default::default(),
            waits: Mutex::default(),
            last_aborts: Mutex::default(),
            host_memory: AtomicU64::new(0),
        })
    }

    pub(crate) fn add_pool(&self, pool: Weak<dyn IdleInstances>) {
        self.pools.lock().push(pool);
    }

    pub(super) fn next_id(&self) -> ReservationId {
        self.last_id.fetch_add(1, Relaxed)
    }

    /// Measures the host and the compilers, and aborts work if memory is full. `workers` maps each
    /// tenant to the measured bytes of its worker processes. Returns how much more may be used
    /// before a process must be killed, or `None` if one must be killed now.
    pub(crate) fn measure(&self, workers: HashMap<usize, u64>) -> Option<u64> {
        // Reading fails if the host has run out of open files. The last values then stay.
        if let Some(host) = ProcessId(std::process::id()).memory() {
            self.host_memory.store(host, Relaxed);
        }

        let mut processes = workers;
        for (id, compiler) in &mut *self.compilers.lock() {
            if !compiler.abort.is_aborted() {
                let measured =
                    compiler.pid.and_then(ProcessId::memory).unwrap_or(compiler.measured);
                compiler.measured = measured;
                *processes.entry(compiler.tenant).or_default() += measured;
                self.accounts.lock().update(*id, |entry| entry.bytes = entry.bytes.max(measured));
            }
        }

        self.accounts.lock().set_measured(self.host_memory.load(Relaxed), &processes);
        self.make_room(None);
        self.changed.notify_waiters();
        self.accounts.lock().headroom()
    }

    /// If memory is full, evicts idle instances and aborts work until enough will be free. `asker`
    /// is the tenant that has just got more.
    pub(super) fn make_room(&self, asker: Option<usize>) {
        loop {
            let tenants = self.accounts.lock().who_must_pay(asker);
            if !tenants
                .into_iter()
                .any(|tenant| self.evict_idle(tenant) || self.abort(tenant, asker))
            {
                return;
            }
        }
    }

    fn evict_idle(&self, tenant: usize) -> bool {
        let pools = self.pools.lock().clone();
        pools.iter().filter_map(Weak::upgrade).any(|pool| pool.evict_one(tenant))
    }

    /// Aborts one call or compiler of the tenant, if the tenant must still free memory. Returns
    /// false only if it must, but has no work to abort.
    fn abort(&self, tenant: usize, asker: Option<usize>) -> bool {
        let accounts = self.accounts.lock();
        // Another thread may have made room meanwhile.
        if !accounts.who_must_pay(asker).contains(&tenant) {
            return true;
        }
        let Some(victim) = accounts.choose_victim(tenant) else { return false };

        let cause = accounts.explain_shortage(tenant);
        victim
            .abort(format!("the host aborted the call, because its tenant lacks memory: {cause}"));
        drop(accounts);
        self.last_aborts.lock().insert(tenant, (Instant::now(), cause));
        self.kill_aborted_compilers();
        true
    }

    pub(crate) fn running_compilers(&self) -> usize {
        self.compilers.lock().len()
    }

    /// The tenants that have more than their share, the largest first.
    pub(crate) fn tenants_above_share(&self) -> Vec<usize> {
        self.accounts.lock().above_share()
    }

    /// Kills the tenant's largest compiler. Returns whether there was one.
    pub(crate) fn kill_compiler(&self, tenant: usize) -> bool {
        let compilers = self.compilers.lock();
        let own = compilers.values().filter(|it| it.tenant == tenant && it.pid.is_some());
        let Some(largest) = own.filter(|it| !it.abort.is_aborted()).max_by_key(|it| it.measured)
        else {
            return false;
        };

        largest.abort.abort(String::new());
        drop(compilers);
        self.kill_aborted_compilers();
        true
    }

    fn kill_aborted_compilers(&self) {
        let compilers = self.compilers.lock();
        let aborted = compilers.values().filter(|compiler| compiler.abort.is_aborted());
        aborted.filter_map(|compiler| compiler.pid).for_each(|pid| pid.signal(Signal::KILL));
    }

    /// Why the tenant's work was aborted, if that has just happened.
    pub(super) fn recent_abort(&self, tenant: usize) -> Option<String> {
        let (time, cause) = self.last_aborts.lock().get(&tenant).cloned()?;
        (time.elapsed() < ABORT_REMEMBERED_FOR).then_some(cause)
    }

    /// Whether any work waits for this resource, or was recently aborted for lack of it.
    pub(crate) fn is_short_of(&self, shortage: Shortage) -> bool {
        let mut aborts = self.last_aborts.lock();
        aborts.retain(|_, (time, _)| time.elapsed() < ABORT_REMEMBERED_FOR);
        let has_aborted = shortage == Shortage::Memory && !aborts.is_empty();
        drop(aborts);
        has_aborted || self.waits.lock().keys().any(|(_, other)| *other == shortage)
    }
}
