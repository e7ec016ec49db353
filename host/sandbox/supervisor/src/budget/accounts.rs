//! Decides which tenant gets memory, and which must give some up. Contains only logic: no locks,
//! tasks or processes. All sizes are bytes.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::{Duration, Instant};

use crate::abort::AbortSignal;

/// While the usage is below this percentage of the capacity, a tenant above its share may start
/// more work.
///
/// It also decides the shares. For example, if the capacity is 1,000 MiB, and the host's own
/// process and the files in memory use 100, the tenants' shares add up to 600.
const START_PERCENT: u64 = 70;
/// Running work may grow until the usage reaches this percentage. Beyond it, work is aborted.
const FULL_PERCENT: u64 = 80;
/// If the measured memory gets beyond this percentage, a process is killed. The rest is for the
/// kernel, for mapped code, and for growth between two measurements.
const KILL_PERCENT: u64 = 85;
/// The shares add up to at least this percentage, however large the host's own process is. That
/// process may be large because it holds many messages. It shrinks only if calls handle them, so
/// some calls must always get memory.
const MIN_SHARES_PERCENT: u64 = 5;
/// Files in memory may use this percentage of the capacity. One tenant's files may use at most half
/// of the room that other tenants haven't taken. For example, if the limit is 500 MiB and the
/// others have 100, it may have 200.
const MAX_FILES_PERCENT: u64 = 50;

/// The memory that a worker needs without any instance.
const WORKER_BYTES: u64 = 4 << 20;
/// A process gets this much time to end aborted work, and to free a dropped instance. An evicted
/// instance gets as much for its last call, before that call may be aborted like any other.
pub(super) const MAX_FREEING_TIME: Duration = Duration::from_secs(2);

pub(super) type ReservationId = u64;

/// One reservation: the memory of one instance, compiler or buffer.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) tenant: usize,
    pub(super) bytes: u64,
    /// The part of `bytes` that the host's own process holds now, such as a call's outgoing
    /// messages.
    pub(super) in_host: u64,
    /// Makes the owner free the memory. `None` if there is no work to abort, as for an idle
    /// instance or an upload.
    pub(super) abort: Option<AbortSignal>,
}

/// Work that asks for the memory to start.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request {
    pub(super) tenant: usize,
    pub(super) bytes: u64,
    /// How many instances its version has already. Zero for a compiler or a buffer.
    pub(super) instances: usize,
}

/// The memory of one tenant.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
struct Account {
    /// The number of the tenant's entries. The next two fields are the sums of their `bytes` and
    /// `in_host`.
    entries: usize,
    reserved: u64,
    in_host: u64,
    /// How much more memory than `reserved` the tenant used at the last measurement.
    unreserved: u64,
    /// The size of the tenant's compiled code and bundled files that are in memory instead of on a
    /// disk.
    files: u64,
}

impl Account {
    /// The memory that counts against the tenant's share. Leaves out the files, because no abort
    /// would free them.
    fn usage(&self) -> u64 {
        let worker = if self.entries > 0 { WORKER_BYTES } else { 0 };
        self.reserved + self.unreserved.max(worker)
    }
}

#[derive(Debug, Default)]
pub(super) struct Accounts {
    capacity: u64,
    /// The memory of the host's own process, without the buffers that it holds for tenants.
    host: u64,
    /// The memory of all processes at the last measurement.
    measured: u64,
    /// The accounts by tenant id. A tenant without memory has none.
    tenants: HashMap<usize, Account>,
    /// The sum of all tenants' usage. `files` is the sum of their files.
    tenants_usage: u64,
    files: u64,
    entries: HashMap<ReservationId, Entry>,
    /// The end time and size of the reservations that have recently ended while memory was short.
    /// Their processes may not have freed that memory yet.
    recently_ended: Vec<(Instant, u64)>,
    /// The requests that wait for memory. Each version has at most one here, and its other calls
    /// queue behind that one.
    pub(super) waiting: BTreeMap<ReservationId, Request>,
}

impl Accounts {
    pub(super) fn new(capacity: u64) -> Self {
        Self { capacity, ..Self::default() }
    }

    /// Whether the work may start now. A tenant that stays within its share never waits for another
    /// tenant, even if memory is full. The tenants above their share must then make room, see
    /// [`Self::who_must_pay`].
    pub(super) fn admits(&self, request: Request) -> bool {
        // A version's first instance may also use the memory between the two limits, which is
        // otherwise kept for running work to grow into. So one busy handler can't keep the tenant's
        // other handlers from running, or from being rolled back.
        let limit = if request.instances == 0 { FULL_PERCENT } else { START_PERCENT };
        let earlier = || self.waiting.values().filter(|it| self.rank(**it) < self.rank(request));

        if self.is_within_share(request.tenant, request.bytes) {
            return earlier().all(|other| other.tenant != request.tenant);
        }
        earlier().next().is_none() && (self.fits(request.bytes, limit) || self.entries.is_empty())
    }

