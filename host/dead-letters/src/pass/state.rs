//! The bookkeeping of a pass, as a state machine without I/O or a clock.
//!
//! The pass reports what happens with the `add_` methods and [`PassState::finish`]. The other
//! methods say what to do next.
//!
//! ```text
//! add_indexed ──► pending ─┬─► received ─┬─► Batch::ready ──► finish
//!                          │             └─► remaining() ───► finish    must be sorted first
//!                          ├─► blocked ────► remaining() ───► finish    can't be removed yet
//!                          └─► missing() ───────────────────► finish
//! ```
//!
//! A selected dead letter that the index didn't know becomes pending when it's received.

use std::collections::{HashMap, HashSet};
use std::fmt;

use pumphouse_contract::{DeadLetterResult, Timestamp};
use pumphouse_store::dead_letters::{Entry, EntryState, Operation};

use super::coverage::Coverage;
use crate::selection::Selection;

/// After a crash, at most this many dead letters of a destination are handled twice.
const MAX_CONCURRENT: usize = 32;

pub(super) struct PassState<'a> {
    selection: &'a Selection<'a>,
    /// The subscriptions that must get dead letters with the same key in order.
    ordered_subscriptions: HashSet<String>,
    coverage: Coverage,
    /// The dead letters that the pass isn't done with, by id.
    pending: HashMap<String, Pending>,
    next_sequence: usize,
    failures: Failures,
    /// Whether a discard has kept dead letters, because they appeared only after others were
    /// removed.
    has_kept_hidden: bool,
    /// Whether the broker can count the destination's messages.
    reports_depth: bool,
    /// Whether a discard has kept dead letters, because the index didn't list them.
    has_kept_unlisted: bool,
    /// Whether a waiting dead letter wasn't found.
    has_missing: bool,
    /// The ids of the matching dead letters that earlier jobs didn't find, until they're received.
    still_missing: HashSet<String>,
    /// Whether the index had no room for a matching dead letter's entry.
    has_unindexed: bool,
}

/// What a job must remember from one pass over a destination to the next.
#[derive(Default)]
pub(super) struct Failures {
    /// The ids of the selected dead letters whose result isn't a success.
    ids: HashSet<String>,
    /// The first dead letter of each group that failed or is missing.
    first_of_group: HashMap<OrderingGroup, Entry>,
}

struct Pending {
    /// Orders dead letters that were rejected in the same millisecond.
    sequence: usize,
    entry: Entry,
}

/// Dead letters that must be redriven one after another.
#[derive(PartialEq, Eq, Hash)]
struct OrderingGroup {
    subscription: Option<String>,
    key: String,
}

/// A dead letter that the broker has delivered.
pub(super) struct Received {
    /// With the state that the index has for it.
    pub(super) entry: Entry,
    /// Whether the delivered message has a key. The entry may be that of the original.
    pub(super) has_ordering_key: bool,
}

/// What to do with the messages of one receive. The pass holds those that aren't listed.
#[derive(Default)]
pub(super) struct Batch {
    /// Remove these. An earlier job has redriven or discarded them.
    pub(super) leftovers: Vec<Entry>,
    /// Redrive or discard these now.
    pub(super) ready: Vec<Entry>,
    /// The number of messages that were delivered for the first time.
    pub(super) read: usize,
    /// The number of selected dead letters that weren't pending before.
    pub(super) selected: usize,
    /// Whether the receive brought the pass closer to its end. Rejections after the job's start
    /// don't, because they may never stop.
    pub(super) is_progress: bool,
}

/// The broker's count of a destination, before the first receive.
#[derive(Debug, Clone, Copy)]
pub(super) enum InitialDepth {
    /// The broker can't count messages.
    Unsupported,
    /// The broker can count them, but didn't answer.
    Unanswered,
    Counted {
        messages: u64,
        at: Timestamp,
    },
}

/// Why a destination may have selected dead letters that the pass hasn't processed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gap {
    DiskFull,
    KeptHidden,
    KeptUnlisted,
    Missing,
    NotCounted,
    Blocked,
    Leased,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::DiskFull => "the disk of host.state is too full to list them all",
            Self::KeptHidden => {
                "some were hidden behind the discarded ones, and were kept; --save discards those too"
            }
            Self::KeptUnlisted => {
                "some were new to this host, and were kept, because an export may lack them; use --save, or repeat the command"
            }
            Self::Missing => {
                "it did not deliver some that this host knows; repeat the command if another reader holds them, or else redrive or discard them with --missing"
            }
            Self::NotCounted => "its broker did not report their number; repeat the command",
            Self::Blocked => {
                "it delivers only the first of each ordering key until that is removed"
            }
            Self::Leased => {
                "another host or program has leased or just removed some; repeat the command"
            }
        })
    }
}

impl<'a> PassState<'a> {
    pub(super) fn new(
        selection: &'a Selection,
        ordered_subscriptions: HashSet<String>,
        reports_depth: bool,
    ) -> Self {
        Self {
            selection,
            ordered_subscriptions,
            coverage: Coverage::default(),
            pending: HashMap::new(),
            next_sequence: 0,
            failures: Failures::default(),
            has_kept_hidden: false,
            reports_depth,
            has_kept_unlisted: false,
            has_missing: false,
            still_missing: HashSet::new(),
            has_unindexed: false,
        }
    }

