//! Makes compilers wait until the host has memory for them. Unlike a call, a compiler doesn't ask
//! before it uses more memory. So the host measures each compiler's process regularly, and raises
//! its reservation to the measured size.

use std::sync::Arc;

use pumphouse_contract::isolation::Shortage;

use super::shared::RunningCompiler;
use super::tenant::{Reservation, TenantBudget};
use crate::abort::AbortSignal;
use crate::os::ProcessId;

/// Counts a compiler's memory until the permit is dropped.
pub(crate) struct CompilerPermit(Reservation);

impl TenantBudget {
    /// Waits until a compiler may start. It needs at least `minimum` bytes, and will probably grow
    /// to `expected`.
    pub(crate) async fn admit_compiler(
        self: &Arc<Self>,
        minimum: u64,
        expected: u64,
    ) -> CompilerPermit {
        let mut wait = None;
        while !self.may_join_compilers(expected) {
            wait.get_or_insert_with(|| self.register_wait(Shortage::Memory));
            // A missed notification is harmless, because each periodic measurement sends another.
            self.shared.changed.notified().await;
        }
        drop(wait);
        self.add_compiler(minimum, expected).await
    }

    /// Like `admit_compiler`, but only waits until `minimum` bytes can be reserved. It doesn't wait
    /// for other compilers to finish.
    pub(crate) async fn add_compiler(
        self: &Arc<Self>,
        minimum: u64,
        expected: u64,
    ) -> CompilerPermit {
        let reservation = self.reserve(minimum).await;
        let abort = AbortSignal::for_deployment();
        let compiler =
            RunningCompiler { tenant: self.id, pid: None, expected, measured: minimum, abort };
        self.shared.compilers.lock().insert(reservation.id, compiler);
        CompilerPermit(reservation)
    }

    /// Whether a compiler that will grow to `expected` bytes may start next to the running ones.
    /// Two large compilers would both grow until one is killed, so the second waits for the first.
    fn may_join_compilers(&self, expected: u64) -> bool {
        let compilers = self.shared.compilers.lock();
        let growth = compilers.values().map(|it| it.expected.saturating_sub(it.measured));
        let with_others = expected + growth.sum::<u64>();
        compilers.is_empty()
            || self.shared.accounts.lock().has_room_for_compiler(self.id, expected, with_others)
    }
}

impl CompilerPermit {
    /// Names the process to measure, and to kill if memory runs short. Set `None` before you reap
    /// the process, because its id may then belong to another one.
    pub(crate) fn set_process(&self, pid: Option<ProcessId>) {
        if let Some(compiler) = self.0.budget.shared.compilers.lock().get_mut(&self.0.id) {
            compiler.pid = pid;
            self.0.set_abort(Some(compiler.abort.clone()));
        }
    }

    /// If the compiler was killed to free memory, returns how many bytes it had.
    pub(crate) fn size_when_killed(&self) -> Option<u64> {
        let compilers = self.0.budget.shared.compilers.lock();
        let compiler = compilers.get(&self.0.id)?;
        compiler.abort.is_aborted().then_some(compiler.measured)
    }
}

impl Drop for CompilerPermit {
    fn drop(&mut self) {
        self.0.budget.shared.compilers.lock().remove(&self.0.id);
    }
}