    /// Orders the waiting requests, and the lowest rank goes first. A version's first instance
    /// comes before all others. Then the tenant with the least memory wins, and then the version
    /// with the fewest instances.
    fn rank(&self, request: Request) -> (bool, u64, usize) {
        (request.instances > 0, self.usage(request.tenant), request.instances)
    }

    /// Whether a version with this many instances should drop one after its call, to free memory
    /// for waiting work. The waiting work must have clearly fewer instances or less memory. With
    /// only a small difference, the two would keep taking the memory from each other.
    pub(super) fn should_make_room(&self, tenant: usize, instances: usize) -> bool {
        let is_above_share = !self.waiting.is_empty() && !self.is_within_share(tenant, 0);
        self.waiting.values().any(|other| {
            let has_none = other.instances == 0;
            if other.tenant == tenant {
                return has_none || other.instances + 1 < instances;
            }
            let has_less = self.usage(other.tenant) + other.bytes < self.usage(tenant);
            (has_none || has_less) && is_above_share
        })
    }

    /// The tenants that must free memory, starting with the one that is furthest above its share.
    /// Empty if enough will be free once the aborted work has ended.
    ///
    /// `asker` is the tenant that has just got more memory. If it is above its share, only it must
    /// pay.
    pub(super) fn who_must_pay(&self, asker: Option<usize>) -> Vec<usize> {
        if self.fits(0, FULL_PERCENT)
            || self.total().saturating_sub(self.aborted_bytes(None)) <= self.percent(FULL_PERCENT)
        {
            return Vec::new();
        }

        let excess = |tenant: usize| {
            let remaining = self.usage(tenant).saturating_sub(self.aborted_bytes(Some(tenant)));
            remaining.saturating_sub(self.share(tenant))
        };
        if let Some(asker) = asker.filter(|tenant| excess(*tenant) > 0) {
            return vec![asker];
        }
        let mut tenants = self.above_share();
        tenants.retain(|tenant| excess(*tenant) > 0);
        tenants.sort_by_cached_key(|tenant| std::cmp::Reverse(excess(*tenant)));
        tenants
    }

    /// The tenants that have more than their share, the largest first.
    pub(super) fn above_share(&self) -> Vec<usize> {
        let share = self.all_shares() / self.active_tenants().len().max(1) as u64;
        let mut tenants = Vec::from_iter(self.tenants.keys().copied());
        tenants.retain(|tenant| self.usage(*tenant) > share);
        tenants.sort_by_key(|tenant| std::cmp::Reverse(self.usage(*tenant)));
        tenants
    }

    /// Chooses the tenant's work to abort, or returns `None` if there is none.
    ///
    /// Takes the youngest work, because that loses the least progress. Spares work that is much
    /// smaller than the largest, because aborting it would hardly help. These rules alone would
    /// choose a large call among small ones each time that it is repeated, so it would never
    /// finish. A call that repeats an aborted one is therefore chosen last.
    pub(super) fn choose_victim(&self, tenant: usize) -> Option<AbortSignal> {
        let choose = |is_repeat: bool| {
            let candidates = || {
                let own = self.entries.values().filter(|entry| entry.tenant == tenant);
                own.filter_map(|entry| Some((entry.bytes, entry.abort.as_ref()?)))
                    .filter(|(_, signal)| !signal.is_aborted() && signal.is_repeat == is_repeat)
                    .filter(|(_, signal)| !signal.began_to_end_within(MAX_FREEING_TIME))
            };
            let largest = candidates().map(|(bytes, _)| bytes).max().filter(|bytes| *bytes > 0)?;
            let large = candidates().filter(|(bytes, _)| *bytes >= largest / 2);
            large.map(|(_, signal)| signal).max_by_key(|signal| signal.start_order()).cloned()
        };
        choose(false).or_else(|| choose(true))
    }

    /// Whether memory is over the limit, and some work that was aborted to make room hasn't ended
    /// yet.
    pub(super) fn is_waiting_for_aborts(&self) -> bool {
        !self.fits(0, FULL_PERCENT) && self.aborted_entries().next().is_some()
    }

