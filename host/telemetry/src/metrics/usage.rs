//! Turns the usage of tenants and handlers into a limited number of metric series, however many
//! handlers the host has.
//!
//! A handler or tenant gets a label with its name when it is first called, and keeps that label, so
//! that no counter decreases or disappears. Once the maximum number of labels is reached, further
//! handlers and tenants share the label [`OTHER`]. So a tenant's series always add up to its total.
//!
//! A tenant that is unloaded leaves the status, and its usage starts at zero when it returns. So
//! the series add up each update's increase.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::isolation::Shortage;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::{TenantStatus, Usage};

/// The label value of handlers and tenants beyond the limit.
pub(super) const OTHER: &str = "_other";

#[derive(Debug, Default)]
pub(super) struct UsageSeries {
    /// Maximum number of handlers with a label, and of tenants with a label.
    pub(super) max_labels: usize,
    tenants: BTreeMap<String, TenantSeries>,
    /// The sum of the tenants without a label.
    other_usage: Usage,
    other_load: Option<Load>,
    /// The counters at the last update, of the active tenants that were in it.
    last_reported: BTreeMap<String, Counters>,
}

#[derive(Debug, Default)]
struct Counters {
    usage: Usage,
    worker_failures: BTreeMap<&'static str, u64>,
}

#[derive(Debug, Default)]
struct TenantSeries {
    handlers: BTreeMap<String, HandlerSeries>,
    /// The sum of the handlers without a label.
    other_usage: Usage,
    total: Usage,
    load: Load,
}

#[derive(Debug, Default)]
struct HandlerSeries {
    /// The usage at the last update. It restarts at zero if the handler is removed and added again.
    last_reported: Usage,
    total: Usage,
}

/// The current load of one or more tenants.
#[derive(Debug, Default)]
pub(super) struct Load {
    pub(super) instances: u64,
    pub(super) running: usize,
    pub(super) waiting: usize,
    pub(super) throttled: usize,
    pub(super) shortages: BTreeSet<Shortage>,
    pub(super) workers: usize,
    pub(super) worker_memory: u64,
    /// By reason, since the host started.
    pub(super) worker_failures: BTreeMap<&'static str, u64>,
}

impl UsageSeries {
    pub(super) fn new(max_labels: usize) -> Self {
        Self { max_labels, ..Self::default() }
    }

    pub(super) fn update(&mut self, tenants: &[TenantStatus]) {
        self.assign_labels(tenants);
        let mut before = std::mem::take(&mut self.last_reported);
        let mut other_increase = Usage::default();
        self.tenants.values_mut().for_each(|series| series.load.clear_gauges());
        self.other_load.iter_mut().for_each(Load::clear_gauges);

        for tenant in tenants {
            let (series, before) =
                (self.tenants.get_mut(&tenant.name), before.remove(&tenant.name));
            if series.is_none() && before.is_none() && !was_active(tenant) {
                continue;
            }
            let counters = Counters::of(tenant);
            let increase = counters.since(&before.unwrap_or_default());
            self.last_reported.insert(tenant.name.clone(), counters);

            if let Some(series) = series {
                series.update(tenant, &increase);
            } else {
                other_increase = other_increase.plus(&increase.usage);
                self.other_load.get_or_insert_default().add(tenant, &increase);
            }
        }

        self.other_usage = other_increase.combine(&self.other_usage, u64::saturating_add);
        for unloaded in before.keys() {
            self.tenants.get_mut(unloaded).into_iter().for_each(TenantSeries::mark_unloaded);
        }
    }

    /// Gives the remaining labels to tenants and handlers that were called. If there aren't enough,
    /// those with the most calls get them.
    fn assign_labels(&mut self, tenants: &[TenantStatus]) {
        let mut tenants: Vec<_> = tenants.iter().filter(|tenant| was_active(tenant)).collect();
        tenants.sort_by_key(|tenant| Reverse(tenant.usage.calls));
        let mut candidates = Vec::new();
        for tenant in tenants {
            if self.tenants.len() < self.max_labels {
                self.tenants.entry(tenant.name.clone()).or_default();
            }
            let Some(series) = self.tenants.get(&tenant.name) else { continue };
            for handler in &tenant.handlers {
                if was_called(&handler.usage) && !series.handlers.contains_key(&handler.name) {
                    candidates.push((tenant, handler));
                }
            }
        }

        candidates.sort_by_key(|(_, handler)| Reverse(handler.usage.calls));
        let assigned = self.tenants.values().map(|series| series.handlers.len()).sum();
        candidates.truncate(self.max_labels.saturating_sub(assigned));

        for (tenant, handler) in candidates {
            let series = self.tenants.entry(tenant.name.clone()).or_default();
            series.handlers.insert(handler.name.clone(), HandlerSeries::default());
        }
    }

