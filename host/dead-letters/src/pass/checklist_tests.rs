//! Tests the decisions of a pass. Each case is one line: a job, the entries of the store's index,
//! what the broker delivers, and the outcome.
//!
//! A dead letter is written as its id, such as `k1`, `k2` or `3`. The digit is the time of its
//! rejection, and a letter before the digit is its ordering key. Jobs start at time 5. A suffix
//! gives the state in the index:
//! - `!` is resolved, so the dead letter is a leftover.
//! - `?` is missing.

use pumphouse_contract::DeadLetterResult::{
    Duplicate, Failed, Handled, NotFound, NotRemoved, Planned, Unknown,
};
use pumphouse_contract::{Message, Timestamp};
use pumphouse_store::dead_letters::{DeadLetter, Filter, JobRequest, Redrive};

use super::*;

const START: Timestamp = Timestamp(5);

fn entry(text: &str) -> Entry {
    let id = text.trim_end_matches(['!', '?']);
    let (key, time) = id.split_at(id.len() - 1);
    let state = match text.chars().last() {
        Some('!') => EntryState::Resolved,
        Some('?') => EntryState::Missing,
        _ => EntryState::Waiting,
    };

    Entry {
        id: id.to_owned(),
        subscription: Some("work".into()),
        ordering_key: (!key.is_empty()).then(|| key.to_owned()),
        rejected_at: Timestamp(time.parse().unwrap()),
        state,
        ..DeadLetter::new("dead", Message::default(), START).entry
    }
}

fn entries(text: &str) -> Vec<Entry> {
    text.split_whitespace().map(entry).collect()
}

fn ids(entries: &[Entry]) -> String {
    entries.iter().map(|entry| &*entry.id).collect::<Vec<_>>().join(" ")
}

/// Parses a command line: the operation, options and ids.
fn request(command: &str) -> JobRequest {
    let mut words = command.split(' ');
    let operation = match words.next() {
        Some("scan") => Operation::Scan,
        Some("discard") => Operation::Discard,
        _ => Operation::Redrive(Redrive::default()),
    };

    let (mut filter, mut dry_run) = (Filter::default(), false);
    for word in words {
        match word {
            "--dry-run" => dry_run = true,
            "--until=1" => filter.until = Some(Timestamp(1)),
            "--missing" => filter.missing = true,
            id => _ = filter.ids.get_or_insert_default().insert(id.to_owned()),
        }
    }
    JobRequest { operation, filter, dry_run, started_by: String::new(), token: None }
}

