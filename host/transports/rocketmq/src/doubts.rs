//! Remembers releases that were sent but not confirmed.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

/// Failed releases are rare and are retried within seconds, so few have to be remembered.
const MOST: usize = 1_024;

/// The receipts of releases that were sent. Forgets the oldest ones if there are too many.
#[derive(Default)]
pub(crate) struct Doubts(Mutex<VecDeque<String>>);

impl Doubts {
    /// Returns false if the receipt is already known.
    pub(crate) fn add(&self, receipt: &str) -> bool {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.iter().any(|it| it == receipt) {
            return false;
        }
        if known.len() >= MOST {
            known.pop_front();
        }
        known.push_back(receipt.to_owned());
        true
    }

    pub(crate) fn remove(&self, receipt: &str) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // Search from the end, because requests in progress were added last.
        if let Some(at) = known.iter().rposition(|it| it == receipt) {
            known.remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_is_sent_once() {
        let doubts = Doubts::default();
        assert!(doubts.add("one") && !doubts.add("one") && doubts.add("two"));
        doubts.remove("one");
        assert!(doubts.add("one") && !doubts.add("two"));
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let doubts = Doubts::default();
        for number in 0..=MOST {
            assert!(doubts.add(&number.to_string()));
        }
        assert!(doubts.add("0") && !doubts.add(&MOST.to_string()));
    }
}
