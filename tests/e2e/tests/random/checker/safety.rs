//! Checks the promise that no message is acknowledged or removed before its work is safe.
//!
//! Each call of the test's handler may write a row and publish an event.

use jiff::Timestamp;
use std::collections::HashMap;

use super::excuses::{Excuse, first_of};
use super::{Checker, NOTICE_SECONDS};
use crate::evidence::History;
use crate::journal::Effect;
use crate::protocol::{Call, Failure};

pub(super) fn check(checker: &mut Checker<'_>) {
    for history in checker.histories() {
        // Skip this check if the run gave up before its last step. Such a run has already failed,
        // and the messages still in its sources would look lost.
        if checker.journal.is_complete {
            nothing_is_lost(checker, history);
        }
        failed_calls_publish_nothing(checker, history);
        replies_stay_with_their_calls(checker, history);
        headers_arrive_as_sent(checker, history);
        if checker.features.has_manual_transactions {
            only_own_commits_stay(checker, history);
        } else {
            failed_calls_commit_nothing(checker, history);
        }
    }
    new_work_has_new_identities(checker);
    keys_stay_in_order(checker);
    background_work_is_done_or_reported(checker);

    let accounts = &checker.evidence.wrong_accounts;
    if !accounts.is_empty() {
        checker.fail_run("transactions were committed in part", format!("accounts {accounts:?}"));
    }
}

fn nothing_is_lost<'a>(checker: &mut Checker<'a>, history: &'a History) {
    let is_dead_letter = |number| history.dead_letters.iter().any(|it| it.number == number);
    let needs_event = checker.features.publishes && checker.is_order(history);

    let Some(applied) = checker.applied(history).first() else {
        for message in history.messages.iter().filter(|message| message.is_confirmed) {
            if !is_dead_letter(message.body.number) {
                let what = "a message is neither handled nor a dead letter";
                checker.fail(what, message.body.number, &history.handler);
            }
        }
        return;
    };

    let can_be_redriven = checker.applied(history).iter().any(|call| is_dead_letter(call.number));
    if needs_event && history.events.is_empty() && !can_be_redriven {
        checker.fail_call("a message is gone, but its event is missing", applied);
    }
}

/// Checks the sender's header in dead letters, and in the events to which the handler forwards it.
fn headers_arrive_as_sent(checker: &mut Checker<'_>, history: &History) {
    let events = history.events.iter().map(|it| (it.call.number, &it.key));
    let dead_letters = history.dead_letters.iter().map(|it| (it.number, &it.key));
    for (number, key) in events.chain(dead_letters) {
        if *key != Some(checker.evidence.messages[number].key.to_string()) {
            checker.fail("a sender's header was lost or changed", number, &history.handler);
        }
    }
}

fn replies_stay_with_their_calls(checker: &mut Checker<'_>, history: &History) {
    if history.reused_sockets > 0 {
        checker.figures.add("calls on a reused socket", history.reused_sockets);
    }
    for call in &history.foreign_replies {
        checker.fail_call("a call has read another call's reply from its socket", call);
    }
}

/// Each successful call leaves background work in its instance. Checks that a host has done that
/// work before a clean stop, or has reported its loss. An instance holds the work of at most one
/// call, so each loss needs a separate report.
fn background_work_is_done_or_reported(checker: &mut Checker<'_>) {
    for work in &checker.evidence.clean_stops {
        checker.figures.add("background work done before a stop", work.done);
        let reported = work.lost.len().min(work.reported);
        let aborted = (work.lost.len() - reported).min(work.aborted);
        checker.figures.add_excuse(Excuse::ReportedLoss, reported);
        checker.figures.add_excuse(Excuse::AbortedCall, aborted);
        if work.lost.len() > reported + aborted {
            for call in &work.lost {
                checker.fail_call("background work was lost without a report", call);
            }
        }
    }
}

/// Checks that only a call that acknowledges has its transaction committed (rule T-1).
fn failed_calls_commit_nothing(checker: &mut Checker<'_>, history: &History) {
    for row in history.rows.iter().filter(|row| !history.successes.contains(row)) {
        checker.fail_call("a call that didn't acknowledge has committed", row);
    }
}

