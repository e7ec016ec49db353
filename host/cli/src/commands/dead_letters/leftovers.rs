//! Remembers the *leftovers* of `discard`: dead letters that the host has recorded as discarded,
//! but couldn't remove from their destination.
//!
//! Usually a leftover is stuck behind an earlier dead letter with the same ordering key. With
//! `--save`, the command works in rounds, and a later round removes both.

use std::collections::BTreeMap;

use pumphouse_contract::DeadLetterResult;
use pumphouse_store::dead_letters::DeadLetterReport;

/// The first `not-removed` report of each leftover, by id.
#[derive(Default)]
pub(super) struct Leftovers(BTreeMap<String, DeadLetterReport>);

impl Leftovers {
    /// Takes the host's report about one dead letter, and returns the report to print. `None` if
    /// the dead letter is a leftover, whose result a later round may still change.
    pub(super) fn add(&mut self, report: DeadLetterReport) -> Option<DeadLetterReport> {
        let is_leftover = self.0.contains_key(&report.id);
        match report.result {
            DeadLetterResult::NotRemoved if !is_leftover => {
                self.0.insert(report.id.clone(), report);
                None
            }
            _ if !is_leftover => Some(report),
            DeadLetterResult::NotRemoved | DeadLetterResult::Failed => None,
            // Any other result means that the leftover is now removed. That includes `not-found`,
            // because the host forgets a leftover only after removing it. The scan with which each
            // round begins may have done that.
            _ => {
                self.0.remove(&report.id);
                let detail = "in a later try".to_owned();
                Some(DeadLetterReport { result: DeadLetterResult::Discarded, detail, ..report })
            }
        }
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = String> {
        self.0.keys().cloned()
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The reports of the leftovers that no round has removed.
    pub(super) fn into_reports(self) -> impl Iterator<Item = DeadLetterReport> {
        self.0.into_values()
    }
}

#[cfg(test)]
mod tests {
    use DeadLetterResult::{Discarded, Failed, NotFound, NotRemoved, Removed};

    use super::*;

    #[test]
    fn each_dead_letter_gets_one_result_however_many_rounds_it_needs() {
        let cases: [(&[DeadLetterResult], DeadLetterResult); 8] = [
            (&[Discarded], Discarded),
            (&[Failed], Failed),
            (&[NotFound], NotFound),
            (&[NotRemoved], NotRemoved),
            (&[NotRemoved, NotRemoved], NotRemoved),
            (&[NotRemoved, Failed], NotRemoved),
            (&[NotRemoved, NotRemoved, Removed], Discarded),
            (&[NotRemoved, NotFound], Discarded),
        ];
        for (rounds, expected) in cases {
            let mut leftovers = Leftovers::default();
            let mut printed = Vec::new();
            for &result in rounds {
                let report = DeadLetterReport { id: "a".into(), result, detail: String::new() };
                printed.extend(leftovers.add(report));
            }

            assert_eq!(leftovers.ids().count(), usize::from(expected == NotRemoved), "{rounds:?}");
            printed.extend(leftovers.into_reports());
            let results: Vec<_> = printed.iter().map(|report| report.result).collect();
            assert_eq!(results, [expected], "{rounds:?}");
        }
    }
}
