//! Shares the processors among guests. A guest computes only while it holds a slot, and each turn is charged to its
//! tenant.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use crate::meter::Meter;
use crate::sched::{Claim, Gate};
use crate::settings::Limits;
use crate::tenant::Tenant;

/// A call that waited for more than 1/`LATE` of its deadline shows that its tenant has too many calls.
const LATE: u32 = 10;

/// The call exceeded its limit on processor time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CpuSpent;

/// Runs the future of one call. The call holds a slot while it computes, but not while it waits in a host call.
#[derive(Debug)]
pub(crate) struct Paced<'a> {
    tenant: &'a Tenant,
    limits: &'a Limits,
    place: Claim<&'a Gate>,
    pub(crate) meter: Meter,
    /// Whether the call waits in a host call.
    pending: bool,
    /// Whether the call waited too long. This was already reported to its tenant.
    late: bool,
}

impl<'a> Paced<'a> {
    /// Takes the time that the call has already waited.
    pub(crate) fn new(
        tenant: &'a Tenant,
        places: &'a Gate,
        limits: &'a Limits,
        waited: Duration,
    ) -> Self {
        let place = Claim::new(places, tenant.id);
        let meter = Meter::after(waited);
        Self { tenant, limits, place, meter, pending: false, late: false }
    }

    pub(crate) fn is_late(&self) -> bool {
        self.late
    }

    /// Waits until the call gets a slot for the first time.
    pub(crate) async fn first_turn(&mut self) {
        poll_fn(|cx| {
            let polled = self.place.poll_take(cx);
            if polled.is_pending() {
                self.meter.wait(self.place.short());
            }
            polled
        })
        .await;
        self.meter.start();
        self.note_lateness();
    }

    /// Runs the future until it ends or exceeds its processor time. Can be dropped at any time.
    pub(crate) async fn run<F: Future>(&mut self, future: F) -> Result<F::Output, CpuSpent> {
        let mut future = pin!(future);
        poll_fn(|cx| self.turn(future.as_mut(), cx)).await
    }

    /// Records the last wait of a call that was aborted at its deadline.
    pub(crate) fn cut(&mut self) {
        self.meter.end();
        self.note_lateness();
    }

    fn turn<F: Future>(
        &mut self,
        future: Pin<&mut F>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<F::Output, CpuSpent>> {
        self.resume();
        if self.place.poll_take(cx).is_pending() {
            self.meter.wait(self.place.short());
            return Poll::Pending;
        }
        let turn = self.meter.turn(future, cx);
        self.note_lateness();
        let ends = turn.polled.is_ready() || self.is_spent();
        if !ends && turn.yielded {
            self.place.tick(turn.used, cx.waker());
            return Poll::Pending;
        }
        self.place.give_back(turn.used);
        self.pending = !ends;
        if self.pending {
            self.tenant.demand.pend();
        } else if turn.polled.is_pending() {
            return Poll::Ready(Err(CpuSpent));
        }
        Poll::Ready(Ok(ready!(turn.polled)))
    }

    fn is_spent(&self) -> bool {
        self.limits.cpu.is_some_and(|cpu| self.meter.cpu > cpu)
    }

    fn note_lateness(&mut self) {
        if !self.late && self.meter.waited > self.limits.deadline / LATE {
            self.late = true;
            self.tenant.late();
        }
    }

    fn resume(&mut self) {
        if std::mem::take(&mut self.pending) {
            self.tenant.demand.resume();
        }
    }
}

impl Drop for Paced<'_> {
    fn drop(&mut self) {
        self.resume();
    }
}
