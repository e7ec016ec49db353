//! Tracks what a pass has seen, and what it still has to do. There is no I/O and no clock here.
//!
//! The pass calls the `add_` methods and [`Checklist::finish`] to record events. The other methods
//! say what to do next.
//!
//! A dead letter is *pending* while the pass looks for it or owes it a result. A selected one stops
//! being pending in one of four ways:
//!
//! | the broker…                        | it appears in  | the pass…                             |
//! |------------------------------------|----------------|---------------------------------------|
//! | delivers it                        | `Batch::ready` | processes it immediately              |
//! | delivers it, perhaps out of order  | `remaining()`  | sorts it, and processes it at the end |
//! | blocks it behind a leased message  | `remaining()`  | processes the index's copy at the end |
//! | doesn't deliver it                 | `overdue()`    | reports it as not found               |

use std::collections::{HashMap, HashSet};

use pumphouse_contract::DeadLetterResult;
use pumphouse_store::dead_letters::{Entry, EntryState, Operation};

use super::coverage::Coverage;
use super::gap::{Gap, InitialDepth};
use crate::selection::Selection;

/// The maximum number of dead letters in a round. A crash can interrupt a whole round, so this is
/// also the most dead letters that may then be redriven twice.
const MAX_ROUND_SIZE: usize = 32;

/// Roughly the bytes that a pass keeps for each entry of the index, in addition to its ordering key.
const INDEXED_BYTES: usize = 256;
/// Roughly the bytes that a pass keeps for each dead letter that it has received, including its
/// lease.
const RECEIVED_BYTES: usize = 1024;

pub(super) struct Checklist<'a> {
    selection: &'a Selection<'a>,
    /// The subscriptions that must get dead letters with the same key in order.
    ordered_subscriptions: HashSet<String>,
    /// Which dead letters the index lists, and which the broker has delivered.
    coverage: Coverage,
    /// The dead letters that the pass isn't done with, by id.
    pending: HashMap<String, Pending>,
    next_sequence: usize,
    /// Roughly the memory that this checklist uses.
    bytes: usize,
    failures: Failures,
    /// Whether the broker can count the destination's messages.
    reports_depth: bool,

    // The method `gap` uses the remaining fields to decide whether the pass may have overlooked
    // dead letters.
    /// Whether a discard has left some matching dead letters in place, because the broker delivered
    /// them only after others were removed. See `must_keep_newly_visible`.
    has_kept_newly_visible: bool,
    /// Whether a discard has left some matching dead letters in place, because the index didn't
    /// list them. See `must_keep_unindexed`.
    has_kept_unindexed: bool,
    /// Whether a waiting dead letter wasn't found.
    has_missing: bool,
    /// The ids of the matching dead letters that earlier jobs didn't find, until they're received.
    missing_earlier: HashSet<String>,
    /// Whether the index had no room for a matching dead letter's entry.
    is_index_full: bool,
}

/// What a job must remember from one pass over a destination to the next.
#[derive(Default)]
pub(super) struct Failures {
    /// The ids of the selected dead letters whose result isn't a success.
    ids: HashSet<String>,
    /// For each ordering group, its earliest dead letter that failed or wasn't found.
    first_of_group: HashMap<OrderingGroup, Entry>,
}

struct Pending {
    /// Orders dead letters that were rejected in the same millisecond.
    sequence: usize,
    entry: Entry,
}

/// Identifies dead letters that must be redriven one after another: those with the same
/// subscription and ordering key.
#[derive(PartialEq, Eq, Hash)]
struct OrderingGroup {
    subscription: Option<String>,
    key: String,
}

/// A dead letter that the broker has delivered.
pub(super) struct Received {
    /// Its entry, with the state that the index has for it.
    pub(super) entry: Entry,
    /// Whether the message has an ordering key in the destination. `entry.ordering_key` doesn't
    /// answer that, because it may be the key that the message had in its original source.
    pub(super) has_ordering_key: bool,
}

/// What to do with the messages of one receive. Those in neither list just stay leased.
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

