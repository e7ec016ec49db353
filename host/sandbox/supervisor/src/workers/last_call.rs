//! Gives every instance that can still run a last call before it ends. That call has no message,
//! and lets the instance finish its background work, such as timers. See docs/adr/0118.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::FaultKind;
use pumphouse_protocol::{MAX_LAST_CALL_TIME, Purpose};

use super::checks::check_answer;
use super::instance::RemoteInstance;
use super::objects::RemoteCode;
use super::remote::{GuestCall, exchange};
use crate::abort::AbortSignal;
use crate::budget::InstanceReservation;
use crate::tcp::VersionConnections;
use crate::tenant::{CallLog, no_message};

/// The time limit of a last call that no finished message depends on, after a failure with
/// connections. During a server's outage, every call ends that way, and clients use all their time
/// to reconnect. Full last calls would then take the retries' slots and connections.
const SHORT_TIME_LIMIT: Duration = Duration::from_millis(250);

impl RemoteInstance {
    /// Gives the instance its last call in the background, if it can have one. Calls `then` when
    /// the instance and its memory are gone.
    pub(crate) fn end(
        mut self,
        mut memory: Option<InstanceReservation>,
        then: impl FnOnce() + Send + 'static,
    ) {
        let abort =
            if self.is_evicted { AbortSignal::for_eviction() } else { AbortSignal::for_call() };
        let Some(code) = self.begin_last_call(&abort) else {
            drop((self, memory));
            return then();
        };

        let launcher = code.handle.workers.launcher.clone();
        let connections = self.version.tcp.as_ref().map(VersionConnections::admit_last_call);
        let outbox = memory.as_mut().map(|memory| memory.begin_call(&abort));
        let task = async move {
            let cancel = self.version.cancel_last_calls.clone();
            cancel.run_until_cancelled(self.run_last_call(&code, memory.as_mut(), abort)).await;
            drop((self, memory, outbox, connections));
            then();
        };
        launcher.last_calls.spawn_on(task, &launcher.runtime);
    }

    /// Returns the code for the last call, or `None` if the instance can't have one. Also marks the
    /// instance's worker and connections as in use, so that the host doesn't end them as idle
    /// before the call starts.
    fn begin_last_call(&mut self, abort: &AbortSignal) -> Option<Arc<RemoteCode>> {
        let code = self.code.take()?;
        if self.version.cancel_last_calls.is_cancelled() || !self.worker.keep_running() {
            return None;
        }
        self.tcp.as_ref().inspect(|tcp| tcp.begin_last_call(abort));
        Some(code)
    }

    async fn run_last_call(
        &mut self,
        code: &RemoteCode,
        memory: Option<&mut InstanceReservation>,
        abort: AbortSignal,
    ) {
        let (batch, started) = (&no_message(), Instant::now());
        let log = Arc::new(CallLog::new(self.log.clone(), batch));
        let version = &self.version.clone();
        let is_short = self.has_failed_with_connections && !self.has_finished_message;
        let max_time = if is_short { SHORT_TIME_LIMIT } else { MAX_LAST_CALL_TIME };
        let call = GuestCall { purpose: Purpose::LastCall(max_time), version, batch, log, abort };

        let _running = self.worker.tenant.count_last_call();
        let data = code.describe_call(&call, Some(self), memory.as_deref(), started);
        // Without an answer, `next_due` stays, so dropping the instance reports its work as lost.
        let Ok(Some(answer)) = exchange(&self.worker, &call, data, self.tcp.clone(), memory).await
        else {
            return;
        };

        self.next_due = None;
        let report = check_answer(*answer, batch.size(), started.elapsed());
        call.log.record_last_call(&report.usage);
        // A short call has lost nothing, and the failure that caused it is reported already.
        if is_short {
            return;
        }
        let Err(fault) = report.result else { return };

        let problem = match fault.kind {
            // Replace the fault's usual advice to raise `limits.deadline`, which wouldn't help.
            FaultKind::Deadline => {
                format!("the last call didn't finish within {:?}", call.time_limit())
            }
            _ => fault.detail,
        };
        self.log.report_background_failure(&problem);
    }
}
