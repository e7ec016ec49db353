//! Every reason for which the checker accepts evidence that would otherwise break a promise.
//!
//! A check first finds such evidence, and only then looks for an excuse. An excuse must be about
//! that message and that time. Each use is counted, so a run's figures show how much it has excused.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Excuse {
    /// A fault came between a call and the broker's confirmation of its outcome.
    LostOutcome,
    /// A fault delayed or aborted a call, or made a command fail.
    Fault,
    /// A step killed or froze the worker.
    WorkerFault,
    /// A reload or a pause released the message.
    Release,
    /// A host was cut off, so it missed a change, or went on with a lease that it had lost.
    IsolatedHost,
    /// The machine was so busy that the call got no processor (rule C-18).
    Starved,
    /// The host aborted the call for lack of memory or connections (rule C-18).
    AbortedCall,
    /// A call that should have answered ran until its deadline.
    MissedDeadline,
    /// A deadline passed in a frozen process, before the handler could log its call.
    DeadlineWhileFrozen,
    /// The host was killed during three calls for the message (rule C-17).
    KilledHosts,
    /// The message ended its database connection, and RocketMQ's lease ran out before the host
    /// could tell that from an outage (rule T-4).
    TakenForOutage,
    /// A step made the destination refuse the message's event.
    RefusedEvent,
    /// The mark of the original had expired when its duplicate came.
    ExpiredMark,
    /// A step emptied the store.
    LostStore,
    /// Another host got the message, and the hosts don't share a store.
    SeparateStores,
    /// The handler got a new name, and its records belong to the old one.
    Renamed,
    /// Pub/Sub's emulator lost a key's order when a stream or a pull ended.
    EndedStream,
    /// A redrive with `--via source` published a new message, which may join a batch (rule B-3).
    RedriveViaSource,
    /// A redrive could repeat the HTTP write of the failed call, so it needs `--force` (rule T-9).
    NeedsForce,
    /// An earlier dead letter in an ordered destination hid this one from a job.
    HiddenByOrder,
    /// An interrupted job still had the lease of the dead letter.
    HiddenByLease,
    /// A shutdown failed while the message waited for its delay.
    FailedShutdown,
    /// The message's call had a fault, so its backoff replaced the delay that it asked for.
    BackoffAfterFault,
    /// A host stopped just when the message was due, and had received it already (rule C-18).
    RestartWhenDue,
    /// The host reported that background work was lost.
    ReportedLoss,
}

/// The first excuse that applies.
pub(super) fn first_of<const N: usize>(candidates: [(Excuse, bool); N]) -> Option<Excuse> {
    candidates.into_iter().find_map(|(excuse, applies)| applies.then_some(excuse))
}