    /// Continues the work of the job's previous pass. Call it before adding any entry.
    pub(super) fn set_failures(&mut self, failures: Failures) {
        self.failures = failures;
    }

    pub(super) fn into_failures(self) -> Failures {
        self.failures
    }

    /// Whether the pass works on the index alone, because it selects missing dead letters.
    pub(super) fn is_index_only(&self) -> bool {
        self.selection.request.filter.missing && !self.selection.request.is_scan()
    }

    /// Adds an entry that the index has for the destination. Returns whether the job selects it.
    pub(super) fn add_indexed(&mut self, entry: Entry) -> bool {
        let is_missing = entry.state == EntryState::Missing;
        if is_missing && !self.is_index_only() {
            let waiting = Entry { state: EntryState::Waiting, ..entry };
            if self.selection.request.filter.matches(&waiting) {
                self.still_missing.insert(waiting.id);
            }
            return false;
        }
        if !is_missing && self.is_index_only() {
            return false;
        }
        self.coverage.add_indexed(&entry);

        // A scan looks for every dead letter, and each pass removes what earlier ones have left.
        let is_selected = self.selects(&entry);
        if is_selected || self.selection.request.is_scan() || entry.state == EntryState::Resolved {
            self.add_pending(entry);
        }
        is_selected
    }

    /// Says whether the destination delivers messages with the same key in order.
    pub(super) fn set_ordered(&mut self, is_ordered: bool) {
        self.coverage.is_ordered = is_ordered;
    }

    /// Adds the messages of one receive, and says what to do with them.
    pub(super) fn add_received(&mut self, messages: Vec<Received>) -> Batch {
        let mut batch = Batch::default();
        for Received { entry, has_ordering_key } in messages {
            if !self.coverage.add_received(&entry, has_ordering_key) {
                continue;
            }
            self.still_missing.remove(&entry.id);
            batch.read += 1;
            batch.is_progress |= !self.selection.is_later(&entry);

            if entry.state != EntryState::Waiting && !self.selection.request.dry_run {
                batch.leftovers.push(entry);
            } else if !self.selects(&entry) {
                self.pending.remove(&entry.id);
            } else if self.discards_by_filter() && self.coverage.was_hidden(&entry) {
                self.has_kept_hidden = true;
            } else if self.must_keep_unlisted(&entry) {
                self.has_kept_unlisted = true;
            } else {
                batch.selected += usize::from(self.add_pending(entry.clone()));
                // An unordered destination may deliver a later dead letter of a group first.
                if self.coverage.is_ordered || self.ordering_group(&entry).is_none() {
                    batch.ready.push(entry);
                }
            }
        }
        batch
    }

    /// Records that the index had no room for the entry of a matching dead letter.
    pub(super) fn add_unindexed(&mut self) {
        self.has_unindexed = true;
    }

    /// Records that the broker has confirmed a removal.
    pub(super) fn add_removed(&mut self, entry: &Entry) {
        self.coverage.add_removed(entry);
    }

    /// Records a dead letter's result. Returns whether the job selects it, and so must report it.
    pub(super) fn finish(&mut self, entry: &Entry, result: DeadLetterResult) -> bool {
        self.pending.remove(&entry.id);
        self.has_missing |= result == DeadLetterResult::NotFound;
        if !self.selects(entry) {
            return false;
        }

        if !result.is_success() {
            self.failures.ids.insert(entry.id.clone());
        }
        // A duplicate's work is done, so the later ones can't overtake it.
        let may_be_undone = matches!(
            result,
            DeadLetterResult::Failed | DeadLetterResult::Unknown | DeadLetterResult::NotFound
        );
        if may_be_undone && let Some(group) = self.ordering_group(entry) {
            let first = self.failures.first_of_group.entry(group).or_insert_with(|| entry.clone());
            if entry.rejected_at < first.rejected_at {
                first.clone_from(entry);
            }
        }
        true
    }

    pub(super) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The pending dead letters that the broker hasn't delivered, although nothing blocks them.
    pub(super) fn missing(&self) -> Vec<Entry> {
        sorted(self.coverage.missing().into_iter().filter_map(|id| self.pending.get(id)))
    }

    /// The selected dead letters that have no result yet, in the order of their rejection.
    pub(super) fn remaining(&self) -> Vec<Entry> {
        sorted(self.pending.values().filter(|pending| self.selects(&pending.entry)))
    }

    /// How many of the first dead letters in `queue` may run concurrently: one of each group, and
    /// no more than `max_calls` allows for each one's subscription. At least 1.
    pub(super) fn count_concurrent(
        &self,
        queue: &[Entry],
        max_calls: impl Fn(&Entry) -> Option<usize>,
    ) -> usize {
        let mut groups = HashSet::new();
        let mut count = 0;
        for entry in queue.iter().take(MAX_CONCURRENT) {
            let is_full = max_calls(entry).is_some_and(|max| count >= max);
            if is_full || self.ordering_group(entry).is_some_and(|group| !groups.insert(group)) {
                break;
            }
            count += 1;
        }
        count.max(1)
    }