impl<'a> Checklist<'a> {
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
            bytes: 0,
            failures: Failures::default(),
            has_kept_newly_visible: false,
            reports_depth,
            has_kept_unindexed: false,
            has_missing: false,
            missing_earlier: HashSet::new(),
            is_index_full: false,
        }
    }

    /// Continues the work of the job's previous pass. Call it before adding any entry.
    pub(super) fn set_failures(&mut self, failures: Failures) {
        self.failures = failures;
    }

    pub(super) fn into_failures(self) -> Failures {
        self.failures
    }

    /// Whether the job has `--missing`, and so selects dead letters that an earlier pass didn't
    /// find. The pass then works on the index alone, and receives nothing.
    pub(super) fn is_index_only(&self) -> bool {
        self.selection.request.filter.missing && !self.selection.request.is_scan()
    }

    /// Adds an entry that the index has for the destination. Returns whether the job selects it.
    pub(super) fn add_indexed(&mut self, entry: Entry) -> bool {
        let is_missing = entry.state == EntryState::Missing;
        if is_missing && !self.is_index_only() {
            // An earlier pass didn't find this dead letter, so this pass doesn't wait for it. But
            // it may still be at the broker. If the filter would select it as a waiting dead
            // letter, remember it, so that `gap` can warn if it doesn't arrive.
            let waiting = Entry { state: EntryState::Waiting, ..entry };
            if self.selection.request.filter.matches(&waiting) {
                self.bytes += INDEXED_BYTES;
                self.missing_earlier.insert(waiting.id);
            }
            return false;
        }
        if !is_missing && self.is_index_only() {
            return false;
        }
        self.coverage.add_indexed(&entry);
        self.bytes += INDEXED_BYTES + key_bytes(&entry);

        // A scan looks for every dead letter, and every pass looks for leftovers.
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
            let is_first_delivery = self.coverage.add_received(&entry, has_ordering_key);
            if !is_first_delivery {
                continue;
            }
            self.missing_earlier.remove(&entry.id);
            self.bytes += RECEIVED_BYTES + key_bytes(&entry);
            batch.read += 1;
            batch.is_progress |= !self.selection.is_after_start(&entry);

            // The pass has already added the message to the index, which turns `Missing` back into
            // `Waiting`. So any state other than `Waiting` means that only the removal is left.
            if entry.state != EntryState::Waiting && !self.selection.request.dry_run {
                batch.leftovers.push(entry);
            } else if !self.selects(&entry) {
                // A scan may have been looking for this dead letter, and has nothing more to do
                // with it.
                self.remove_pending(&entry);
            } else if self.must_keep_newly_visible(&entry) {
                self.has_kept_newly_visible = true;
            } else if self.must_keep_unindexed(&entry) {
                self.has_kept_unindexed = true;
            } else {
                let is_new = self.add_pending(entry.clone());
                batch.selected += usize::from(is_new);
                // An unordered destination may deliver the dead letters of an ordering group in the
                // wrong order. So those stay pending until all have arrived, and `remaining` then
                // sorts them.
                if self.coverage.is_ordered || self.ordering_group(&entry).is_none() {
                    batch.ready.push(entry);
                }
            }
        }
        batch
    }

    /// Records that the index had no room for the entry of a matching dead letter.
    pub(super) fn set_index_full(&mut self) {
        self.is_index_full = true;
    }

    /// Records that the broker has confirmed a removal.
    pub(super) fn add_removed(&mut self, entry: &Entry) {
        self.coverage.add_removed(entry);
    }

    /// Records a dead letter's result. Returns whether the job selects it, and so must report it.
    pub(super) fn finish(&mut self, entry: &Entry, result: DeadLetterResult) -> bool {
        self.remove_pending(entry);
        self.has_missing |= result == DeadLetterResult::NotFound;
        if !self.selects(entry) {
            return false;
        }

        if !result.is_success() {
            self.failures.ids.insert(entry.id.clone());
        }
        // A dead letter that may not have been handled stops the later ones of its ordering group.
        // After a duplicate or a failed removal, the message was handled, so the group continues.
        let may_be_unhandled = matches!(
            result,
            DeadLetterResult::Failed | DeadLetterResult::Unknown | DeadLetterResult::NotFound
        );
        if may_be_unhandled && let Some(group) = self.ordering_group(entry) {
            let first = self.failures.first_of_group.entry(group).or_insert_with(|| entry.clone());
            if entry.rejected_at < first.rejected_at {
                first.clone_from(entry);
            }
        }
        true
    }

    /// Roughly the memory that the pass needs for the dead letters that it has seen.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the dead letter must be redriven after the earlier ones with its key.
    pub(super) fn needs_order(&self, entry: &Entry) -> bool {
        self.ordering_group(entry).is_some()
    }

    pub(super) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The pending dead letters that the broker hasn't delivered, although nothing blocks them.
    pub(super) fn overdue(&self) -> Vec<Entry> {
        sorted(self.coverage.overdue().into_iter().filter_map(|id| self.pending.get(id)))
    }

    /// The selected dead letters that have no result yet, in the order of their rejection.
    pub(super) fn remaining(&self) -> Vec<Entry> {
        sorted(self.pending.values().filter(|pending| self.selects(&pending.entry)))
    }

    /// How many dead letters from the front of `queue` may be processed concurrently. It is at
    /// least 1. A round has at most one dead letter of each ordering group. It also ends when it
    /// has as many dead letters as the next one's subscription allows concurrent calls
    /// (`max_calls`).
    pub(super) fn round_size(
        &self,
        queue: &[Entry],
        max_calls: impl Fn(&Entry) -> Option<usize>,
    ) -> usize {
        let mut groups = HashSet::new();
        let mut count = 0;
        for entry in queue.iter().take(MAX_ROUND_SIZE) {
            let is_full = max_calls(entry).is_some_and(|max| count >= max);
            if is_full || self.ordering_group(entry).is_some_and(|group| !groups.insert(group)) {
                break;
            }
            count += 1;
        }
        count.max(1)
    }

    /// The id of an earlier dead letter with the same ordering key that has failed or wasn't found.
    /// If there is one, `entry` must not be redriven, because it would overtake that dead letter.
    pub(super) fn failed_predecessor(&self, entry: &Entry) -> Option<&str> {
        let failed = self.failures.first_of_group.get(&self.ordering_group(entry)?)?;

        // If this pass holds a lease on `failed`, it has received and tried `failed` first, which
        // proves the order. Otherwise, compare the times of their rejections. Those are less
        // reliable, because they may come from the clocks of different hosts.
        let is_earlier =
            self.coverage.has_leased(&failed.id) || failed.rejected_at <= entry.rejected_at;
        is_earlier.then_some(&failed.id)
    }

    /// Whether the broker counted more messages at the start than the pass has found. If so, the
    /// caller must ask for a second count, and give it to [`gap`](Self::gap). The extra messages
    /// may have been removed since, or the first count may have been out of date.
    pub(super) fn needs_recount(&self, depth: InitialDepth) -> bool {
        match depth {
            InitialDepth::Counted { messages, at } => {
                self.selection.request.filter.ids.is_none() && messages > self.coverage.count_at(at)
            }
            InitialDepth::Unsupported | InitialDepth::Unanswered => false,
        }
    }

    /// Why the pass may not have seen every selected dead letter, or `None` if there is no such
    /// doubt. Call it after the last receive, once the `overdue` dead letters have their results.
    pub(super) fn gap(&self, depth: InitialDepth, recount: Option<u64>) -> Option<Gap> {
        let request = self.selection.request;
        if self.is_index_full && request.is_scan() {
            return Some(Gap::DiskFull);
        }
        if request.filter.ids.is_some() {
            return None; // each id gets a result
        }
        if self.has_kept_newly_visible {
            return Some(Gap::KeptNewlyVisible);
        }
        if self.has_kept_unindexed {
            return Some(Gap::KeptUnindexed);
        }

        match depth {
            InitialDepth::Unanswered => Some(Gap::NotCounted),
            InitialDepth::Unsupported => self.gap_without_count(),
            InitialDepth::Counted { .. } if self.needs_recount(depth) => {
                self.gap_after_recount(recount)
            }
            InitialDepth::Counted { .. } => None,
        }
    }

    /// The gap if the broker can't count messages. The leased messages and the index are then the
    /// only evidence.
    fn gap_without_count(&self) -> Option<Gap> {
        if self.may_block_selected() {
            return Some(Gap::Blocked);
        }

        // A dead letter that wasn't found normally gets the result `NotFound`, which fails the job.
        // Two cases have no such result, and need a gap instead: a scan, which reports no results,
        // and entries that were already missing before this pass.
        let has_scan_missed = self.has_missing && self.selection.request.is_scan();
        (has_scan_missed || !self.missing_earlier.is_empty()).then_some(Gap::Missing)
    }

    /// The gap if the broker's first count was higher than the number of messages that the pass has
    /// found. `recount` is the broker's second count.
    fn gap_after_recount(&self, recount: Option<u64>) -> Option<Gap> {
        if recount.is_some_and(|messages| messages <= self.coverage.count_now()) {
            None
        } else if self.coverage.blocking().next().is_some() {
            Some(Gap::Blocked)
        } else {
            Some(Gap::Leased)
        }
    }

    /// Whether selected dead letters may be hidden behind a leased one with the same ordering key.
    /// Ignores leased dead letters that have failed, because their results already fail the job.
    fn may_block_selected(&self) -> bool {
        let until = self.selection.request.filter.until.unwrap_or(self.selection.started_at);
        let mut blocking = self.coverage.blocking();
        blocking
            .any(|(id, position)| position.rejected_at <= until && !self.failures.ids.contains(id))
    }

    /// Whether the job must process this dead letter. False if it has already failed in this job:
    /// the job's next pass receives it again, but must not make a second attempt.
    fn selects(&self, entry: &Entry) -> bool {
        self.selection.includes(entry) && !self.failures.ids.contains(&entry.id)
    }

    /// Whether the job discards whatever matches, as opposed to ids that the operator has listed.
    fn discards_by_filter(&self) -> bool {
        let request = self.selection.request;
        matches!(request.operation, Operation::Discard) && request.filter.ids.is_none()
    }

    /// Whether a discard by filter must keep this dead letter, because it appeared only after an
    /// earlier one with its key was removed. The operator can't have previewed or exported it.
    fn must_keep_newly_visible(&self, entry: &Entry) -> bool {
        self.discards_by_filter() && self.coverage.appeared_after_unblocking(entry)
    }

    /// Whether a discard by filter must keep this dead letter, because the index didn't list it at
    /// the start. An operator may export dead letters before discarding them, and an export has
    /// only those in the index. If the broker can count its messages, an incomplete export reports
    /// an error. If it can't, the operator gets no warning, so this rule applies only to such
    /// brokers.
    fn must_keep_unindexed(&self, entry: &Entry) -> bool {
        !self.reports_depth
            && self.discards_by_filter()
            && !self.selection.request.dry_run
            && !self.coverage.was_indexed(&entry.id)
    }

    /// The dead letter's ordering group. `None` if it needs no order: it has no key, the job isn't
    /// a redrive, or the subscription isn't ordered.
    fn ordering_group(&self, entry: &Entry) -> Option<OrderingGroup> {
        let key = entry.ordering_key.as_ref()?;
        // A redrive gives it to its own subscription, or to the one that `--to` names.
        let targets = [&entry.subscription, &self.selection.request.redrive()?.to];

        let is_ordered =
            targets.into_iter().flatten().any(|it| self.ordered_subscriptions.contains(it));
        is_ordered
            .then(|| OrderingGroup { subscription: entry.subscription.clone(), key: key.clone() })
    }

    /// Makes the dead letter pending. Returns false if it already was.
    fn add_pending(&mut self, entry: Entry) -> bool {
        if self.pending.contains_key(&entry.id) {
            return false;
        }

        self.bytes += pending_bytes(&entry);
        self.pending.insert(entry.id.clone(), Pending { sequence: self.next_sequence, entry });
        self.next_sequence += 1;
        true
    }

    fn remove_pending(&mut self, entry: &Entry) {
        self.bytes -= self.pending.remove(&entry.id).map_or(0, |it| pending_bytes(&it.entry));
    }
}

fn key_bytes(entry: &Entry) -> usize {
    entry.ordering_key.as_ref().map_or(0, String::len)
}

/// Roughly the memory of a pending entry. It counts twice, because [`sorted`] copies it.
fn pending_bytes(entry: &Entry) -> usize {
    let texts = [&entry.id, &entry.destination, &entry.message_id, &entry.error].into_iter();
    let optional = [&entry.version, &entry.first_error, &entry.redrive_error, &entry.ordering_key];
    let text_bytes: usize = texts.chain(optional.into_iter().flatten()).map(String::len).sum();
    2 * (size_of::<Pending>() + text_bytes)
}

/// Copies the entries, and sorts them in the order of their rejection.
fn sorted<'a>(pending: impl Iterator<Item = &'a Pending>) -> Vec<Entry> {
    let mut pending: Vec<_> = pending.collect();
    pending.sort_by_key(|pending| (pending.entry.rejected_at, pending.sequence));
    pending.into_iter().map(|pending| pending.entry.clone()).collect()
}

#[cfg(test)]
#[path = "checklist_tests.rs"]
mod tests;
