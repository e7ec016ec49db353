//! One call in a worker.

use std::collections::{BTreeMap, HashMap};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use pumphouse_contract::ports::Effects;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::AbortHandle;
use tokio_util::task::AbortOnDropHandle;

use super::connection::{flush, send};
use super::proxies::{CallProxy, LimiterProxy, ParentSpanProxy, REPORT_DELAY, TransactionProxy};
use crate::engine::Profile;
use crate::executor::{Code, GuestCall, Instance};
use crate::guest::Services;
use crate::protocol::{Answer, CallData, Event, Id, MAX_START_DELAY, Setup};
use crate::schedule::{ComputingCalls, FairSemaphore, Permit, TimeSlicer};
use crate::settings::TenantLimits;
use crate::util::monotonic_time;

/// The id of a worker's only tenant.
const TENANT: usize = 0;

/// Holds an instance between its calls, with its place in the engine's pool.
pub(super) type InstanceCell = Mutex<Option<(Instance, OwnedSemaphorePermit)>>;

/// The objects that a call names.
pub(super) struct CallObjects {
    pub(super) code: Arc<Code>,
    pub(super) services: Arc<Services>,
    pub(super) instance: Arc<InstanceCell>,
}

/// The running calls, and what they share.
pub(super) struct Calls {
    runtime: Handle,
    running: Mutex<HashMap<Id, AbortHandle>>,
    processors: FairSemaphore,
    limiter: Arc<LimiterProxy>,
    /// The host limits the instances too, but it reuses the slot of a cancelled call before this
    /// process has dropped the instance.
    pools: BTreeMap<Profile, Arc<Semaphore>>,
}

impl Calls {
    pub(super) fn new(setup: &Setup, runtime: Handle) -> Arc<Self> {
        let processors = FairSemaphore::for_cpu(setup.threads);
        let limits = TenantLimits { max_running: setup.max_running, ..TenantLimits::default() };
        processors.set_tenant(TENANT, &limits);

        let limiter = Arc::new(LimiterProxy::default());
        runtime.spawn(limiter.clone().report_changes());

        let new_pool = |profile| (profile, Semaphore::new(setup.pools.instances(profile)).into());
        let pools = [Profile::Lean, Profile::Heavy, Profile::Composed].map(new_pool).into();
        Arc::new(Self { runtime, running: Mutex::default(), processors, limiter, pools })
    }

    pub(super) fn start(self: &Arc<Self>, id: Id, data: CallData, objects: CallObjects) {
        let guard = AnswerGuard { calls: self.clone(), id, answer: None };
        // Locked first, so that the call can't remove itself before it is added.
        let mut running = self.running.lock();
        running.insert(id, self.runtime.spawn(guard.run(data, objects)).abort_handle());
    }

    /// Tells the host how many of a version's calls compute, until the handle is dropped.
    pub(super) fn report_computing(
        &self,
        version: Id,
        computing: Arc<ComputingCalls>,
    ) -> AbortOnDropHandle<()> {
        let reports = computing.report_changes(REPORT_DELAY, move |calls| {
            send(&Event::Computing { version, calls });
        });
        AbortOnDropHandle::new(self.runtime.spawn(reports))
    }

    pub(super) fn cancel(&self, id: Id) {
        let call = self.running.lock().remove(&id);
        call.inspect(AbortHandle::abort);
    }

    async fn run(&self, id: Id, data: CallData, objects: CallObjects) -> Option<Answer> {
        let CallObjects { code, services, instance: cell } = objects;
        let idle = cell.lock().take();
        let (place, reused) = match idle {
            Some((instance, place)) => (place, Some(instance)),
            None => (self.pools.get(&code.profile)?.clone().acquire_owned().await.ok()?, None),
        };

        let proxy = Arc::new(CallProxy { call: id, logs_requests: data.logs_requests });
        let effects = Effects {
            outbox: data.invocation.has_outbox.then(|| proxy.clone() as _),
            transaction: data
                .invocation
                .transaction
                .map(|status| Arc::new(TransactionProxy { call: id, status: status.into() }) as _),
            span: data
                .invocation
                .span
                .map(|context| Arc::new(ParentSpanProxy { call: id, context }) as _),
        };
        let invocation = &data.invocation.with_effects(effects);

        let delay = monotonic_time().saturating_sub(data.sent_at);
        let processor = Permit::new(&self.processors, TENANT);
        let (limits, computing) = (&services.spec.limits, data.purpose.computing_calls(&services));
        let mut slicer =
            TimeSlicer::new(processor, &*self.limiter, computing, limits, data.waited + delay);
        slicer.start_by(Instant::now() + MAX_START_DELAY - delay).await;

        let call = GuestCall { purpose: data.purpose, services: &services, invocation, log: proxy };
        let (finished, kept) = code.run(call, reused, slicer).await;
        let answer = Answer::new(finished, kept.is_some());
        *cell.lock() = kept.map(|instance| (instance, place));
        Some(answer)
    }
}

/// Sends a call's log lines whenever it yields or waits. Its last ones share a write with its answer.
async fn flush_at_yields<F: Future>(mut call: Pin<&mut F>) -> F::Output {
    poll_fn(|cx| {
        let result = call.as_mut().poll(cx);
        if result.is_pending() {
            flush();
        }
        result
    })
    .await
}

/// Tells the host that a call has ended, also after a cancellation or a panic.
struct AnswerGuard {
    calls: Arc<Calls>,
    id: Id,
    answer: Option<Answer>,
}

impl AnswerGuard {
    async fn run(mut self, data: CallData, objects: CallObjects) {
        self.answer = flush_at_yields(pin!(self.calls.run(self.id, data, objects))).await;
    }
}

impl Drop for AnswerGuard {
    fn drop(&mut self) {
        self.calls.running.lock().remove(&self.id);
        send(&Event::Finished(self.id, self.answer.take().map(Box::new)));
    }
}