    /// The id of an unsuccessful dead letter that this one must not overtake.
    pub(super) fn failed_predecessor(&self, entry: &Entry) -> Option<&str> {
        let failed = self.failures.first_of_group.get(&self.ordering_group(entry)?)?;

        // If the pass holds the failed one, it came earlier. Otherwise compare the times.
        let is_earlier = self.coverage.holds(&failed.id) || failed.rejected_at <= entry.rejected_at;
        is_earlier.then_some(&failed.id)
    }

    /// Whether the broker has counted more messages than the pass has found. If so, count again
    /// for [`gap`](Self::gap): the others may have been removed, or the count may have lagged.
    pub(super) fn needs_recount(&self, depth: InitialDepth) -> bool {
        match depth {
            InitialDepth::Counted { messages, at } => {
                self.selection.request.filter.ids.is_none() && messages > self.coverage.count_at(at)
            }
            InitialDepth::Unsupported | InitialDepth::Unanswered => false,
        }
    }

    /// Why the pass may not have seen every selected dead letter. Call it after the last receive,
    /// when the missing ones are finished.
    pub(super) fn gap(&self, depth: InitialDepth, recount: Option<u64>) -> Option<Gap> {
        let request = self.selection.request;
        if self.has_unindexed && request.is_scan() {
            return Some(Gap::DiskFull);
        }
        if request.filter.ids.is_some() {
            return None; // each id gets a result
        }
        if self.has_kept_hidden {
            return Some(Gap::KeptHidden);
        }
        if self.has_kept_unlisted {
            return Some(Gap::KeptUnlisted);
        }

        match depth {
            InitialDepth::Unanswered => Some(Gap::NotCounted),
            InitialDepth::Unsupported if self.may_hide_selected() => Some(Gap::Blocked),
            // Other jobs report each missing dead letter as a result.
            InitialDepth::Unsupported if self.has_missing && request.is_scan() => {
                Some(Gap::Missing)
            }
            // Without a count, nothing shows that another reader has stopped holding them.
            InitialDepth::Unsupported if !self.still_missing.is_empty() => Some(Gap::Missing),
            InitialDepth::Unsupported => None,
            InitialDepth::Counted { .. } => {
                let is_explained = recount.is_some_and(|now| now <= self.coverage.count_now());
                if is_explained || !self.needs_recount(depth) {
                    None
                } else if self.coverage.blocking().next().is_some() {
                    Some(Gap::Blocked)
                } else {
                    Some(Gap::Leased)
                }
            }
        }
    }

    /// Whether selected dead letters may wait behind a held one. Ignores the unsuccessful ones,
    /// whose results already fail the job.
    fn may_hide_selected(&self) -> bool {
        let until = self.selection.request.filter.until.unwrap_or(self.selection.started_at);
        let mut blocking = self.coverage.blocking();
        blocking
            .any(|(id, position)| position.rejected_at <= until && !self.failures.ids.contains(id))
    }

    /// A dead letter that has failed stays in its destination, but gets no second attempt.
    fn selects(&self, entry: &Entry) -> bool {
        self.selection.includes(entry) && !self.failures.ids.contains(&entry.id)
    }

    fn discards_by_filter(&self) -> bool {
        let request = self.selection.request;
        matches!(request.operation, Operation::Discard) && request.filter.ids.is_none()
    }

    /// Without a count, an export succeeds even if another reader holds dead letters that the index
    /// doesn't know. A discard that follows it must not remove those.
    fn must_keep_unlisted(&self, entry: &Entry) -> bool {
        !self.reports_depth
            && self.discards_by_filter()
            && !self.selection.request.dry_run
            && !self.coverage.was_indexed(&entry.id)
    }

    /// `None` if the dead letter needs no order.
    fn ordering_group(&self, entry: &Entry) -> Option<OrderingGroup> {
        let key = entry.ordering_key.as_ref()?;
        // `to` gets it if its own subscription was renamed.
        let targets = [&entry.subscription, &self.selection.request.redrive()?.to];

        let is_ordered =
            targets.into_iter().flatten().any(|it| self.ordered_subscriptions.contains(it));
        is_ordered
            .then(|| OrderingGroup { subscription: entry.subscription.clone(), key: key.clone() })
    }

    /// Returns false if the dead letter is pending already.
    fn add_pending(&mut self, entry: Entry) -> bool {
        if self.pending.contains_key(&entry.id) {
            return false;
        }

        self.pending.insert(entry.id.clone(), Pending { sequence: self.next_sequence, entry });
        self.next_sequence += 1;
        true
    }
}

/// In the order of their rejection.
fn sorted<'a>(pending: impl Iterator<Item = &'a Pending>) -> Vec<Entry> {
    let mut pending: Vec<_> = pending.collect();
    pending.sort_by_key(|pending| (pending.entry.rejected_at, pending.sequence));
    pending.into_iter().map(|pending| pending.entry.clone()).collect()
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;
