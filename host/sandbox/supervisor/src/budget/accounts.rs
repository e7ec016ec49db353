//! Decides who gets memory, and who must give some up. Contains only logic: no locks, tasks or
//! processes. All sizes are bytes.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::{Duration, Instant};

use crate::abort::AbortSignal;

/// Up to here, a tenant above its share may start more work. The shares add up to this.
const START_PERCENT: u64 = 70;
/// Up to here, running work may grow. Beyond it, work is aborted.
const FULL_PERCENT: u64 = 80;
/// If the measured memory gets beyond this, a process is killed. The rest is for the kernel, for
/// mapped code, and for growth between two measurements.
const KILL_PERCENT: u64 = 85;
/// The shares add up to at least this. A large host process may need calls to get rid of messages.
const MIN_SHARES_PERCENT: u64 = 5;
/// For files in memory. One tenant gets at most half of what the others leave of it.
const MAX_FILES_PERCENT: u64 = 50;

/// What a worker needs without any instance.
const WORKER_BYTES: u64 = 4 << 20;
/// A process gets this much time to end aborted work, and to free a dropped instance.
pub(super) const MAX_FREEING_TIME: Duration = Duration::from_secs(2);

pub(super) type ReservationId = u64;

/// The memory of one instance, compiler or buffer.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) tenant: usize,
    pub(super) bytes: u64,
    /// The part of `bytes` that is in the host's own process now.
    pub(super) in_host: u64,
    /// Makes the owner free the memory. `None` for an idle instance or an upload.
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
    /// The number of its entries, and the sums of their fields.
    entries: usize,
    reserved: u64,
    in_host: u64,
    /// How much more than `reserved` it had at the last measurement.
    unreserved: u64,
    /// Its compiled code and bundled files, if they can't be on a disk.
    files: u64,
}

impl Account {
    /// What is compared with the share. Leaves out the files, because no abort would free them.
    fn usage(&self) -> u64 {
        let worker = if self.entries > 0 { WORKER_BYTES } else { 0 };
        self.reserved + self.unreserved.max(worker)
    }
}

#[derive(Debug, Default)]
pub(super) struct Accounts {
    capacity: u64,
    /// The host's own process, without what it holds for tenants.
    host: u64,
    /// All processes at the last measurement.
    measured: u64,
    /// Only the tenants that have memory.
    tenants: HashMap<usize, Account>,
    /// The sums of their usage, and of their files.
    tenants_usage: u64,
    files: u64,
    entries: HashMap<ReservationId, Entry>,
    /// When reservations have ended while memory was short, and their sizes.
    recently_ended: Vec<(Instant, u64)>,
    /// Each version has at most one request here. Its other calls queue behind that one.
    pub(super) waiting: BTreeMap<ReservationId, Request>,
}

impl Accounts {
    pub(super) fn new(capacity: u64) -> Self {
        Self { capacity, ..Self::default() }
    }

    /// Whether the work may start now. If its tenant stays within its share, it waits for no other
    /// tenant. One of them must then make room, see [`Self::who_must_pay`].
    pub(super) fn admits(&self, request: Request) -> bool {
        // A version's first instance may use the room that is kept for growth. So one busy handler
        // can't keep the tenant's others from running, or from being rolled back.
        let limit = if request.instances == 0 { FULL_PERCENT } else { START_PERCENT };
        let earlier = || self.waiting.values().filter(|it| self.rank(**it) < self.rank(request));

        if self.is_within_share(request.tenant, request.bytes) {
            return earlier().all(|other| other.tenant != request.tenant);
        }
        earlier().next().is_none() && (self.fits(request.bytes, limit) || self.entries.is_empty())
    }

    /// The lowest goes first: a first instance, then the smallest tenant, then its smallest version.
    fn rank(&self, request: Request) -> (bool, u64, usize) {
        (request.instances > 0, self.usage(request.tenant), request.instances)
    }

    /// Whether a version with this many instances should drop one after its call, because waiting
    /// work has clearly less. If it only had a little less, the two would keep swapping instances.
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

