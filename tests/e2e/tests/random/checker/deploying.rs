//! Checks the promise that deploying and rolling back are safe, also during faults.

use super::excuses::{Excuse, first_of};
use super::{Checker, moment};
use crate::journal::{Effect, HandlerChange};
use crate::protocol::Call;

pub(super) fn check(checker: &mut Checker<'_>) {
    if !checker.features.takes_uploads {
        return;
    }

    for history in checker.histories() {
        let changes = checker.journal.versions.iter().filter(|it| it.handler == history.handler);
        let changes: Vec<&HandlerChange> = changes.collect();
        for call in &history.calls {
            a_replaced_version_gets_no_new_messages(checker, &changes, call);
            if !call.has_own_setting {
                checker.fail_call("a version ran without its setting", call);
            }
        }
    }
}

/// Once a deployment or rollback has exited with code 0, a message that is sent later must never
/// reach an earlier version. This check uses the version that the handler itself logged, so it
/// doesn't rely on a host's status.
fn a_replaced_version_gets_no_new_messages(
    checker: &mut Checker<'_>,
    changes: &[&HandlerChange],
    call: &Call,
) {
    let life = checker.period_since_sent(call.number, call.time());
    let oldest = changes.iter().rposition(|it| it.is_confirmed && it.period.to < life.from);

    let mut possible =
        changes[oldest.unwrap_or(0)..].iter().take_while(|it| it.period.from < life.to);
    let is_possible = possible.any(|it| it.version.is_none_or(|version| version == call.version));
    let is_isolated = checker.is_affected(Effect::Isolates, moment(call.time()));
    if !is_possible && !checker.accept(first_of([(Excuse::IsolatedHost, is_isolated)])) {
        checker.fail_call("a message reached a version that was replaced", call);
    }
}
