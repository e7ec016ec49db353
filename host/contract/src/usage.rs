//! The resources that tenants and their handlers have used.

use std::time::Duration;

use crate::isolation::{IsolationStatus, WorkerStatus};
use crate::{BatchReport, CallUsage, FaultKind, Outcome};

/// The resources that a tenant or a handler has used since the host started, or since the tenant was
/// erased. All numbers only
/// increase, except `instances` and `memory_recent_peak`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Usage {
    /// Calls that ended, with an answer or a fault.
    pub calls: u64,
    /// Messages that were answered with `ack`.
    pub acks: u64,
    /// Messages that were answered with `defer`.
    pub defers: u64,
    /// Messages that were answered with `reject`.
    pub rejects: u64,
    /// Calls that ended with a fault, in the order of [`FaultKind::ALL`]. See
    /// [`Usage::fault_kinds`].
    pub faults: [u64; FaultKind::ALL.len()],
    /// Calls that a shutdown aborted. `calls` doesn't include them.
    pub dropped: u64,
    /// How often work that a handler left running in the background has failed or was cut off.
    pub background_failures: u64,
    /// The total duration of the calls that have ended. Each is measured from the time when the
    /// host hands it to the tenant's worker process.
    pub duration: Duration,
    /// The duration of the longest call.
    pub duration_peak: Duration,
    /// Processor time.
    pub cpu: Duration,
    /// Time that calls waited for an instance or a processor.
    pub waited: Duration,
    /// The largest memory of one call, in bytes.
    pub memory_peak: u64,
    /// The largest memory of one call in the last one to two minutes, in bytes.
    pub memory_recent_peak: u64,
    /// Calls of host functions.
    pub host_calls: u64,
    /// The sum of [`CallUsage::bytes_in`].
    pub bytes_in: u64,
    /// The sum of [`CallUsage::bytes_out`].
    pub bytes_out: u64,
    /// Lines that were written to the host's log.
    pub log_lines: u64,
    /// The size of these lines in bytes.
    pub log_bytes: u64,
    /// Lines that were dropped, because the tenant logged more than its limit.
    pub log_dropped: u64,
    /// Current instances.
    pub instances: u64,
    /// The largest number of instances at the same time.
    pub instances_peak: u64,
}

impl Usage {
    /// The number of calls that ended with a fault.
    #[must_use]
    pub fn all_faults(&self) -> u64 {
        self.faults.iter().sum()
    }

    /// The faults that occurred, and how often.
    pub fn fault_kinds(&self) -> impl Iterator<Item = (FaultKind, u64)> {
        FaultKind::ALL.into_iter().zip(self.faults).filter(|(_, faults)| *faults > 0)
    }

    /// The limits that were exceeded, by their keys below `limits`, and how often.
    pub fn limit_trips(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.fault_kinds().filter_map(|(kind, faults)| Some((kind.limit()?, faults)))
    }

    /// The increase since `before`. If the host restarted in between, returns everything since
    /// then. Peaks and `instances` keep their current values.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        // A counter that has decreased shows a restart.
        if self.calls < before.calls || self.cpu < before.cpu {
            return *self;
        }
        self.combine(before, u64::saturating_sub)
    }

    /// The sum of both. For peaks, the larger one.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        Self {
            duration_peak: self.duration_peak.max(other.duration_peak),
            memory_peak: self.memory_peak.max(other.memory_peak),
            memory_recent_peak: self.memory_recent_peak.max(other.memory_recent_peak),
            instances: self.instances.saturating_add(other.instances),
            instances_peak: self.instances_peak.max(other.instances_peak),
            ..self.combine(other, u64::saturating_add)
        }
    }

    /// Applies `with` to each counter of `self` and the same counter of `other`. Peaks and
    /// `instances` keep the values of `self`.
    #[must_use]
    pub fn combine(&self, other: &Self, with: fn(u64, u64) -> u64) -> Self {
        let time =
            |one: Duration, other| Duration::from_nanos(with(nanoseconds(one), nanoseconds(other)));
        let mut faults = self.faults;
        for (one, other) in faults.iter_mut().zip(&other.faults) {
            *one = with(*one, *other);
        }

        Self {
            calls: with(self.calls, other.calls),
            acks: with(self.acks, other.acks),
            defers: with(self.defers, other.defers),
            rejects: with(self.rejects, other.rejects),
            faults,
            dropped: with(self.dropped, other.dropped),
            background_failures: with(self.background_failures, other.background_failures),
            duration: time(self.duration, other.duration),
            cpu: time(self.cpu, other.cpu),
            waited: time(self.waited, other.waited),
            host_calls: with(self.host_calls, other.host_calls),
            bytes_in: with(self.bytes_in, other.bytes_in),
            bytes_out: with(self.bytes_out, other.bytes_out),
            log_lines: with(self.log_lines, other.log_lines),
            log_bytes: with(self.log_bytes, other.log_bytes),
            log_dropped: with(self.log_dropped, other.log_dropped),
            ..*self
        }
    }

    /// Adds a call.
    pub fn add(&mut self, ended: &BatchReport) {
        self.calls += 1;
        for outcome in ended.outcomes() {
            match outcome {
                Outcome::Ack => self.acks += 1,
                Outcome::Defer(_) => self.defers += 1,
                Outcome::Reject(_) => self.rejects += 1,
            }
        }
        if let Err(fault) = &ended.result {
            let index = FaultKind::ALL.iter().position(|kind| *kind == fault.kind);
            if let Some(count) = index.and_then(|index| self.faults.get_mut(index)) {
                *count += 1;
            }
        }

        self.add_resources(&ended.usage);
    }

    /// Adds what a call has used, without counting the call.
    pub fn add_resources(&mut self, usage: &CallUsage) {
        self.cpu += usage.cpu;
        self.memory_peak = self.memory_peak.max(usage.memory_peak);
        self.host_calls += usage.host_calls;
        self.bytes_in += usage.bytes_in;
        self.bytes_out += usage.bytes_out;
    }
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// The resources that a handler has used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerUsage {
    /// `tenant/name`.
    pub name: String,
    /// The sum over all its versions.
    pub usage: Usage,
}