    /// The tenants that must free memory, in that order. Empty if enough will be free once the aborted
    /// work has ended. `asker` is the tenant that has just got more.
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

    /// The tenant's youngest work, because that has done the least. Spares work that is much smaller
    /// than the largest, because aborting it would hardly help. Repeated calls come last, or a large
    /// call among small ones would never finish.
    pub(super) fn choose_victim(&self, tenant: usize) -> Option<AbortSignal> {
        let choose = |is_repeat: bool| {
            let candidates = || {
                let own = self.entries.values().filter(|entry| entry.tenant == tenant);
                own.filter_map(|entry| Some((entry.bytes, entry.abort.as_ref()?)))
                    .filter(|(_, signal)| !signal.is_aborted() && signal.is_repeat == is_repeat)
            };
            let largest = candidates().map(|(bytes, _)| bytes).max().filter(|bytes| *bytes > 0)?;
            let large = candidates().filter(|(bytes, _)| *bytes >= largest / 2);
            large.map(|(_, signal)| signal).max_by_key(|signal| signal.start_order()).cloned()
        };
        choose(false).or_else(|| choose(true))
    }

    /// Whether memory that was granted is still in use by work that was aborted for it.
    pub(super) fn is_waiting_for_aborts(&self) -> bool {
        !self.fits(0, FULL_PERCENT) && self.aborted_entries().next().is_some()
    }

    /// What the aborted work will free: its reservations, and its part of the memory that nobody has
    /// asked for. With `None`, of all tenants.
    fn aborted_bytes(&self, tenant: Option<usize>) -> u64 {
        let entries = self.aborted_entries().filter(|it| tenant.is_none_or(|id| id == it.tenant));
        let freed = entries.map(|entry| {
            let account = self.account(entry.tenant);
            entry.bytes + account.unreserved / account.entries.max(1) as u64
        });
        freed.sum()
    }

    fn aborted_entries(&self) -> impl Iterator<Item = &Entry> {
        let is_ending = |signal: &AbortSignal| signal.was_aborted_within(MAX_FREEING_TIME);
        self.entries.values().filter(move |entry| entry.abort.as_ref().is_some_and(is_ending))
    }

    /// The most that a call may reserve before it starts. That much becomes free even if all other
    /// tenants keep their shares, so the call doesn't wait forever.
    pub(super) fn max_start(&self, tenant: usize) -> u64 {
        let share = self.share(tenant);
        let of_others = self.host + self.files + self.all_shares() - share;
        share.max(self.percent(FULL_PERCENT).saturating_sub(of_others))
    }

    /// The most that a compiler or a buffer may reserve, while its tenant's calls keep what they have.
    pub(super) fn max_start_next_to_calls(&self, tenant: usize) -> u64 {
        self.max_start(tenant).saturating_sub(self.usage(tenant))
    }

    /// Whether a compiler's `own` need is within its tenant's share, or else all compilers' needs fit.
    pub(super) fn has_room_for_compiler(&self, tenant: usize, own: u64, with_others: u64) -> bool {
        self.fits(with_others, START_PERCENT) || self.is_within_share(tenant, own)
    }

    /// How much the measured memory may grow before a process must be killed. `None` if that must
    /// happen now. A busy worker frees its aborted calls and dropped instances late, so it gets a
    /// moment for that, unless the memory is far above the limit.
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

    /// An equal part for each tenant that has work, running or waiting. The given tenant always counts.
    fn share(&self, tenant: usize) -> u64 {
        let mut tenants = self.active_tenants();
        tenants.insert(tenant);
        self.all_shares() / tenants.len() as u64
    }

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

    pub(super) fn fits_easily(&self, bytes: u64) -> bool {
        self.fits(bytes, START_PERCENT)
    }

    fn fits(&self, bytes: u64, limit: u64) -> bool {
        self.total() + bytes <= self.percent(limit)
    }

    /// What was measured, and what was granted but isn't used yet.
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

    /// Takes the memory of the host's process, and of each tenant's workers and compilers.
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

    /// Returns false if the file doesn't fit.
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
