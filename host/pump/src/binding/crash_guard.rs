//! Stops messages that keep killing the host (C-17).

use futures_util::FutureExt;
use pumphouse_contract::decide::MAX_UNFINISHED_CALLS;
use pumphouse_contract::store::{Change, CommitResult, Key, KeyKind};

use super::{Attempt, Binding, Detour, Input, MustRelease, TryResult, wait_for_others};
use crate::settings::CrashGuard;

impl Binding {
    /// The crash guard, if this message is suspect.
    pub(super) fn crash_guard_for(&self, input: &impl Input) -> Option<&CrashGuard> {
        let guard = self.settings.crash_guard.as_ref()?;
        let is_suspect = self.subscription.settings.policy.budget.is_exceeded_by(input.count());
        (is_suspect && !input.info().is_dead_letter).then_some(guard)
    }

    /// Calls the handler with a suspect message, or rejects the message if it has killed the host
    /// too often (C-17).
    pub(super) async fn call_suspect(
        &self,
        guard: &CrashGuard,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> TryResult {
        let (store, state) = (&self.store, &*guard.state);
        let name = input.message().id.clone();
        let key = Key { kind: KeyKind::Suspect, scope: guard.scope.clone(), name };

        let read = async {
            let lease = store.lease_unless_handled(state, &key).await;
            (lease, store.retry(|| state.unfinished_calls(&key)).await)
        };
        let (lease, unfinished) = store.before_call(input, &mut attempt.slot, read).await?;
        let lease = lease.ok_or(MustRelease)?; // nobody marks a key of this kind
        if unfinished >= MAX_UNFINISHED_CALLS {
            // The last of these calls may have committed.
            self.look_for_mark(input, attempt).await?;
        }
        if let Some(rejection) = self.check_admission(input, unfinished) {
            return Ok(rejection);
        }

        let lock = guard.suspect_lock.clone().lock_owned();
        let lock = match unfinished {
            0 => None,
            _ => Some(wait_for_others(input, &mut attempt.slot, lock).await?),
        };

        let instance = self.wait_for_instance(input, attempt).await?;
        let began = Change::UnfinishedCalls(unfinished + 1);
        if state.commit(&lease, began).await != Ok(CommitResult::Stored) {
            drop(instance);
            // The store may have counted the call although it reported an error.
            let undo = async {
                let before = Change::UnfinishedCalls(unfinished);
                let _ = store.retry(|| state.commit(&lease, before)).await;
                store.wait_and_check(state).await;
            };
            store.before_call(input, &mut attempt.slot, undo).await?;
            return Err(Detour::StartAgain);
        }

        attempt.suspect_lock = lock;
        let tried = self.call(instance, input, attempt).await;
        let _lock = attempt.suspect_lock.take();

        // If this fails or the lease is lost, the call counts as unfinished. That alone doesn't
        // reject the message.
        let ended = store.retry(|| state.commit(&lease, Change::UnfinishedCalls(0))).map(drop);
        let _ = store.after_call(input, &mut attempt.slot, ended).await;
        tried
    }
}
