//! A service's limit on the rate of administrative requests. Emulators have none.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How many requests a service allows in a period.
#[derive(Debug, Clone, Copy)]
pub struct Rate {
    pub(crate) requests: usize,
    pub(crate) period: Duration,
}

/// The quota that the clients of one proxy share.
#[derive(Debug)]
pub struct Quota {
    rate: Option<Rate>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// When the requests of the last period were allowed.
    allowed: VecDeque<Instant>,
    is_used_up: bool,
    refused: u64,
}

impl Quota {
    pub(super) fn new(rate: Option<Rate>) -> Self {
        Self { rate, state: Mutex::default() }
    }

    /// Simulates other programs that take the whole quota from now on.
    pub fn use_up(&self) {
        self.state.lock().is_used_up = true;
    }

    /// The number of requests that were refused so far.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.state.lock().refused
    }

    /// Counts a request, and says whether the service would allow it.
    pub(crate) fn allows(&self) -> bool {
        let Some(Rate { requests, period }) = self.rate else { return true };
        let mut state = self.state.lock();
        while state.allowed.pop_front_if(|at| at.elapsed() >= period).is_some() {}

        if state.is_used_up || state.allowed.len() >= requests {
            state.refused += 1;
            return false;
        }
        state.allowed.push_back(Instant::now());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_requests_of_the_last_period_count() {
        for (period, expected) in [(Duration::from_hours(1), 3), (Duration::ZERO, 0)] {
            let quota = Quota::new(Some(Rate { requests: 2, period }));

            let refused = (0..5).filter(|_request| !quota.allows()).count();

            assert_eq!((refused as u64, quota.refused()), (expected, expected));
        }
    }
}
