//! How a message waits for a limit, the store or its call. Each such wait answers two questions:
//!
//! - Does the message need its whole [`Slot`] meanwhile? If not, it frees the shared part.
//! - What ends the wait early? A lost lease always does, and [`Until`] says whether a pause or a
//!   shutdown does too. The message is then recalled, and the wait fails.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::select_all;
use tokio::time::timeout;

use crate::leases::LeasedDelivery;
use crate::limits::Slot;
use crate::record::log;
use crate::signals::Signals;

/// The store usually answers within this time. Freeing shared permits for a shorter wait would cost
/// more than it gains, because the message must then queue for them again.
const FREE_SHARED_AFTER: Duration = Duration::from_millis(50);
/// After a recall, work such as a commit gets this long to finish, so that it needn't be repeated.
pub(crate) const GRACE: Duration = Duration::from_secs(1);

/// The error of a wait that was cancelled, because the pump must release the message.
#[derive(Debug)]
pub(crate) struct Recalled;

/// Which of the pump's [`Signals`] ends a wait. A lost lease ends all waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// The wait ends on a drain, or on a pause that has lasted two seconds. A pause doesn't affect
    /// a dead letter that is being redriven.
    PauseOrDrain,
    /// The wait ends on a drain, but not on a pause.
    Drain,
    /// The wait ends only on an abort. This is for a call, and the work that completes it.
    Abort,
}

/// Watches for the recall of one message, or of any message of a batch.
///
/// To recall a message is to cancel the binding's work on it, and to release it. The pump does that
/// after a lost lease, a pause or a shutdown, for example.
#[derive(Clone, Copy)]
pub(crate) struct Recall<'a> {
    subscription: &'a str,
    pub(crate) signals: &'a Signals,
    /// The leases to watch. Empty for a redriven dead letter, whose lease is kept by the redrive
    /// job.
    pub(crate) leases: &'a [Arc<LeasedDelivery>],
    /// The time limit of the message's call. If the lease can't be extended, no call starts unless
    /// this much of the lease is left.
    call_deadline: Duration,
}

impl<'a> Recall<'a> {
    pub(crate) fn new(
        subscription: &'a str,
        signals: &'a Signals,
        leases: &'a [Arc<LeasedDelivery>],
    ) -> Self {
        Self { subscription, signals, leases, call_deadline: Duration::ZERO }
    }

    /// Returns a copy for the call of a handler with this deadline.
    pub(crate) fn with_deadline(self, call_deadline: Duration) -> Self {
        Self { call_deadline, ..self }
    }

    /// Runs a future, unless the message is recalled first.
    ///
    /// Near the end of the lease, the future isn't polled until an extension succeeds. So no call
    /// or commit starts when another host is about to get the message. A call that has already
    /// started keeps running meanwhile, because it runs in another process. If no extension
    /// succeeds, it is aborted shortly before the lease ends.
    pub(crate) async fn run<F: Future>(
        &self,
        until: Until,
        future: F,
    ) -> Result<F::Output, Recalled> {
        let work_ahead = if until == Until::Abort { Duration::ZERO } else { self.call_deadline };
        let mut future = pin!(future);

        loop {
            self.check_leases(work_ahead).await?;

            // Most futures are ready immediately, and need nothing to be watched.
            if let Some(output) = (&mut future).now_or_never() {
                return Ok(output);
            }
            tokio::select! {
                biased;
                output = &mut future => return Ok(output),
                result = Box::pin(self.watch(until, work_ahead)) => result?,
            }
        }
    }

    /// Waits for work such as a commit, which gets [`GRACE`] to finish after a recall.
    pub(crate) async fn run_with_grace<F: Future>(&self, work: F) -> Result<F::Output, Recalled> {
        let mut work = pin!(work);
        match self.run(Until::Abort, &mut work).await {
            Ok(output) => Ok(output),
            Err(Recalled) => timeout(GRACE, work).await.or(Err(Recalled)),
        }
    }

    /// Fails if a running call would be aborted now.
    pub(crate) async fn check_for_abort(&self) -> Result<(), Recalled> {
        if self.signals.abort.is_cancelled() {
            return Err(Recalled);
        }
        self.check_leases(Duration::ZERO).await
    }

    /// Fails if the pump is paused or drains, so that no further call may start.
    pub(crate) fn check(&self) -> Result<(), Recalled> {
        if self.signals.is_releasing() { Err(Recalled) } else { Ok(()) }
    }

    async fn check_leases(&self, work_ahead: Duration) -> Result<(), Recalled> {
        for leased in self.leases {
            if !leased.confirm_time_for(work_ahead).await {
                // It is normal that a lease runs out if its broker can't extend it.
                if leased.is_extendable() {
                    log::lease_lost(self.subscription, leased.message());
                }
                return Err(Recalled);
            }
        }
        Ok(())
    }

    /// Fails when the pause, drain or abort that `until` names occurs. Succeeds when a lease is
    /// near its end or lost, so that the leases must be checked again.
    async fn watch(&self, until: Until, work_ahead: Duration) -> Result<(), Recalled> {
        let Signals { pause, drain, abort, .. } = self.signals;
        let stop = if until == Until::Abort { abort } else { drain };
        let in_doubt = match self.leases {
            [] => {
                stop.cancelled().await;
                return Err(Recalled);
            }
            [only] => only.wait_until_in_doubt(work_ahead).left_future(),
            several => {
                let each = several.iter().map(|it| Box::pin(it.wait_until_in_doubt(work_ahead)));
                select_all(each).map(drop).right_future()
            }
        };

        tokio::select! {
            biased;
            () = stop.cancelled() => Err(Recalled),
            () = pause.wait_until_lasting(), if until == Until::PauseOrDrain => Err(Recalled),
            () = in_doubt => Ok(()),
        }
    }
}

/// Runs the waits of one message.
pub(crate) struct Waiter<'a> {
    pub(crate) recall: Recall<'a>,
    pub(crate) slot: &'a mut Slot,
}

impl Waiter<'_> {
    /// The waiter for an attempt by a handler with this deadline.
    pub(crate) fn with_deadline(&mut self, call_deadline: Duration) -> Waiter<'_> {
        Waiter { recall: self.recall.with_deadline(call_deadline), slot: self.slot }
    }

    /// Waits for work that needs the message's slot, such as its call.
    pub(crate) fn work<F: Future>(
        &self,
        work: F,
    ) -> impl Future<Output = Result<F::Output, Recalled>> {
        self.recall.run(Until::Abort, work)
    }

    /// Waits for something else, such as a delay or another message. Frees the slot's shared
    /// permits.
    pub(crate) async fn idle<F: Future>(
        &mut self,
        until: Until,
        future: F,
    ) -> Result<F::Output, Recalled> {
        let mut future = pin!(future);
        if let Some(output) = (&mut future).now_or_never() {
            return Ok(output);
        }

        self.slot.free_shared();
        self.recall.run(until, future).await
    }

    /// Waits for a request to the store. Becomes [`Self::idle`] if that takes long.
    pub(crate) async fn idle_if_slow<F: Future>(
        &mut self,
        request: F,
    ) -> Result<F::Output, Recalled> {
        let mut request = pin!(request);
        match timeout(FREE_SHARED_AFTER, &mut request).await {
            Ok(output) => Ok(output),
            Err(_) => self.idle(Until::Drain, request).await,
        }
    }
}
