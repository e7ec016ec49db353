//! Gives an instance a last call before a planned end. That call has no message, and lets the
//! instance finish its background work, such as timers. See docs/adr/0118.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::FaultKind;
use pumphouse_protocol::{MAX_LAST_CALL_TIME, Purpose};
use tokio::time::timeout;

use super::checks::check_answer;
use super::instance::RemoteInstance;
use super::objects::RemoteCode;
use super::remote::{GuestCall, exchange};
use crate::abort::AbortSignal;
use crate::budget::InstanceReservation;
use crate::tcp::VersionConnections;
use crate::tenant::{CallLog, no_message};

/// The time limit of a last call if another tenant waits for the instance's place in the pool.
const SHORT_TIME_LIMIT: Duration = Duration::from_millis(250);
/// The host stops waiting for such a short last call after this time, even if the tenant's worker
/// process ignores the time limit.
const MAX_SHORT_WAIT: Duration = Duration::from_millis(500);

impl RemoteInstance {
    /// Gives the instance its last call in the background, if it can have one. Calls `then` when
    /// the instance and its memory are gone.
    pub(crate) fn end(
        mut self,
        mut memory: Option<InstanceReservation>,
        then: impl FnOnce() + Send + 'static,
    ) {
        let abort = AbortSignal::for_call();
        let Some(code) = self.begin_last_call(&abort) else {
            drop((self, memory));
            return then();
        };

        let launcher = code.handle.workers.launcher.clone();
        let connections = self.version.tcp.as_ref().map(VersionConnections::admit_last_call);
        let task = async move {
            let cancel = self.version.cancel_last_calls.clone();
            let max_wait = if self.must_hurry { MAX_SHORT_WAIT } else { Duration::MAX };
            let call = timeout(max_wait, self.run_last_call(&code, memory.as_mut(), abort));
            cancel.run_until_cancelled(call).await;
            drop((self, memory, connections));
            then();
        };
        launcher.last_calls.spawn_on(task, &launcher.runtime);
    }

    /// Returns the code for the last call, or `None` if the instance can't have one. Also marks the
    /// instance's worker and connections as in use, so that the host doesn't end them as idle
    /// before the call starts.
    fn begin_last_call(&mut self, abort: &AbortSignal) -> Option<Arc<RemoteCode>> {
        let code = self.code.take()?;
        let is_possible = !self.version.cancel_last_calls.is_cancelled()
            && self.worker.keep_running()
            && self.begin_call(abort);
        is_possible.then_some(code)
    }

    async fn run_last_call(
        &mut self,
        code: &RemoteCode,
        mut memory: Option<&mut InstanceReservation>,
        abort: AbortSignal,
    ) {
        let _outbox = memory.as_mut().map(|memory| memory.begin_call(&abort));
        let (batch, started) = (&no_message(), Instant::now());
        let log = Arc::new(CallLog::new(self.log.clone(), batch));
        let version = &self.version.clone();
        let max_time = if self.must_hurry { SHORT_TIME_LIMIT } else { MAX_LAST_CALL_TIME };
        let call = GuestCall { purpose: Purpose::LastCall(max_time), version, batch, log, abort };

        let _running = self.worker.tenant.count_last_call();
        let data = code.describe_call(&call, Some(self), memory.as_deref(), started);
        // If there is no answer, the instance's `next_due` still says when its next timer is due.
        // So dropping the instance reports that work as lost.
        let Ok(Some(answer)) = exchange(&self.worker, &call, data, self.tcp.clone(), memory).await
        else {
            return;
        };

        // A last call of full length has fired the timers that were due soon. Any that remain are
        // repeating ones, such as heartbeats, so they aren't reported as lost.
        self.set_next_due(if self.must_hurry { answer.next_due } else { None });
        let report = check_answer(*answer, batch.size(), started.elapsed());
        call.log.record_last_call(&report.usage);
        let Err(fault) = report.result else { return };

        let problem = match fault.kind {
            // On a busy host, a short last call may get no processor even if the instance has
            // nothing to do. So this isn't reported as a failure.
            FaultKind::Starved if self.must_hurry => return,
            // Replace the fault's usual advice to raise `limits.deadline`, which wouldn't help.
            FaultKind::Deadline => {
                let cause =
                    if self.must_hurry { ", because another tenant needed its place" } else { "" };
                format!("the last call didn't finish within {:?}{cause}", call.time_limit())
            }
            _ => fault.detail,
        };
        self.set_next_due(None);
        self.log.report_background_failure(&problem);
    }
}