/// Runs `test` on a new pass over an ordered destination, for an ordered subscription.
fn with_pass<T>(command: &str, indexed: &str, test: impl FnOnce(&mut Checklist<'_>) -> T) -> T {
    let request = request(command);
    let selection = Selection {
        request: &request,
        started_at: START,
        dated_ahead: HashSet::new(),
        known_ids: HashSet::new(),
        found: HashSet::new().into(),
    };
    let mut pass = Checklist::new(&selection, ["work".to_owned()].into(), true);
    for entry in entries(indexed) {
        pass.add_indexed(entry);
    }

    pass.set_ordered(true);
    test(&mut pass)
}

fn receive(pass: &mut Checklist<'_>, text: &str) -> Batch {
    let received =
        |entry: Entry| Received { has_ordering_key: entry.ordering_key.is_some(), entry };
    pass.add_received(entries(text).into_iter().map(received).collect())
}

/// Receives dead letters one by one, and finishes those that are ready, as a pass does if nothing
/// fails. Then reports those that should have arrived as not found.
fn read_all(pass: &mut Checklist<'_>, text: &str) {
    for text in text.split_whitespace() {
        for entry in receive(pass, text).ready {
            if pass.selection.request.dry_run {
                pass.finish(&entry, Planned);
            } else {
                pass.add_removed(&entry);
                pass.finish(&entry, Handled);
            }
        }
    }

    for entry in pass.overdue() {
        pass.finish(&entry, NotFound);
    }
}

#[test]
fn a_received_dead_letter_is_processed_removed_or_leased() {
    // The job, the dead letters that arrive, those to process now, and those only to remove.
    for (command, received, ready, leftovers) in [
        ("redrive", "1 k2", "1 k2", ""),
        ("redrive 2", "1 2", "2", ""),
        ("scan", "1 2", "", ""),
        // A dead letter that was rejected after the job's start is selected only by its id.
        ("redrive", "5 6", "5", ""),
        ("redrive 6", "5 6", "6", ""),
        // The broker delivers a message twice.
        ("redrive", "1 1", "1", ""),
        // Every job except a dry run removes the leftovers that it receives (D-7).
        ("redrive", "1! 2", "2", "1"),
        ("discard 2", "1! 2", "2", "1"),
        ("scan", "1!", "", "1"),
        ("discard --dry-run", "1!", "1", ""),
        ("discard --dry-run 2", "1!", "", ""),
    ] {
        let batch = with_pass(command, "", |pass| receive(pass, received));

        let actual = [ids(&batch.ready), ids(&batch.leftovers)];
        assert_eq!(actual, [ready, leftovers], "{command}: {received}");
    }
}

#[test]
fn a_batch_counts_each_dead_letter_once_and_later_rejections_are_no_progress() {
    for (indexed, before, received, read, selected, is_progress) in [
        ("", "", "1 2", 2, 2, true),
        ("1", "", "1 2", 2, 1, true),
        ("", "1", "1", 0, 0, false),
        ("", "", "6 7", 2, 0, false),
        ("", "", "", 0, 0, false),
    ] {
        let batch = with_pass("redrive", indexed, |pass| {
            receive(pass, before);
            receive(pass, received)
        });

        let actual = (batch.read, batch.selected, batch.is_progress);
        assert_eq!(actual, (read, selected, is_progress), "{indexed} | {before} | {received}");
    }
}

#[test]
fn d_1_dead_letters_from_an_unordered_destination_are_sorted_for_an_ordered_subscription() {
    for (command, is_subscription_ordered, ready, remaining) in [
        ("redrive", true, "4", "k1 k2 k3"),
        ("redrive", false, "k3 4 k1 k2", ""),
        ("discard", true, "k3 4 k1 k2", ""),
    ] {
        with_pass(command, "", |pass| {
            pass.set_ordered(false);
            if !is_subscription_ordered {
                pass.ordered_subscriptions.clear();
            }

            let batch = receive(pass, "k3 4 k1 k2");
            for entry in &batch.ready {
                pass.finish(entry, Handled);
            }

            assert_eq!([ids(&batch.ready), ids(&pass.remaining())], [ready, remaining]);
        });
    }
}

#[test]
fn a_dead_letter_that_is_not_delivered_is_missing_unless_a_leased_one_blocks_it() {
    for (command, indexed, received, missing) in [
        ("redrive", "1 2", "1", "2"),
        ("scan", "1 2", "1", "2"),
        ("redrive 1", "1 2", "", "1"),
        ("redrive k2", "k1 k2", "k1", ""),
        ("redrive", "k1 j2", "k1", "j2"),
        // A later message can't block an earlier one.
        ("redrive", "k1 k2", "k2", "k1"),
        // Every job looks for leftovers. No job looks for what an earlier job didn't find.
        ("redrive 3", "1! 2? 3", "3", "1"),
    ] {
        let actual = with_pass(command, indexed, |pass| {
            receive(pass, received);
            ids(&pass.overdue())
        });

        assert_eq!(actual, missing, "{command}: {indexed} | {received}");
    }
}

#[test]
fn nothing_is_blocked_by_a_removed_message_or_in_an_unordered_destination() {
    for (is_ordered, is_removed) in [(true, true), (false, false)] {
        with_pass("redrive", "k1 k2", |pass| {
            pass.set_ordered(is_ordered);
            receive(pass, "k1");
            if is_removed {
                pass.add_removed(&entry("k1"));
            }

            assert_eq!(ids(&pass.overdue()), "k2");
        });
    }
}

#[test]
fn what_remains_is_selected_and_has_no_result() {
    for (command, indexed, received, remaining) in [
        ("redrive", "k1 k2", "k1 k2", ""),
        ("redrive k3 k2", "k1 k3 k2", "k1", "k2 k3"),
        ("scan", "k1 k2", "k1", ""),
        ("redrive 3", "k1 k2! 3", "k1 3", ""),
    ] {
        let actual = with_pass(command, indexed, |pass| {
            read_all(pass, received);
            ids(&pass.remaining())
        });

        assert_eq!(actual, remaining, "{command}: {indexed} | {received}");
    }
}

#[test]
fn a_job_for_missing_dead_letters_needs_only_the_index() {
    with_pass("redrive --missing", "1 2? 3!", |pass| {
        assert!(pass.is_index_only());
        assert_eq!(ids(&pass.remaining()), "2");
    });
}

#[test]
fn a_discard_by_filter_keeps_what_no_dry_run_can_have_shown() {
    // `k2` arrives only after `k1` is removed. A dry run removes nothing, so it can have shown `k2`
    // only if the index lists it.
    for (command, indexed, ready) in [
        ("discard", "", ""),
        ("discard", "k2", "k2"),
        ("discard k1 k2", "", "k2"),
        ("redrive", "", "k2"),
    ] {
        let batch = with_pass(command, indexed, |pass| {
            receive(pass, "k1");
            pass.add_removed(&entry("k1"));
            receive(pass, "k2")
        });

        assert_eq!(ids(&batch.ready), ready, "{command}: {indexed}");
    }
}

#[test]
fn without_a_count_a_discard_by_filter_keeps_what_no_export_can_have_saved() {
    for (command, indexed, ready, gap) in [
        ("discard", "1", "1", Some(Gap::KeptUnindexed)),
        ("discard", "1 2?", "1", Some(Gap::KeptUnindexed)),
        ("discard", "1 2", "1 2", None),
        ("discard 1 2", "", "1 2", None),
        ("discard --dry-run", "", "1 2", None),
        ("redrive", "", "1 2", None),
    ] {
        with_pass(command, indexed, |pass| {
            pass.reports_depth = false;
            let batch = receive(pass, "1 2");

            let actual = (&*ids(&batch.ready), pass.gap(InitialDepth::Unsupported, None));
            assert_eq!(actual, (ready, gap), "{command}: {indexed}");
        });
    }
}

#[test]
fn d_1_dead_letters_run_concurrently_within_the_limits_of_keys_and_calls() {
    let many = "1 ".repeat(40);
    for (command, queue, max_calls, expected) in [
        ("redrive", "1 2 3", None, 3),
        ("redrive", "1 2 3", Some(2), 2),
        ("redrive", "1 2 3", Some(0), 1),
        ("redrive", "k1 j2 k3 4", None, 2),
        ("discard", "k1 j2 k3 4", None, 4),
        ("redrive", &many, Some(100), 32),
    ] {
        let count = with_pass(command, "", |pass| pass.round_size(&entries(queue), |_| max_calls));

        assert_eq!(count, expected, "{command}: {queue}");
    }
}

#[test]
fn d_1_no_dead_letter_overtakes_a_failed_one_with_its_key() {
    for (command, received, finished, result, next, predecessor) in [
        ("redrive", "k1", "k1", Failed, "k2", Some("k1")),
        ("redrive", "", "k1", NotFound, "k2", Some("k1")),
        ("redrive", "k1", "k1", Failed, "j2", None),
        ("redrive", "1", "1", Failed, "2", None),
        ("discard", "k1", "k1", Failed, "k2", None),
        // With the next two results, the message was handled, so it holds nothing back.
        ("redrive", "k1", "k1", NotRemoved, "k2", None),
        ("redrive", "k1", "k1", Duplicate, "k2", None),
        ("redrive", "k1", "k1", Unknown, "k2", Some("k1")),
        // A dead letter that wasn't found holds back only later ones. If there are several, the
        // earliest decides.
        ("redrive", "", "k3", NotFound, "k2", None),
        ("redrive", "", "k3 k1 k4", NotFound, "k2", Some("k1")),
        // The broker delivered `k3` first. That outweighs the times, which come from hosts' clocks.
        ("redrive", "k3", "k3", Failed, "k2", Some("k3")),
    ] {
        with_pass(command, "", |pass| {
            receive(pass, received);
            for entry in entries(finished) {
                pass.finish(&entry, result);
            }

            let actual = pass.failed_predecessor(&entry(next));
            assert_eq!(actual, predecessor, "{command}: {finished} {result:?}, then {next}");
        });
    }
}

#[test]
fn a_pass_says_why_it_may_not_have_seen_everything() {
    use InitialDepth::{Unanswered, Unsupported};
    let counted = |messages| InitialDepth::Counted { messages, at: START };

    // `depth` is the broker's count of its messages before the pass, and `recount` its count
    // afterwards. A `Gap` is a reason to doubt that the pass has seen every dead letter.
    for (command, indexed, received, depth, recount, expected) in [
        ("scan", "", "1 2", counted(2), None, None),
        ("scan", "", "1", counted(2), Some(2), Some(Gap::Leased)),
        ("scan", "", "1", counted(2), None, Some(Gap::Leased)),
        ("scan", "", "k1", counted(2), Some(2), Some(Gap::Blocked)),
        // The second message is `k2`. The index lists it, and it is known to wait behind `k1`.
        ("scan", "k2", "k1", counted(2), None, None),
        // The first count was out of date.
        ("scan", "", "1", counted(2), Some(1), None),
        // The broker counted two messages at time 5. Message 6 was rejected later, so one of those
        // two is still unseen. In the case after that, the redrive has removed message 1, so the
        // one message in the recount is also unseen.
        ("scan", "", "1 6", counted(2), Some(3), Some(Gap::Leased)),
        ("redrive", "", "1", counted(2), Some(1), Some(Gap::Leased)),
        ("redrive 1", "", "1", counted(2), None, None),
        ("discard", "", "k1 k2", counted(2), None, Some(Gap::KeptNewlyVisible)),
        ("scan", "", "1", Unanswered, None, Some(Gap::NotCounted)),
        ("scan", "", "1", Unsupported, None, None),
        ("scan", "", "k1", Unsupported, None, Some(Gap::Blocked)),
        ("redrive --dry-run", "", "k1", Unsupported, None, Some(Gap::Blocked)),
        ("redrive", "", "k1", Unsupported, None, None),
        ("redrive", "", "k6", Unsupported, None, None),
        ("scan", "1", "", Unsupported, None, Some(Gap::Missing)),
        // A dead letter that an earlier job didn't find is a gap until it arrives, or until the
        // broker's count shows that it is gone.
        ("scan", "1?", "", Unsupported, None, Some(Gap::Missing)),
        ("redrive", "1?", "", Unsupported, None, Some(Gap::Missing)),
        ("scan", "1?", "1", Unsupported, None, None),
        ("scan --until=1", "2?", "", Unsupported, None, None),
        ("scan", "1?", "", counted(0), None, None),
        // The result `not-found` already fails the job.
        ("redrive", "1", "", Unsupported, None, None),
    ] {
        let gap = with_pass(command, indexed, |pass| {
            read_all(pass, received);
            pass.gap(depth, recount)
        });

        assert_eq!(gap, expected, "{command}: {indexed} | {received} | {depth:?} {recount:?}");
    }
}

#[test]
fn a_failed_dead_letter_is_not_also_a_gap() {
    with_pass("redrive", "", |pass| {
        receive(pass, "k1");
        pass.finish(&entry("k1"), Failed);

        assert_eq!(pass.gap(InitialDepth::Unsupported, None), None);
    });
}

#[test]
fn only_a_scan_fails_because_the_index_is_full() {
    for (command, expected) in [("scan", Some(Gap::DiskFull)), ("redrive", None)] {
        with_pass(command, "", |pass| {
            pass.set_index_full();

            assert_eq!(pass.gap(InitialDepth::Unsupported, None), expected);
        });
    }
}
