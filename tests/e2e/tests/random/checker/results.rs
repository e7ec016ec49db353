//! A result says what happened, and a redrive does only what is missing. The rules in `state.rs`
//! notice if a redrive does more.

use super::{Checker, RECOVERY_SECONDS};
use crate::evidence::History;
use crate::journal::{Effect, Redriven};
use crate::protocol::{PERMANENT, TEMPORARY};

pub(super) fn check(checker: &mut Checker<'_>) {
    for history in checker.histories() {
        a_discard_removes_only_its_selection(checker, history);
        the_last_redrive_repairs_everything(checker, history);
        a_pause_stops_calls(checker, history);
    }

    for Redriven { number, handler } in &checker.journal.redriven {
        let history = checker.evidence.history(*number, handler);
        if !checker.applied(history).iter().any(|call| call.number == *number) {
            checker.fail("a redrive said `handled`, but the handler didn't", *number, handler);
        }
    }

    for (period, output) in &checker.journal.failed_commands {
        if !checker.is_interrupted(*period) {
            checker.fail_run("a command failed without a fault", output.clone());
        }
    }
}

fn a_discard_removes_only_its_selection(checker: &mut Checker<'_>, history: &History) {
    for saved in history.dead_letters.iter().filter(|it| it.is_saved) {
        if saved.error.as_deref() != Some(PERMANENT) {
            checker.fail("a discard removed what it didn't select", saved.number, &history.handler);
        }
    }
}

fn the_last_redrive_repairs_everything<'a>(checker: &mut Checker<'a>, history: &'a History) {
    let Some(last) = checker.journal.steps.last().filter(|step| step.name == "finish") else {
        return;
    };
    // A dead letter that keeps failing holds back the later ones of its key.
    if checker.features.is_ordered || !checker.applied(history).is_empty() {
        return;
    }

    for left in history.dead_letters.iter().filter(|it| it.error.as_deref() == Some(TEMPORARY)) {
        // The operator doesn't tell a redrive the new name of a handler.
        let life = checker.life_until(left.number, last.period.to).widen(RECOVERY_SECONDS, 0);
        if !checker.journal.has(Effect::Renames, life) && !checker.is_interrupted(last.period) {
            checker.fail(
                "a redrive left a message that would succeed",
                left.number,
                &history.handler,
            );
        }
    }
}

fn a_pause_stops_calls(checker: &mut Checker<'_>, history: &History) {
    if !checker.is_order(history) {
        return;
    }

    let journal = checker.journal;
    for call in history.calls.iter().filter(|call| !call.is_redriven) {
        let life = checker.life_until(call.number, call.time());
        let mut pauses =
            journal.pauses.iter().filter(|it| it.contains(life.from) && it.contains(life.to));
        if pauses.any(|pause| !journal.has(Effect::LosesStore, *pause)) {
            checker.fail_call("a message was handled during a confirmed pause", call);
        }
    }
}
