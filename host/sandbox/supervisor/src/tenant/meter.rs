//! Counts what a tenant uses until the host takes it for the store, and compares it with the quota.

use std::mem;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::CallUsage;
use pumphouse_contract::metering::{Metered, micros};

/// A worker without calls still uses a little processor time, and so does the check of a handler at
/// a host's start. That alone must not cause writes to the store, or a bill.
const MIN_CPU: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) struct Meter(Mutex<State>);

#[derive(Debug)]
struct State {
    /// What [`Meter::take`] hasn't returned yet.
    new: Metered,
    /// All that the tenant has used in this month, as far as this host knows. Includes `new`.
    month: Metered,
    quota: Metered,
    /// The sum of the processor time that the calls have reported.
    reported_cpu: Duration,
    /// What the kernel has measured for the tenant's workers. That includes calls that never
    /// answered, but lags behind. So the larger of the two figures counts.
    measured_cpu: Duration,
    has_handled_message: bool,
}

impl Default for Meter {
    fn default() -> Self {
        Self(Mutex::new(State {
            new: Metered::default(),
            month: Metered::default(),
            quota: Metered::UNLIMITED,
            reported_cpu: Duration::ZERO,
            measured_cpu: Duration::ZERO,
            has_handled_message: false,
        }))
    }
}

impl Meter {
    /// `calls` is 0 for a last call, which handles no message.
    pub(crate) fn add_call(&self, calls: u64, usage: &CallUsage) {
        let mut state = self.0.lock();
        let cpu_micros = state.add_cpu(usage.cpu, Duration::ZERO);
        state.has_handled_message |= calls > 0;
        state.add(Metered { calls, cpu_micros, ..Metered::traffic_of(usage) });
    }

    pub(crate) fn add_measured_cpu(&self, measured: Duration) {
        let mut state = self.0.lock();
        let cpu_micros = state.add_cpu(Duration::ZERO, measured);
        state.add(Metered { cpu_micros, ..Metered::default() });
    }

    pub(crate) fn add_published(&self, published_bytes: u64) {
        self.0.lock().add(Metered { published_bytes, ..Metered::default() });
    }

    /// The processor time since the start, or since [`Self::forget`].
    pub(crate) fn cpu(&self) -> Duration {
        self.0.lock().cpu()
    }

    /// Leaves a little processor time for later if there is nothing else.
    pub(crate) fn take(&self) -> Option<Metered> {
        let mut state = self.0.lock();
        (!state.is_idle()).then(|| mem::take(&mut state.new))
    }

    /// Like [`Self::take`], for a released tenant. It has no later usage, so this also takes a
    /// little processor time, unless the tenant has handled no message.
    pub(crate) fn take_rest(&self) -> Option<Metered> {
        let mut state = self.0.lock();
        state.has_rest().then(|| mem::take(&mut state.new))
    }

    /// Whether [`Self::take_rest`] would return something.
    pub(crate) fn has_rest(&self) -> bool {
        self.0.lock().has_rest()
    }

    pub(crate) fn set_quota(&self, quota: Metered) {
        self.0.lock().quota = quota;
    }

    /// `taken` is the month's usage on all hosts, without what this meter still has.
    pub(crate) fn set_month(&self, mut taken: Metered) {
        let mut state = self.0.lock();
        taken.add(state.new);
        state.month = taken;
    }

    pub(crate) fn used_up_quota(&self) -> Option<&'static str> {
        let state = self.0.lock();
        state.month.reached(state.quota)
    }

    /// Forgets everything, including the quota.
    pub(crate) fn forget(&self) {
        *self.0.lock() = Self::default().0.into_inner();
    }
}

impl State {
    fn is_idle(&self) -> bool {
        self.new.cpu() < MIN_CPU && Metered { cpu_micros: 0, ..self.new } == Metered::default()
    }

    fn has_rest(&self) -> bool {
        !self.is_idle() || (self.has_handled_message && self.new.cpu_micros > 0)
    }

    fn cpu(&self) -> Duration {
        self.reported_cpu.max(self.measured_cpu)
    }

    /// Returns by how many microseconds the processor time has grown.
    fn add_cpu(&mut self, reported: Duration, measured: Duration) -> u64 {
        let before = micros(self.cpu());
        self.reported_cpu += reported;
        self.measured_cpu += measured;
        micros(self.cpu()) - before
    }

    fn add(&mut self, used: Metered) {
        self.new.add(used);
        self.month.add(used);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processor_time_that_is_both_reported_and_measured_counts_once() {
        let meter = Meter::default();
        let call = CallUsage { cpu: Duration::from_micros(30), ..CallUsage::default() };

        meter.add_call(1, &call);
        assert_eq!(meter.take().unwrap().cpu_micros, 30);
        meter.add_measured_cpu(Duration::from_micros(70));
        assert_eq!(meter.take(), None, "too little to be taken alone");
        meter.add_call(1, &call);
        assert_eq!(meter.take().unwrap().cpu_micros, 40);
    }

    #[test]
    fn the_last_processor_time_counts_only_after_a_message() {
        let meter = Meter::default();
        meter.add_measured_cpu(Duration::from_micros(70));
        assert_eq!(meter.take_rest(), None);

        meter.add_call(1, &CallUsage::default());
        assert_eq!(meter.take().unwrap().cpu_micros, 70);
        meter.add_measured_cpu(Duration::from_micros(5));
        assert_eq!(meter.take_rest().unwrap().cpu_micros, 5);
        assert!(!meter.has_rest());
    }

    #[test]
    fn the_quota_covers_the_stored_usage_and_the_new_one() {
        let (meter, calls) = (Meter::default(), |calls| Metered { calls, ..Metered::default() });
        meter.set_quota(Metered { calls: 3, ..Metered::UNLIMITED });
        meter.add_call(1, &CallUsage::default());

        for (stored, expected) in [(1, None), (2, Some("monthly.calls")), (0, None)] {
            meter.set_month(calls(stored));
            assert_eq!(meter.used_up_quota(), expected);
        }
    }
}