/// With manual transactions, checks that exactly the handler's own commits stay (rule T-8).
fn only_own_commits_stay(checker: &mut Checker<'_>, history: &History) {
    for call in history.own_commits.iter().filter(|call| !history.rows.contains(call)) {
        checker.fail_call("a handler's own commit was undone", call);
    }

    for row in &history.rows {
        if matches!(row.failure, Some(Failure::Commit | Failure::Connection)) {
            checker.fail_call("a transaction that its handler didn't commit has stayed", row);
        } else if row.failure.is_some() {
            checker.figures.add("commits of failed calls", 1);
        }
    }
}

/// Checks that only a successful call has its event published (rule P-1).
fn failed_calls_publish_nothing<'a>(checker: &mut Checker<'a>, history: &'a History) {
    for event in &history.events {
        if !checker.applied(history).contains(&event.call) {
            checker.fail_call("a call that failed has published", &event.call);
        }
    }
}

/// Checks that the events of different messages or handlers have different idempotency keys.
/// Otherwise a receiver would drop the second event as a repeat (rule P-3).
fn new_work_has_new_identities(checker: &mut Checker<'_>) {
    let mut owners = HashMap::new();
    for (owner, history) in &checker.evidence.histories {
        for event in &history.events {
            if *owners.entry(&event.identity).or_insert(owner) != owner {
                checker.fail_call("an event has the identity of another", &event.call);
            }
        }
    }
}

/// Checks that a handler gets a message only after its first success with each earlier message of
/// the same ordering key (rule S-6).
fn keys_stay_in_order(checker: &mut Checker<'_>) {
    for handler in checker.features.handlers {
        let mut latest: HashMap<&str, &Call> = HashMap::new();

        for message in checker.evidence.messages.iter().filter(|message| message.is_confirmed) {
            let Some(key) = &message.ordering_key else { continue };
            let history = checker.evidence.history(message.body.number, handler);
            let is_own = |call: &&Call| call.number == message.body.number && !call.is_redriven;

            if let (Some(earlier), Some(first)) =
                (latest.get(&**key), history.calls.iter().find(is_own))
                && first.began_at < earlier.began_at
            {
                report_overtaking(checker, earlier, first);
            }
            if let Some(success) = history.successes.iter().find(is_own) {
                latest.insert(key, success);
            }
        }
    }
}

/// Whether Pub/Sub's emulator may have pushed this call's message ahead of the `earlier` one.
///
/// It pushes a key's later messages to a stream, although an earlier one is still leased or delayed,
/// if that one went to a pull or to a stream that has ended. `stream/overtaking.rs` in that broker's
/// tests shows both with a raw client. A host pulls while deferrals would clog its stream, and opens
/// another stream when its concurrency changes.
pub(super) fn may_emulator_lose_order(checker: &Checker<'_>, earlier: usize, later: &Call) -> bool {
    let evidence = checker.evidence;
    // Allow a margin, because the proxy records an end a little before or after the emulator does.
    let wait = checker.period_since_sent(earlier, later.time());
    let around = wait.widen(NOTICE_SECONDS, NOTICE_SECONDS);
    let has_any = |ends: &[Timestamp]| ends.iter().any(|end| around.contains(*end));

    // Within one host, the order of pulled and pushed messages is the host's job.
    let mut calls =
        checker.features.handlers.iter().flat_map(|it| &evidence.history(earlier, it).calls);
    let is_on_other_host = calls.any(|it| it.host != later.host);
    has_any(&evidence.stream_ends) || (is_on_other_host && has_any(&evidence.pulls_between_streams))
}

/// Fails the run because `later` overtook `earlier`, unless a host had lost its lease, or a
/// bug in Pub/Sub's emulator explains it.
fn report_overtaking(checker: &mut Checker<'_>, earlier: &Call, later: &Call) {
    let has_lost_order = may_emulator_lose_order(checker, earlier.number, later);
    let life = checker.period_since_sent(earlier.number, earlier.time());
    let excuse = first_of([
        (Excuse::IsolatedHost, checker.journal.has(Effect::Isolates, life)),
        (Excuse::EndedStream, has_lost_order),
    ]);
    if !checker.accept(excuse) {
        let what = "a later message overtook an earlier one with its key";
        checker.fail_call(what, earlier);
        checker.fail_call(what, later);
    }
}
