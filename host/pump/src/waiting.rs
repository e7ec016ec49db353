//! Extends the lease of a message while it waits (C-18).

use std::pin::pin;
use std::time::Duration;

use futures_util::FutureExt;
use pumphouse_contract::ports::{Call, SettleFailure};
use pumphouse_contract::{Delivery, Fault, Mono};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::inject::LANE_INTERVAL;
use crate::process::Job;
use crate::pump::Inner;

/// Delay between failed attempts to extend a lease.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The message must return to its source, because the pump stops or its lease can't be kept.
#[derive(Debug)]
pub(crate) struct MustRelease;

impl Inner {
    /// Waits until the handler can be called.
    pub(crate) async fn wait_for_instance(
        &self,
        job: &mut Job<'_>,
    ) -> Result<Result<Box<dyn Call>, Fault>, MustRelease> {
        let Job { delivery, slot, version, .. } = job;
        let ready = async {
            self.capacity.prepare_call(slot).await;
            version.ready().await
        };
        self.wait_before_call(delivery, ready).await
    }

    /// Waits while the pump is paused. Cancel-safe.
    pub(crate) async fn wait_until_resumed(&self) {
        while self.is_paused() {
            let resumed = self.resumed.notified();
            if self.is_paused() {
                resumed.await;
            }
        }
    }

    /// Keeps a message during a pause. Dead letters with its ordering key can be redriven meanwhile.
    pub(crate) async fn hold_until_resumed(
        &self,
        delivery: &mut Delivery,
    ) -> Result<(), MustRelease> {
        let key = self.lane_of(&delivery.message);
        key.iter().for_each(|key| self.lanes.set_idle(key));
        let resumed = self.wait_before_call(delivery, self.wait_until_resumed()).await;
        let mut lane = pin!(async {
            while key.as_ref().is_some_and(|key| !self.lanes.take_idle(key)) {
                sleep(LANE_INTERVAL).await;
            }
        });
        if resumed.is_err() || self.wait_before_call(delivery, &mut lane).await.is_err() {
            lane.await;
            return Err(MustRelease);
        }
        Ok(())
    }

    /// Waits for other messages. Lends the slot, because they may need it.
    pub(crate) async fn wait_for_others<T>(
        &self,
        job: &mut Job<'_>,
        others: impl Future<Output = T>,
    ) -> Result<T, MustRelease> {
        let mut others = pin!(others);
        if let Some(output) = (&mut others).now_or_never() {
            return Ok(output);
        }
        job.slot.lend();
        self.wait_before_call(job.delivery, others).await
    }

    /// Waits for a future before the handler's call. Fails at shutdown.
    pub(crate) async fn wait_before_call<T>(
        &self,
        delivery: &mut Delivery,
        future: impl Future<Output = T>,
    ) -> Result<T, MustRelease> {
        let lease = &self.subscription.settings.lease;
        let needed = if self.subscription.source.capabilities().extends_lease {
            lease.needed_to_settle()
        } else {
            lease.needed_to_start()
        };
        self.keep_lease(delivery, needed, &self.drain, future).await
    }

    /// Waits for a future during the handler's call or after it. Fails when a shutdown aborts calls.
    ///
    /// A call may wait for a processor before its deadline starts, so it can outlast the original lease.
    pub(crate) async fn wait_during_call<T>(
        &self,
        delivery: &mut Delivery,
        future: impl Future<Output = T>,
    ) -> Result<T, MustRelease> {
        let needed = self.subscription.settings.lease.needed_to_settle();
        self.keep_lease(delivery, needed, &self.abort, future).await
    }

    /// Waits for a future, and extends the lease whenever less than `needed` remains.
    async fn keep_lease<T>(
        &self,
        delivery: &mut Delivery,
        needed: Duration,
        stop: &CancellationToken,
        future: impl Future<Output = T>,
    ) -> Result<T, MustRelease> {
        let mut future = pin!(future);
        loop {
            let spare = delivery.lease.left(self.now()).saturating_sub(needed);
            if spare.is_zero() {
                Box::pin(self.extend_lease(delivery)).await?;
                continue;
            }
            // Most futures are ready immediately and need no timer.
            if let Some(output) = (&mut future).now_or_never() {
                return Ok(output);
            }
            tokio::select! {
                biased;
                output = &mut future => return Ok(output),
                () = stop.cancelled() => return Err(MustRelease),
                () = sleep(spare) => {}
            }
        }
    }

    /// Extends a message's lease. Retries until the lease ends.
    async fn extend_lease(&self, delivery: &mut Delivery) -> Result<(), MustRelease> {
        let source = &self.subscription.source;
        let lease = &self.subscription.settings.lease;
        let capabilities = source.capabilities();
        // On SQS, the maximum counts from the receive; on Pub/Sub, from each extension.
        let latest_end = if capabilities.delay_counts_from_receive {
            delivery.lease.received.plus(capabilities.max_lease)
        } else {
            Mono(Duration::MAX)
        };
        while capabilities.extends_lease && !delivery.lease.left(self.now()).is_zero() {
            let until = self.now().plus(lease.length());
            if until > latest_end {
                break;
            }
            let request = source.extend(delivery.receipt.clone(), lease.length());
            match timeout(lease.settle_timeout, request).await {
                Ok(Ok(())) => {
                    delivery.lease.until = until;
                    return Ok(());
                }
                Ok(Err(error)) if error.failure != SettleFailure::Retry => break,
                Ok(Err(_)) | Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
        Err(MustRelease)
    }
}
