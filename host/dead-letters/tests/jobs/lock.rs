//! Tests a job that loses its lock on the destination. `tests/store` covers jobs on two hosts, and
//! that the store's index refuses the writes of a job without the lock.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use pumphouse_contract::DeadLetterResult;
use pumphouse_contract::DeadLetterResult::{Failed, NotRemoved};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{
    Change, CommitResult, IdHash, Key, KeyKind, KeyLock, KeyStore, LockResult, StoreResult,
};
use pumphouse_store::dead_letters::EntryState::{Resolved, Waiting};
use pumphouse_store::dead_letters::{EntryState, Operation, Redrive, Via};

use crate::host::{Host, job};
use crate::redrive;

/// A made-up lock, for writing to the index directly. SQLite's index accepts any lock.
pub(crate) fn any_lock() -> KeyLock {
    let key = Key { kind: KeyKind::Destination, scope: "".into(), name: "dead".into() };
    KeyLock::new(key, 0, || ())
}

/// Wraps the real store, and reports every lock as lost after `commits_left` commits. A job calls
/// `commit` each time that it confirms its lock.
pub(crate) struct ExpiringLocks {
    inner: Arc<dyn KeyStore>,
    commits_left: AtomicUsize,
}

impl ExpiringLocks {
    pub(crate) fn new(inner: Arc<dyn KeyStore>) -> Self {
        Self { inner, commits_left: usize::MAX.into() }
    }
}

impl KeyStore for ExpiringLocks {
    fn lock<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LockResult> {
        self.inner.lock(key)
    }

    fn commit<'a>(&'a self, lock: &'a KeyLock, change: Change) -> StoreResult<'a, CommitResult> {
        match self.commits_left.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1)) {
            Ok(_) => self.inner.commit(lock, change),
            Err(_) => Box::pin(async { Ok(CommitResult::LockLost) }),
        }
    }

    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash> {
        self.inner.first_id(key, id, ttl)
    }

    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32> {
        self.inner.unfinished_calls(key)
    }

    fn check(&self) -> StoreResult<'_, ()> {
        self.inner.check()
    }

    fn has_failed(&self) -> bool {
        self.inner.has_failed()
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        self.inner.flush()
    }
}

/// The dead letter's state in the index, the number of calls and publishes, the depth of the
/// destination, and the job's result.
type Effects = (Option<EntryState>, u64, u64, Option<DeadLetterResult>);

/// Runs a job for one dead letter repeatedly, and makes it lose its lock one step later each time,
/// until the job succeeds. Returns the effects of the failed runs, without repeats.
async fn effects_of_losing_the_lock(operation: Operation) -> Vec<Effects> {
    let mut effects = Vec::new();
    for commits in 0.. {
        let host = Host::start().await;
        host.reject_elsewhere(None, "a").await;
        host.state.commits_left.store(commits, SeqCst);

        let status = host.run(job(operation.clone(), &[])).await;
        if status.is_success() {
            break;
        }
        assert!(status.errors[0].starts_with("dead: the job lost its lock"), "{status:?}");

        let state = host.index.page(None, None, 1).await.unwrap().pop().map(|entry| entry.state);
        let redrives = host.handler.calls().len() as u64 + host.depth("work");
        effects.push((
            state,
            redrives,
            host.depth("dead"),
            status.results.first().map(|it| it.result),
        ));
    }

    effects.dedup();
    effects
}

#[tokio::test]
async fn a_pass_that_has_lost_its_lock_calls_publishes_and_removes_nothing() {
    let publish = Operation::Redrive(Redrive { via: Via::Source, ..Redrive::default() });

    for (operation, redrives) in [(redrive(), 1), (publish, 1), (Operation::Discard, 0)] {
        let expected =
            [(Some(Waiting), 0, 1, Some(Failed)), (Some(Resolved), redrives, 1, Some(NotRemoved))];
        assert_eq!(effects_of_losing_the_lock(operation).await, expected);
    }
}

#[tokio::test]
async fn a_job_for_one_dead_letter_does_not_forget_the_leases_of_a_dead_host() {
    let host = Host::start().await;
    let entry = host.reject(None, "a").await;
    // A host that dies during a job leaves a flag in the index, which says that its leases may
    // still hide messages. This sets the flag, and returns its previous value. Only a job for all
    // dead letters may clear the flag before those leases end, because only that job waits for all
    // hidden messages.
    let mark_as_leased =
        async || host.index.set_leased(&any_lock(), "dead".into(), true).await.unwrap();
    mark_as_leased().await;

    host.results(job(redrive(), &[&entry])).await;
    assert!(mark_as_leased().await);

    host.results(job(redrive(), &[])).await;
    assert!(!mark_as_leased().await);
}