/// The status of a tenant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TenantStatus {
    /// The tenant's name. Empty for handlers without a tenant.
    pub name: String,
    /// The resources that all its handlers have used, including former ones.
    pub usage: Usage,
    /// The current handlers, sorted by name.
    pub handlers: Vec<HandlerUsage>,
    /// Its share of the processors, relative to other tenants.
    pub weight: u32,
    /// Calls that are running, or could run.
    pub running: usize,
    /// Calls that are waiting for an instance or a processor.
    pub waiting: usize,
    /// Whether its subscriptions receive fewer messages, because its calls wait too long (C-18).
    pub throttled: bool,
    /// The processes that run its handlers.
    pub workers: WorkerStatus,
}

/// The tenants of a running host, for the admin API.
pub trait Tenants: Send + Sync {
    /// All tenants that have limits or had handlers, sorted by name.
    fn list(&self) -> Vec<TenantStatus>;

    /// One of them.
    fn get(&self, name: &str) -> Option<TenantStatus> {
        self.list().into_iter().find(|status| status.name == name)
    }

    /// The isolation between the tenants that is in effect.
    fn isolation(&self) -> IsolationStatus;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CallReport;
    use crate::{CallUsage, Fault, Reason, Rejection};

    #[test]
    fn each_call_is_counted_once_by_its_result() {
        let mut total = Usage::default();
        let rejection = Rejection { reason: Reason::None, description: String::new() };
        let outcomes = [Outcome::Ack, Outcome::Defer(None), Outcome::Reject(rejection)];
        outcomes.into_iter().for_each(|outcome| total.add(&CallReport::outcome(outcome).into()));
        for kind in FaultKind::ALL {
            total.add(&CallReport::fault(Fault::new(kind, "")).into());
            assert_eq!(total.fault_kinds().last(), Some((kind, 1)));
        }
        assert_eq!((total.acks, total.defers, total.rejects), (1, 1, 1));
        assert_eq!(total.calls, 3 + FaultKind::ALL.len() as u64);
    }

    #[test]
    fn usage_is_a_sum_and_a_peak_is_a_maximum() {
        let mut total = Usage::default();
        for memory_peak in [7, 9, 8] {
            let cpu = Duration::from_micros(3);
            let usage = CallUsage {
                cpu,
                memory_peak,
                host_calls: 2,
                bytes_in: 5,
                bytes_out: 1,
                ..CallUsage::default()
            };
            total.add(&CallReport { usage, ..CallReport::outcome(Outcome::Ack) }.into());
        }
        assert_eq!((total.cpu, total.memory_peak), (Duration::from_micros(9), 9));
        assert_eq!((total.host_calls, total.bytes_in, total.bytes_out), (6, 15, 3));
    }

    #[test]
    fn the_increase_is_a_difference_or_everything_after_a_restart() {
        let total = |calls, cpu, memory_peak| Usage {
            calls,
            cpu: Duration::from_millis(cpu),
            duration: Duration::from_secs(calls),
            duration_peak: Duration::from_millis(memory_peak),
            memory_peak,
            ..Usage::default()
        };
        assert_eq!(total(5, 9, 7).since(&total(3, 4, 7)), total(2, 5, 7));
        assert_eq!(total(2, 1, 7).since(&total(3, 4, 7)), total(2, 1, 7));
        assert_eq!(total(5, 9, 7).plus(&total(3, 4, 8)), total(8, 13, 8));
    }
}
