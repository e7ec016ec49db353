//! The usage of tenants and handlers, with a limited number of series.
//!
//! A series never disappears and never decreases once it is shown. A label is therefore permanent, and not every
//! handler gets one: see [`Book::name_handlers`]. The usage of a tenant's other handlers is summed as [`OTHER`], so
//! that the tenant's series always add up to its total.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pumphouse_contract::{HandlerUsage, TenantStatus, Usage};

/// Label value for all handlers or tenants without separate series.
pub const OTHER: &str = "_other";

/// After half of the labels are used, a handler needs one in this many calls to get one, or as much of the processor
/// time.
const BUSY: u64 = 100;

#[derive(Debug)]
pub(crate) struct Accounts {
    most: usize,
    book: Mutex<Book>,
}

/// The usage that one set of series shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) tenant: String,
    pub(crate) handler: String,
    pub(crate) usage: Usage,
}

/// Current values of a tenant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Moment {
    pub(crate) tenant: String,
    pub(crate) instances: u64,
    pub(crate) running: u64,
    pub(crate) waiting: u64,
    pub(crate) throttled: u64,
}

impl Accounts {
    /// At most `most` handlers and as many tenants have separate series.
    pub(crate) fn new(most: usize) -> Self {
        Self { most: most.max(1), book: Mutex::default() }
    }

    pub(crate) fn look(&self, tenants: &[TenantStatus]) {
        self.book().look(self.most, tenants);
    }

    pub(crate) fn rows(&self) -> Vec<Row> {
        self.book().rows()
    }

    pub(crate) fn moments(&self) -> Vec<Moment> {
        let book = self.book();
        let own = book.tenants.values().map(|tenant| tenant.moment.clone());
        own.chain((book.rest_tenants > 0).then(|| book.moment.clone())).collect()
    }

    /// Whether this handler has separate series.
    pub(crate) fn has(&self, handler: &str) -> bool {
        let book = self.book();
        let tenant = handler.split_once('/').map_or("", |(tenant, _)| tenant);
        book.tenants.get(tenant).is_some_and(|tenant| tenant.handlers.contains_key(handler))
    }

    fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Default)]
struct Book {
    /// Tenants with a label.
    tenants: BTreeMap<String, TenantSeries>,
    /// Calls and processor time of handlers without a label at the last update.
    before: BTreeMap<String, Use>,
    /// Number of handlers with a label.
    labelled: usize,
    /// Usage of tenants without a label.
    rest: Usage,
    rest_tenants: usize,
    moment: Moment,
}

#[derive(Debug, Default)]
struct TenantSeries {
    handlers: BTreeMap<String, HandlerSeries>,
    other: Usage,
    moment: Moment,
}

#[derive(Debug, Default)]
struct HandlerSeries {
    /// The usage at the last update.
    last: Usage,
    shown: Usage,
}

#[derive(Debug, Clone, Copy, Default)]
struct Use {
    calls: u64,
    cpu: Duration,
}

impl Use {
    fn of(usage: &Usage) -> Self {
        Self { calls: usage.calls.saturating_add(usage.dropped), cpu: usage.cpu }
    }

    fn since(self, before: Self) -> Self {
        Self {
            calls: self.calls.saturating_sub(before.calls),
            cpu: self.cpu.saturating_sub(before.cpu),
        }
    }

    fn is_nothing(self) -> bool {
        self.calls == 0 && self.cpu.is_zero()
    }

    /// Whether this is a large enough part of `all` to get a label.
    fn is_busy_among(self, all: Self) -> bool {
        self.calls.saturating_mul(BUSY) >= all.calls.max(1)
            || self.cpu.saturating_mul(u32::try_from(BUSY).unwrap_or(u32::MAX))
                >= all.cpu.max(Duration::from_nanos(1))
    }
}

/// A handler without a label that was called since the last update.
struct Candidate<'a> {
    tenant: &'a str,
    handler: &'a HandlerUsage,
    lately: Use,
}

impl Book {
    fn look(&mut self, most: usize, tenants: &[TenantStatus]) {
        self.name_tenants(most, tenants);
        self.name_handlers(most, tenants);
        let mut rest = Usage::default();
        let mut moment = Moment { tenant: OTHER.to_owned(), ..Moment::default() };
        self.rest_tenants = 0;
        for tenant in tenants {
            if let Some(series) = self.tenants.get_mut(&tenant.name) {
                series.look(tenant);
            } else if !Use::of(&tenant.usage).is_nothing() {
                rest = rest.plus(&tenant.usage);
                moment.add(tenant);
                self.rest_tenants += 1;
            }
        }
        self.rest = highest(&rest, &self.rest);
        self.moment = moment;
        self.remember(tenants);
    }

    /// Gives a label to every tenant that was ever called, until all labels are used.
    fn name_tenants(&mut self, most: usize, tenants: &[TenantStatus]) {
        let mut new: Vec<&TenantStatus> = tenants
            .iter()
            .filter(|one| !self.tenants.contains_key(&one.name))
            .filter(|one| !Use::of(&one.usage).is_nothing())
            .collect();
        new.sort_by_key(|one| std::cmp::Reverse(one.usage.calls));
        for tenant in new.into_iter().take(most.saturating_sub(self.tenants.len())) {
            self.tenants.insert(tenant.name.clone(), TenantSeries::default());
        }
    }

