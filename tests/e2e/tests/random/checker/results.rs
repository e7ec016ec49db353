//! Checks the promise that a command's result says what happened, and that a redrive does all the
//! work that is missing. The checks in `state.rs` notice if a redrive repeats finished work.

use super::Checker;
use crate::evidence::History;
use crate::journal::{Effect, Period, Redriven, Suspicion};
use crate::protocol::{PERMANENT, Until};

/// The longest time from a rejection until its dead letter is in the queue.
const COPY_SECONDS: i64 = 5;
/// How long the dead letters that an interrupted redrive or discard had received may stay hidden.
const JOB_LEASE_SECONDS: i64 = 75;

pub(super) fn check(checker: &mut Checker<'_>) {
    for history in checker.histories() {
        a_discard_removes_its_selection(checker, history);
        the_last_redrive_repairs_everything(checker, history);
        a_pause_stops_calls(checker, history);
    }

    for Redriven { number, handler } in &checker.journal.redriven {
        let history = checker.evidence.history(*number, handler);
        if !checker.applied(history).iter().any(|call| call.number == *number) {
            checker.fail("a redrive said `handled`, but the handler didn't", *number, handler);
        }
    }

    for Suspicion { excuse, period, what, detail } in &checker.journal.suspicions {
        // A suspicion is a command's failure that only a fault can excuse. A worker's failure is
        // one more excuse, because a worker checks each new version before it is deployed. The
        // command's error must then mention the worker. It must not say "this call": that would be
        // a canary that was blamed for an interrupted call.
        let has_lost_worker = *excuse == Effect::Interrupts
            && checker.is_affected(Effect::FailsWorker, *period)
            && detail.contains("worker")
            && !detail.contains("this call");
        if !checker.is_affected(*excuse, *period) && !has_lost_worker {
            checker.fail_run(what, detail.clone());
        }
    }
}

fn a_discard_removes_its_selection(checker: &mut Checker<'_>, history: &History) {
    for letter in &history.dead_letters {
        let is_selected = letter.error.as_deref() == Some(PERMANENT);
        if letter.is_saved && !is_selected {
            checker.fail(
                "a discard removed what it didn't select",
                letter.number,
                &history.handler,
            );
        }

        let should_have_removed = |discard: &Period| {
            letter.rejected_at < Some(discard.widen(COPY_SECONDS, 0).from)
                && can_reach_everything(checker, *discard)
        };
        if is_selected
            && !letter.is_saved
            && checker.journal.discards.iter().any(should_have_removed)
        {
            checker.fail("a discard left what it selected", letter.number, &history.handler);
        }
    }
}

fn the_last_redrive_repairs_everything<'a>(checker: &mut Checker<'a>, history: &'a History) {
    let last = checker.journal.redrives.last().filter(|_| checker.journal.is_complete);
    let Some(&last) = last.filter(|last| can_reach_everything(checker, **last)) else { return };
    if !checker.applied(history).is_empty() {
        return;
    }

    // The last redrive names no handler, so it can't repair a dead letter whose handler is unclear.
    // So skip the dead letters that the broker itself has moved, which have no error, and those
    // whose handler was renamed.
    for left in history.dead_letters.iter().filter(|it| it.error.is_some()) {
        let is_renamed =
            checker.is_affected(Effect::Renames, checker.period_since_sent(left.number, last.to));
        let failure = checker.evidence.messages[left.number].body.failures.get(&history.handler);
        if !is_renamed && failure.is_none_or(|(_, until)| *until != Until::Never) {
            checker.fail(
                "a redrive left a message that would succeed",
                left.number,
                &history.handler,
            );
        }
    }
}

/// Whether the redrive or discard that ran during `job` could read all dead letters. It can't on an
/// ordered source, where a dead letter that stays in its queue hides later dead letters with the
/// same ordering key. It also can't soon after an interrupted job, whose leases hide dead letters
/// for a while.
fn can_reach_everything(checker: &Checker<'_>, job: Period) -> bool {
    let jobs = checker.journal.redrives.iter().chain(&checker.journal.discards);
    let mut recent = jobs.filter(|other| job.widen(JOB_LEASE_SECONDS, 0).contains(other.to));
    !checker.features.is_ordered && !recent.any(|job| checker.is_interrupted(*job))
}

fn a_pause_stops_calls(checker: &mut Checker<'_>, history: &History) {
    if !checker.is_order(history) {
        return;
    }

    let journal = checker.journal;
    for call in history.calls.iter().filter(|call| !call.is_redriven) {
        let life = checker.period_since_sent(call.number, call.time());
        let mut pauses =
            journal.pauses.iter().filter(|it| it.contains(life.from) && it.contains(life.to));
        if pauses.any(|pause| !journal.has(Effect::LosesStore, *pause)) {
            checker.fail_call("a message was handled during a confirmed pause", call);
        }
    }
}
