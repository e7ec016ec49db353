//! Checks the promise that a command's result says what happened, and that a redrive does all the
//! work that is missing. The checks in `state.rs` notice if a redrive repeats finished work.

use super::Checker;
use super::excuses::{Excuse, first_of};
use crate::evidence::{DeadLetter, History};
use crate::journal::{Effect, Period, Redriven, Suspicion};
use crate::protocol::{Failure, PERMANENT, Until};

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

    let (metered, max) = (checker.journal.metered_calls, checker.evidence.max_neighbour_calls());
    checker.figures.add("metered calls of the neighbour", metered);
    if metered > max {
        checker.fail_run("usage was counted twice", format!("{metered} calls instead of {max}"));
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
        let name = if *excuse == Effect::Isolates { Excuse::IsolatedHost } else { Excuse::Fault };
        let excuse = first_of([
            (name, checker.is_affected(*excuse, *period)),
            (Excuse::WorkerFault, has_lost_worker),
        ]);
        if !checker.accept(excuse) {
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

        if !is_selected || letter.is_saved {
            continue;
        }
        for discard in &checker.journal.discards {
            let was_in_queue = letter.rejected_at < Some(discard.widen(COPY_SECONDS, 0).from);
            if was_in_queue && !checker.accept(why_hidden(checker, letter, *discard)) {
                checker.fail("a discard left what it selected", letter.number, &history.handler);
            }
        }
    }
}

fn the_last_redrive_repairs_everything<'a>(checker: &mut Checker<'a>, history: &'a History) {
    let last = checker.journal.redrives.last().filter(|_| checker.journal.is_complete);
    let Some(&last) = last else { return };
    let is_applied = !checker.applied(history).is_empty();
    if is_applied && !(checker.features.publishes && history.events.is_empty()) {
        return;
    }

    // The last redrive names no handler, so it can't repair a dead letter whose handler is unclear.
    // That is the case if the broker itself has moved the message, so that it has no error, or if
    // the handler was renamed.
    for left in history.dead_letters.iter().filter(|it| it.error.is_some()) {
        let failure = checker.evidence.messages[left.number].body.failures.get(&history.handler);
        if failure.is_some_and(|(_, until)| *until == Until::Never) {
            continue;
        }

        let life = checker.period_since_sent(left.number, last.to);
        let is_renamed = history.handler == checker.features.handlers[0]
            && checker.is_affected(Effect::Renames, life);
        // The event of a committed transaction waits in the store of the host that has called.
        let features = checker.features;
        let has_charged = features.charges
            && features.handlers_with_database.contains(&history.handler.as_str())
            && failure.is_some_and(|(failure, _)| *failure == Failure::Trap);
        let excuse = first_of([
            (Excuse::NeedsForce, has_charged),
            (Excuse::Renamed, is_renamed),
            (Excuse::SeparateStores, is_applied && features.hosts > 1 && !features.shares_store),
            (Excuse::LostStore, is_applied && checker.journal.has(Effect::LosesStore, life)),
        ]);
        let excuse = excuse.or(why_hidden(checker, left, last));
        if !checker.accept(excuse) {
            checker.fail(
                "a redrive left a message that would succeed",
                left.number,
                &history.handler,
            );
        }
    }
}

/// Why the redrive or discard that ran during `job` may not have received this dead letter.
fn why_hidden(checker: &Checker<'_>, letter: &DeadLetter, job: Period) -> Option<Excuse> {
    let jobs = checker.journal.redrives.iter().chain(&checker.journal.discards);
    let mut recent = jobs.filter(|other| job.widen(JOB_LEASE_SECONDS, 0).contains(other.to));
    first_of([
        (Excuse::HiddenByOrder, shares_order_with_other_dead_letter(checker, letter)),
        (Excuse::HiddenByLease, recent.any(|job| checker.is_interrupted(*job))),
    ])
}

/// Whether the run has had another dead letter that an ordered destination may deliver first. That
/// needs the same ordering key, except on RocketMQ, where many keys share one queue.
fn shares_order_with_other_dead_letter(checker: &Checker<'_>, letter: &DeadLetter) -> bool {
    let key_of = |number: usize| checker.evidence.messages[number].ordering_key.as_ref();
    let Some(key) = key_of(letter.number) else { return false };

    let numbers = checker.histories().flat_map(|history| {
        let redriven = history.calls.iter().filter(|call| call.is_redriven).map(|call| call.number);
        history.dead_letters.iter().map(|it| it.number).chain(redriven)
    });
    let has_shared_queues = checker.features.is_on("rocketmq");
    numbers.filter(|number| has_shared_queues || key_of(*number) == Some(key)).count() > 1
}

fn a_pause_stops_calls(checker: &mut Checker<'_>, history: &History) {
    if !checker.is_order(history) {
        return;
    }

    let journal = checker.journal;
    for call in history.calls.iter().filter(|call| !call.is_redriven) {
        let life = checker.period_since_sent(call.number, call.time());
        let mut pauses = journal.pauses.iter();
        let Some(pause) = pauses.find(|it| it.contains(life.from) && it.contains(life.to)) else {
            continue;
        };
        if !checker.accept(first_of([(Excuse::LostStore, journal.has(Effect::LosesStore, *pause))]))
        {
            checker.fail_call("a message was handled during a confirmed pause", call);
        }
    }
}