    /// Gives labels to handlers that were called since the last update, the busiest first. Any handler can get one of
    /// the first half. The second half is for handlers with at least a hundredth of the calls or processor time since
    /// the last update, so that a handler that becomes busy later also gets one.
    fn name_handlers(&mut self, most: usize, tenants: &[TenantStatus]) {
        let (mut candidates, all) = self.candidates(tenants);
        candidates.sort_by_key(|one| std::cmp::Reverse((one.lately.calls, one.lately.cpu)));
        for Candidate { tenant, handler, lately } in candidates {
            let early = self.labelled < most.div_ceil(2);
            if !early && (self.labelled >= most || !lately.is_busy_among(all)) {
                continue;
            }
            // Usage that was already counted as [`OTHER`] stays there.
            let elsewhere = self.before.contains_key(&handler.name);
            let last = if elsewhere { handler.usage } else { Usage::default() };
            let series = HandlerSeries { last, shown: Usage::default() };
            if let Some(tenant) = self.tenants.get_mut(tenant) {
                tenant.handlers.insert(handler.name.clone(), series);
                self.labelled += 1;
            }
        }
    }

    /// The handlers that may get a label, and what all handlers used since the last update.
    fn candidates<'a>(&self, tenants: &'a [TenantStatus]) -> (Vec<Candidate<'a>>, Use) {
        let mut all = Use::default();
        let mut found = Vec::new();
        for tenant in tenants {
            let series = self.tenants.get(&tenant.name);
            for handler in &tenant.handlers {
                let own = series.and_then(|series| series.handlers.get(&handler.name));
                let before = match own {
                    Some(own) => Use::of(&own.last),
                    None => self.before.get(&handler.name).copied().unwrap_or_default(),
                };
                let lately = Use::of(&handler.usage).since(before);
                all.calls = all.calls.saturating_add(lately.calls);
                all.cpu = all.cpu.saturating_add(lately.cpu);
                if own.is_none() && series.is_some() && !lately.is_nothing() {
                    found.push(Candidate { tenant: &tenant.name, handler, lately });
                }
            }
        }
        (found, all)
    }

    /// Saves the usage of handlers without a label, which was counted as [`OTHER`].
    fn remember(&mut self, tenants: &[TenantStatus]) {
        self.before.clear();
        for tenant in tenants {
            let series = self.tenants.get(&tenant.name);
            for handler in &tenant.handlers {
                let own = series.is_some_and(|series| series.handlers.contains_key(&handler.name));
                let used = Use::of(&handler.usage);
                if !own && !used.is_nothing() {
                    self.before.insert(handler.name.clone(), used);
                }
            }
        }
    }

    fn rows(&self) -> Vec<Row> {
        let row = |tenant: &str, handler: &str, usage: Usage| Row {
            tenant: tenant.to_owned(),
            handler: handler.to_owned(),
            usage,
        };
        let mut rows = Vec::new();
        for (name, tenant) in &self.tenants {
            rows.extend(tenant.handlers.iter().map(|(handler, one)| row(name, handler, one.shown)));
            if !Use::of(&tenant.other).is_nothing() {
                rows.push(row(name, OTHER, tenant.other));
            }
        }
        if !Use::of(&self.rest).is_nothing() {
            rows.push(row(OTHER, OTHER, self.rest));
        }
        rows
    }
}

impl TenantSeries {
    fn look(&mut self, tenant: &TenantStatus) {
        let mut own = Usage::default();
        let mut rest = Usage::default();
        for handler in &tenant.handlers {
            match self.handlers.get_mut(&handler.name) {
                Some(series) => series.look(&handler.usage),
                None => rest = rest.plus(&handler.usage),
            }
        }
        for series in self.handlers.values() {
            own = own.plus(&series.shown);
        }
        // Calculate the others from the tenant's total, because it includes handlers that were removed.
        let left = tenant.usage.combine(&own, u64::saturating_sub);
        self.other =
            Usage { memory_recent_peak: rest.memory_recent_peak, ..highest(&left, &self.other) };
        self.moment = Moment { tenant: tenant.name.clone(), ..Moment::default() };
        self.moment.add(tenant);
    }
}

impl HandlerSeries {
    fn look(&mut self, usage: &Usage) {
        self.shown = Usage {
            memory_peak: usage.memory_peak,
            memory_recent_peak: usage.memory_recent_peak,
            instances: usage.instances,
            ..self.shown.plus(&usage.since(&self.last))
        };
        self.last = *usage;
    }
}

impl Moment {
    fn add(&mut self, tenant: &TenantStatus) {
        self.instances += tenant.usage.instances;
        self.running += tenant.running as u64;
        self.waiting += tenant.waiting as u64;
        self.throttled += u64::from(tenant.throttled);
    }
}

/// The higher value of each field. The usage of a tenant and of its handlers isn't read at exactly the same time, so
/// a difference may go down.
fn highest(now: &Usage, before: &Usage) -> Usage {
    now.combine(before, u64::max)
}

#[cfg(test)]
#[path = "accounts_tests.rs"]
mod tests;
