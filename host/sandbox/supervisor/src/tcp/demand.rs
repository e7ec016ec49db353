//! Predicts how many connections an instance of one version needs, for one rule.

use std::time::Duration;

use tokio::time::Instant;

/// The guess before the first call has ended. MongoDB's clients open three.
const FIRST_GUESS: usize = 4;
/// Until a call has succeeded, one instance can get at least a quarter of the connections.
const UNCONFIRMED_SHARE_DIVISOR: usize = 4;
/// A peak counts during its own window and the next one.
pub(super) const WINDOW: Duration = Duration::from_secs(10);

pub(super) struct Demand {
    max_connections: usize,
    peak: usize,
    previous_peak: usize,
    window_start: Instant,
    has_finished_call: bool,
    /// Whether a call that had connections has acknowledged.
    is_confirmed: bool,
}

impl Demand {
    pub(super) fn new(max_connections: usize) -> Self {
        Self {
            max_connections,
            peak: 0,
            previous_peak: 0,
            window_start: Instant::now(),
            has_finished_call: false,
            is_confirmed: false,
        }
    }

    /// Records how many connections one instance has or waits for.
    pub(super) fn record(&mut self, connections: usize) {
        self.peak = self.peak.max(connections);
    }

    /// `connections` is the call's peak, including requests that were still waiting.
    pub(super) fn end_call(&mut self, connections: usize, is_ack: bool) {
        if self.window_start.elapsed() >= WINDOW {
            self.window_start = Instant::now();
            self.previous_peak = std::mem::take(&mut self.peak);
            // After a long time without connections, nothing is known about the next ones.
            self.is_confirmed &= self.previous_peak > 0;
        }

        self.record(connections);
        self.has_finished_call = true;
        self.is_confirmed |= is_ack && connections > 0;
    }

    /// How many connections a call reserves before it starts.
    pub(super) fn per_call(&self) -> usize {
        self.recent_peak_or(if self.has_finished_call { 1 } else { FIRST_GUESS })
    }

    /// How many connections one instance may need to finish its call.
    pub(super) fn max_needed(&self) -> usize {
        if self.is_confirmed {
            return self.recent_peak_or(1);
        }
        self.recent_peak_or(FIRST_GUESS.max(self.max_connections / UNCONFIRMED_SHARE_DIVISOR))
    }

    fn recent_peak_or(&self, min: usize) -> usize {
        min.max(self.peak).max(self.previous_peak).min(self.max_connections)
    }
}
