//! Decides whether a failed trial runs again.
//!
//! If the machine stalls, a receive can time out although the broker has counted its delivery. The
//! message then reaches the handler with a higher count. The delivery rules allow that (C-2), but
//! many cases expect exact counts. This is the only failure that is retried: once, and only after a
//! stall.
//!
//! A high count doesn't end its case. The remaining checks still run, so a retry can't hide a worse
//! failure, such as a lost message.

use std::fmt;

use anyhow::Result;

/// The error for a skipped delivery count: the handler got a message with `count`, but never with
/// the count just below.
#[derive(Debug, Clone)]
pub(crate) struct CountTooHigh {
    pub(crate) tag: String,
    pub(crate) count: u32,
    /// The error of the check that expected an exact count.
    pub(crate) check: String,
}

impl fmt::Display for CountTooHigh {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the count {} of message {:?} is too high ({})", self.count, self.tag, self.check)
    }
}

impl std::error::Error for CountTooHigh {}

/// One run of a trial.
pub(crate) struct Attempt<T> {
    /// The result of the case, leaving out the failed checks that a high count explains.
    pub(crate) outcome: Result<T>,
    pub(crate) high_count: Option<CountTooHigh>,
    pub(crate) has_stalled: bool,
}

impl<T> Attempt<T> {
    pub(crate) fn reason_to_retry(&self) -> Option<&CountTooHigh> {
        self.high_count.as_ref().filter(|_| self.has_stalled && self.outcome.is_ok())
    }

    pub(crate) fn into_result(self) -> Result<T> {
        let value = self.outcome?;
        self.high_count.map_or(Ok(value), |error| Err(error.into()))
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    fn high_count_after_stall() -> Attempt<()> {
        let error = CountTooHigh { tag: "m".to_owned(), count: 1, check: String::new() };
        Attempt { outcome: Ok(()), high_count: Some(error), has_stalled: true }
    }

    #[test]
    fn a_high_count_is_retried_only_after_a_stall() {
        assert!(high_count_after_stall().reason_to_retry().is_some());
        let without_stall = Attempt { has_stalled: false, ..high_count_after_stall() };
        assert!(without_stall.reason_to_retry().is_none());
    }

    #[test]
    fn a_high_count_never_passes() {
        assert!(high_count_after_stall().into_result().unwrap_err().is::<CountTooHigh>());
    }

    #[test]
    fn a_high_count_does_not_hide_another_failure() {
        let attempt = Attempt { outcome: Err(anyhow!("lost")), ..high_count_after_stall() };
        assert!(attempt.reason_to_retry().is_none());
        assert_eq!(attempt.into_result().unwrap_err().to_string(), "lost");
    }
}