    /// Estimates the memory that the tenant's aborted work will free. With `None`, does so for all
    /// tenants. Each aborted entry counts with its reservation, plus an equal part of the memory
    /// that its tenant uses beyond all reservations.
    fn aborted_bytes(&self, tenant: Option<usize>) -> u64 {
        let entries = self.aborted_entries().filter(|it| tenant.is_none_or(|id| id == it.tenant));
        let freed = entries.map(|entry| {
            let account = self.account(entry.tenant);
            entry.bytes + account.unreserved / account.entries.max(1) as u64
        });
        freed.sum()
    }

    /// Includes the evicted instances, whose last calls will free their memory too.
    fn aborted_entries(&self) -> impl Iterator<Item = &Entry> {
        let is_ending = |signal: &AbortSignal| signal.began_to_end_within(MAX_FREEING_TIME);
        self.entries.values().filter(move |entry| entry.abort.as_ref().is_some_and(is_ending))
    }

    /// The most that a call may reserve before it starts. That much becomes free even if all other
    /// tenants keep their shares, so the call doesn't wait forever.
    pub(super) fn max_start(&self, tenant: usize) -> u64 {
        let share = self.share(tenant);
        let of_others = self.host + self.files + self.all_shares() - share;
        share.max(self.percent(FULL_PERCENT).saturating_sub(of_others))
    }

    /// The most that a compiler or a buffer may reserve, while its tenant's calls keep what they
    /// have.
    pub(super) fn max_start_next_to_calls(&self, tenant: usize) -> u64 {
        self.max_start(tenant).saturating_sub(self.usage(tenant))
    }

    /// Whether another compiler may start. `own` is its expected need, and `with_others` adds the
    /// expected growth of the running compilers. Either `own` must be within the tenant's share, or
    /// `with_others` must fit into the free memory.
    pub(super) fn has_room_for_compiler(&self, tenant: usize, own: u64, with_others: u64) -> bool {
        self.fits(with_others, START_PERCENT) || self.is_within_share(tenant, own)
    }

    /// How much the measured memory may grow before a process must be killed. `None` if that must
    /// happen now.
    ///
    /// A busy worker needs a moment to free the memory of aborted calls and dropped instances. So
    /// the measured memory may exceed the limit by the amount that is about to be freed, but by no
    /// more than a tenth of the capacity. While it does, the result is `Some(0)`.
    pub(super) fn headroom(&self) -> Option<u64> {
        let (measured, limit) = (self.measured + self.files, self.percent(KILL_PERCENT));
        limit.checked_sub(measured).or_else(|| {
            let aborted = self.aborted_entries().map(|entry| entry.bytes);
            let ending: u64 = aborted.chain(self.recently_ended.iter().map(|it| it.1)).sum();
            let max_excess = ending.min(self.percent(FULL_PERCENT - START_PERCENT));
            (measured <= limit + max_excess).then_some(0)
        })
    }

    /// Says why the tenant can't have more memory, and what helps.
    pub(super) fn explain_shortage(&self, tenant: usize) -> String {
        let own = self.entries.values().filter(|entry| entry.tenant == tenant);
        let largest = own.map(|entry| entry.bytes).max().unwrap_or(0);
        let requests = self.waiting.values().filter(|request| request.tenant == tenant);
        let need = self.usage(tenant) + requests.map(|it| it.bytes).max().unwrap_or(0);

        let host = self.host + self.files;
        let for_tenants = self.percent(FULL_PERCENT).saturating_sub(host);
        let mib = |bytes: u64| bytes >> 20;
        let (capacity, share) = (mib(self.capacity), mib(self.share(tenant)));

        if host > self.capacity / 2 {
            format!(
                "the host's own process uses {} of {capacity}MiB; \
                 give it more memory, or fewer subscriptions",
                mib(host)
            )
        } else if largest > for_tenants {
            format!(
                "one call needs {}MiB, but all tenants together can have only {} of the host's \
                 {capacity}MiB; give the host more memory, or lower `limits.memory` so that such a \
                 call fails",
                mib(largest),
                mib(for_tenants)
            )
        } else {
            format!(
                "it needs {}MiB, its share is {share} of the host's {capacity}MiB, and too little is \
                 free; give the host more memory, or lower the tenant's concurrency",
                mib(need)
            )
        }
    }

    /// One tenant's share: an equal part for each tenant that has running or waiting work. The
    /// given tenant is counted even if it has none.
    fn share(&self, tenant: usize) -> u64 {
        let mut tenants = self.active_tenants();
        tenants.insert(tenant);
        self.all_shares() / tenants.len() as u64
    }