    pub(super) fn has_label(&self, handler: &str) -> bool {
        let tenant = tenant_of(handler);
        self.tenants.get(tenant).is_some_and(|series| series.handlers.contains_key(handler))
    }

    /// The tenant label, the handler label and the usage of each series.
    pub(super) fn by_handler(&self) -> Vec<(&str, &str, &Usage)> {
        let mut rows = Vec::new();
        for (tenant, series) in &self.tenants {
            for (handler, series) in &series.handlers {
                rows.push((tenant.as_str(), handler.as_str(), &series.total));
            }
            rows.push((tenant, OTHER, &series.other_usage));
        }

        rows.push((OTHER, OTHER, &self.other_usage));
        rows.retain(|(_, _, usage)| was_called(usage));
        rows
    }

    pub(super) fn load_by_tenant(&self) -> impl Iterator<Item = (&str, &Load)> {
        let labelled = self.tenants.iter().map(|(name, series)| (name.as_str(), &series.load));
        labelled.chain(self.other_load.iter().map(|load| (OTHER, load)))
    }
}

impl TenantSeries {
    fn update(&mut self, tenant: &TenantStatus, increase: &Counters) {
        self.total = increase.usage.combine(&self.total, u64::saturating_add);
        let mut other_peak = 0;
        for handler in &tenant.handlers {
            match self.handlers.get_mut(&handler.name) {
                Some(series) => series.update(&handler.usage),
                None => other_peak = handler.usage.memory_recent_peak.max(other_peak),
            }
        }

        // The usage of the handlers without a label is the tenant's total, minus the handlers with
        // a label. Adding up those without a label instead would miss handlers that were removed.
        let mut remainder = self.total;
        for series in self.handlers.values() {
            remainder = remainder.combine(&series.total, u64::saturating_sub);
        }

        // Never let the counters decrease. The remainder can briefly shrink, because a tenant and
        // its handlers aren't read at exactly the same time.
        self.other_usage = remainder.combine(&self.other_usage, u64::max);
        self.other_usage.memory_recent_peak = other_peak;
        self.load.add(tenant, increase);
    }

    fn mark_unloaded(&mut self) {
        self.other_usage.memory_recent_peak = 0;
        self.handlers.values_mut().for_each(|series| series.update(&Usage::default()));
    }
}

impl Counters {
    fn of(tenant: &TenantStatus) -> Self {
        let failures = tenant.workers.failures.iter().map(|(reason, n)| (reason.label(), *n));
        Self { usage: tenant.usage, worker_failures: failures.collect() }
    }

    /// A counter that has decreased has started at zero again.
    fn since(&self, before: &Self) -> Self {
        let failures = self.worker_failures.iter().map(|(reason, count)| {
            let before = before.worker_failures.get(reason).copied().unwrap_or(0);
            (*reason, count.checked_sub(before).unwrap_or(*count))
        });
        Self { usage: self.usage.since(&before.usage), worker_failures: failures.collect() }
    }
}

impl HandlerSeries {
    fn update(&mut self, usage: &Usage) {
        self.total = usage.since(&self.last_reported).combine(&self.total, u64::saturating_add);
        self.last_reported = *usage;
    }
}

impl Load {
    fn clear_gauges(&mut self) {
        let worker_failures = std::mem::take(&mut self.worker_failures);
        *self = Self { worker_failures, ..Self::default() };
    }

    fn add(&mut self, tenant: &TenantStatus, increase: &Counters) {
        self.instances += tenant.usage.instances;
        self.running += tenant.running;
        self.waiting += tenant.waiting;
        self.throttled += usize::from(tenant.throttled);
        self.shortages.extend(tenant.workers.waits_for);
        self.workers += tenant.workers.processes.len();
        self.worker_memory += tenant.workers.memory;
        for (reason, count) in &increase.worker_failures {
            *self.worker_failures.entry(reason).or_default() += count;
        }
    }
}

/// Whether a tenant has done anything that deserves a label. The tenant's total processor time
/// doesn't count, because merely checking a deployment uses some. Idle tenants would otherwise take
/// all labels.
fn was_active(tenant: &TenantStatus) -> bool {
    tenant.usage.calls > 0
        || tenant.usage.dropped > 0
        || tenant.workers.waits_for.is_some()
        || !tenant.workers.failures.is_empty()
        || tenant.handlers.iter().any(|handler| was_called(&handler.usage))
}

fn was_called(usage: &Usage) -> bool {
    usage.calls > 0 || usage.dropped > 0 || !usage.cpu.is_zero()
}

#[cfg(test)]
#[path = "usage_tests.rs"]
mod tests;
