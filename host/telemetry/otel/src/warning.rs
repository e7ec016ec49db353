//! Limits how often a lasting problem is logged.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

const INTERVAL: Duration = Duration::from_mins(1);

/// Allows one warning a minute.
#[derive(Debug, Default)]
pub(crate) struct WarningLimiter {
    last_warning: Mutex<Option<Instant>>,
}

impl WarningLimiter {
    pub(crate) fn may_warn(&self) -> bool {
        let mut last_warning = self.last_warning.lock();
        let is_due = last_warning.is_none_or(|time| time.elapsed() >= INTERVAL);
        if is_due {
            *last_warning = Some(Instant::now());
        }
        is_due
    }
}
