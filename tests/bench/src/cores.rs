//! Runs the servers on one core and the benchmark on the others. Otherwise they compete for
//! processor time, which a consumer and its broker don't do on separate machines.

use rustix::process::Pid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use crate::children;

/// While this exists, the current thread and the threads that it starts run on all cores except the
/// first.
pub(crate) struct Cores {
    all: CpuSet,
    server: CpuSet,
}

impl Cores {
    /// Returns `None` if there is only one core, or if the system doesn't allow it. Then everything
    /// shares all cores.
    pub(crate) fn split() -> Option<Self> {
        let all = sched_getaffinity(None).ok()?;
        let first = (0..CpuSet::MAX_CPU).find(|core| all.is_set(*core))?;
        let (mut bench, mut server) = (all, CpuSet::new());
        bench.unset(first);
        server.set(first);
        if bench.count() == 0 || sched_setaffinity(None, &bench).is_err() {
            return None;
        }
        Some(Self { all, server })
    }

    /// Moves all servers with all their threads to the first core.
    pub(crate) fn move_servers(&self) {
        for thread in children::server_threads().filter_map(Pid::from_raw) {
            // The thread may have ended.
            let _ = sched_setaffinity(Some(thread), &self.server);
        }
    }
}

impl Drop for Cores {
    fn drop(&mut self) {
        let _ = sched_setaffinity(None, &self.all);
    }
}
