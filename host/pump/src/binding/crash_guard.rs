//! Stops messages that keep killing the host (C-17).
//!
//! A message's last allowed call should end in an ack or a rejection. If the message comes again,
//! the host may have died during that call, so the message is suspect. Before each call of a
//! suspect, the guard increases a counter in the store, and afterwards resets it. So the counter
//! says how many calls never ended. After three such calls, the message is rejected.

use pumphouse_contract::store::{Change, CommitResult, Key, KeyKind};
use pumphouse_contract::{Admission, admit};

use super::attempt::Attempt;
use super::call::Caller;
use super::call_end::{CallEnd, NoCall};
use super::store::StoreClient;
use crate::incoming::Incoming;
use crate::settings::{CrashGuard, Subscription};
use crate::waiter::{Recalled, Until};

pub(super) fn is_suspect(subscription: &Subscription, incoming: &Incoming<'_>) -> bool {
    subscription.settings.policy.budget.is_exceeded_by(incoming.count) && !incoming.is_dead_letter
}

/// Calls the handler with a suspect message, unless it has killed the host too often.
///
/// After a finished call, the caller must call [`reset_counter`]. This function leaves that
/// to the caller, because the reset blocks while the store is down, and the call's result should be
/// recorded first.
pub(super) async fn call_suspect(
    guard: &CrashGuard,
    client: &StoreClient,
    caller: &Caller,
    attempt: &mut Attempt<'_>,
) -> Result<Result<CallEnd, NoCall>, Recalled> {
    let (store, incoming) = (&*guard.store, attempt.incoming);
    let name = incoming.message.id.clone();
    let key = Key { kind: KeyKind::Suspect, scope: guard.scope.clone(), name };

    let read = async {
        let lock = client.lock_unless_marked(store, &key).await;
        (lock, client.retry(|| store.unfinished_calls(&key)).await)
    };
    let (lock, unfinished) = client.before_call(&mut attempt.waiter, read).await?;
    let lock = lock.ok_or(Recalled)?; // can't fail: nobody marks a key of this kind
    let set_counter = |calls| store.commit(&lock, Change::UnfinishedCalls(calls));

    if let Admission::Reject(reason, cause) = admit(incoming.decode_error(), unfinished) {
        // The last unfinished call may have committed before the host died, and the message must
        // not be rejected then. To find out, begin a transaction: `begin` returns an error with the
        // message's mark if there is one.
        if let Some(database) = &caller.committer.database
            && database.has_marks()
            && let Err(why) = attempt.waiter.idle(Until::Drain, database.begin(incoming)).await?
        {
            return Ok(Err(why));
        }
        return Ok(Err(NoCall::CrashesHosts(reason, cause)));
    }

    // A crash leaves an unfinished call for every suspect that was running. Call such messages one
    // at a time, so that the next crash counts only against the one that causes it.
    let mut suspect_lock = None;
    if unfinished > 0 {
        let turn = guard.suspect_lock.clone().lock_owned();
        suspect_lock = Some(attempt.waiter.idle(Until::Drain, turn).await?);
    }

    let prepared = match caller.prepare(attempt).await? {
        Ok(prepared) => prepared,
        Err(why) => return Ok(Err(why)),
    };
    if set_counter(unfinished + 1).await != Ok(CommitResult::Stored) {
        drop(prepared);
        // The store may have counted the call although it reported an error.
        let undo = async {
            let _ = client.retry(|| set_counter(unfinished)).await;
            client.wait_and_check(store).await;
        };
        client.before_call(&mut attempt.waiter, undo).await?;
        return Ok(Err(NoCall::LockUnconfirmed));
    }

    attempt.suspect_lock = suspect_lock; // so that a long wait for a destination can unlock it
    attempt.counter_lock = Some(lock);
    let end = caller.call(prepared, attempt).await;

    // The host has survived, even if the call was aborted or interrupted.
    if !matches!(&end, Ok(Ok(end)) if end.is_finished()) {
        reset_counter(guard, client, attempt).await;
    }
    end
}

/// Records that the suspect's call has ended, by resetting its counter. If that fails, the call
/// counts as unfinished, but it takes three such calls to reject a message.
pub(super) async fn reset_counter(
    guard: &CrashGuard,
    client: &StoreClient,
    attempt: &mut Attempt<'_>,
) {
    let Some(lock) = attempt.counter_lock.take() else { return };
    let reset = client.retry(|| guard.store.commit(&lock, Change::UnfinishedCalls(0)));
    let _ = client.after_call(&mut attempt.waiter, reset).await;
    attempt.suspect_lock = None;
}