    /// The memory that the tenants' shares divide among them.
    fn all_shares(&self) -> u64 {
        let left = self.percent(START_PERCENT).saturating_sub(self.host + self.files);
        left.max(self.percent(MIN_SHARES_PERCENT))
    }

    fn active_tenants(&self) -> HashSet<usize> {
        let running = self.tenants.iter().filter(|(_, it)| it.entries > 0).map(|(id, _)| *id);
        running.chain(self.waiting.values().map(|request| request.tenant)).collect()
    }

    pub(super) fn is_within_share(&self, tenant: usize, more: u64) -> bool {
        self.usage(tenant) + more <= self.share(tenant)
    }

    /// Whether this many more bytes keep the usage within `START_PERCENT`.
    pub(super) fn fits_easily(&self, bytes: u64) -> bool {
        self.fits(bytes, START_PERCENT)
    }

    fn fits(&self, bytes: u64, limit: u64) -> bool {
        self.total() + bytes <= self.percent(limit)
    }

    /// All memory that counts as used: the measured memory, plus what is reserved but not used yet.
    pub(super) fn total(&self) -> u64 {
        self.host + self.files + self.tenants_usage
    }

    fn usage(&self, tenant: usize) -> u64 {
        self.account(tenant).usage()
    }

    fn account(&self, tenant: usize) -> Account {
        self.tenants.get(&tenant).copied().unwrap_or_default()
    }

    fn percent(&self, percent: u64) -> u64 {
        self.capacity / 100 * percent
    }
}

/// Bookkeeping.
impl Accounts {
    pub(super) fn insert(&mut self, id: ReservationId, entry: Entry) {
        self.update_account(entry.tenant, |account| {
            account.entries += 1;
            account.reserved += entry.bytes;
            account.in_host += entry.in_host;
        });
        self.entries.insert(id, entry);
    }

    /// Ends a reservation.
    pub(super) fn end(&mut self, id: ReservationId) {
        let was_short = !self.fits_easily(0);
        if let Some(entry) = self.remove(id)
            && was_short
        {
            self.recently_ended.push((Instant::now(), entry.bytes));
        }
    }

    fn remove(&mut self, id: ReservationId) -> Option<Entry> {
        let entry = self.entries.remove(&id)?;
        self.update_account(entry.tenant, |account| {
            account.entries -= 1;
            account.reserved -= entry.bytes;
            account.in_host -= entry.in_host;
        });
        Some(entry)
    }

    pub(super) fn update(&mut self, id: ReservationId, change: impl FnOnce(&mut Entry)) {
        if let Some(mut entry) = self.remove(id) {
            change(&mut entry);
            self.insert(id, entry);
        }
    }

    /// Records a measurement. `host` is the memory of the host's process, and `processes` maps each
    /// tenant to the memory of its workers and compilers.
    pub(super) fn set_measured(&mut self, host: u64, processes: &HashMap<usize, u64>) {
        self.recently_ended.retain(|(time, _)| time.elapsed() < MAX_FREEING_TIME);
        let for_tenants: u64 = self.tenants.values().map(|account| account.in_host).sum();
        self.host = host.saturating_sub(for_tenants);
        self.measured = host + processes.values().sum::<u64>();

        let tenants: Vec<usize> = self.tenants.keys().chain(processes.keys()).copied().collect();
        for tenant in tenants {
            let measured = processes.get(&tenant).copied().unwrap_or(0);
            self.update_account(tenant, |account| {
                account.unreserved = (measured + account.in_host).saturating_sub(account.reserved);
            });
        }
    }

    /// Counts a file in memory as the tenant's. Returns false, and counts nothing, if it doesn't
    /// fit.
    pub(super) fn add_file(&mut self, tenant: usize, bytes: u64) -> bool {
        let left = self.percent(MAX_FILES_PERCENT).saturating_sub(self.files + bytes);
        let fits = self.account(tenant).files + bytes <= left;
        if fits {
            self.update_account(tenant, |account| account.files += bytes);
        }
        fits
    }

    pub(super) fn remove_file(&mut self, tenant: usize, bytes: u64) {
        self.update_account(tenant, |account| account.files -= bytes);
    }

    fn update_account(&mut self, tenant: usize, change: impl FnOnce(&mut Account)) {
        let account = self.tenants.entry(tenant).or_default();
        self.tenants_usage -= account.usage();
        self.files -= account.files;
        change(account);
        self.tenants_usage += account.usage();
        self.files += account.files;

        if *account == Account::default() {
            self.tenants.remove(&tenant);
        }
    }
}

#[cfg(test)]
#[path = "accounts_tests.rs"]
mod tests;
