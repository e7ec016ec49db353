//! Runs the suite's handlers in worker processes, as a real host does, and checks that the kernel
//! confines those processes.

use std::path::Path;
use std::process::ExitCode;
use std::sync::OnceLock;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::isolation::{ConfinementPart, Isolation};
use pumphouse_contract::ports::Tenants;
use pumphouse_sandbox::{Sandbox, SandboxSettings, WorkerProgram};

/// The argument that starts the test program as a worker. The test harness doesn't know it, so a
/// program that forgets [`run_if_worker`] fails instead of running the suite again.
const WORKER_ARGUMENT: &str = "--worker";

/// The size of the pool of instances. It exceeds the concurrent calls of any case, but is small
/// enough that its memory is quick to reserve.
const MAX_INSTANCES: usize = 32;

/// The value of `Seccomp` in `/proc/PID/status` if the process has a filter.
const SECCOMP_MODE_FILTER: u32 = 2;

/// Runs this process as a worker if the suite has started it as one, and returns its exit code.
/// Otherwise returns `None`. The suite starts the test program again for each worker, so call this
/// first in `main`, and exit if it returns a code.
#[must_use]
pub fn run_if_worker() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    (arguments.next()? == WORKER_ARGUMENT).then(|| pumphouse_sandbox::run_worker(arguments))
}

/// The sandbox of one host. Hosts can't share one, because each ends its tenant's worker when it
/// stops.
pub(crate) struct Workers {
    pub(crate) sandbox: Sandbox,
    inspection: OnceLock<Result<()>>,
}

impl Workers {
    /// `cache` is the folder of compiled components.
    pub(crate) fn new(cache: &Path) -> Result<Self> {
        let program = WorkerProgram::this_program(WORKER_ARGUMENT);
        let sandbox = pumphouse_sandbox::start(SandboxSettings {
            cache: Some(cache.to_owned()),
            workers: Isolation::IS_SUPPORTED.then(|| program.clone()),
            compile_worker: Some(program.into()),
            max_instances: MAX_INSTANCES,
            guest_threads: Some(2),
            ..SandboxSettings::default()
        })?;
        Ok(Self { sandbox, inspection: OnceLock::new() })
    }

    /// Checks a worker's confinement once, and keeps the result. Call this at the end of one of the
    /// tenant's calls, while its worker still runs.
    pub(crate) fn inspect(&self, tenant: &str) {
        if Isolation::IS_SUPPORTED {
            self.inspection.get_or_init(|| check_confinement(&self.sandbox, tenant));
        }
    }

    /// Fails if [`Self::inspect`] found no confined worker.
    pub(crate) fn ensure_confined(&self) -> Result<()> {
        if let Some(Err(error)) = self.inspection.get() {
            bail!("the handler didn't run in a confined worker: {error:#}");
        }
        Ok(())
    }
}

fn check_confinement(sandbox: &Sandbox, tenant: &str) -> Result<()> {
    let status = sandbox.tenants().into_iter().filter(|it| it.name == tenant);
    let pids = Vec::from_iter(status.flat_map(|it| it.workers.processes));
    let pid = pids.last().context("the host has no worker")?.to_string();

    // Landlock may be missing, because many kernels don't have it.
    let mut missing = sandbox.isolation().missing;
    missing.retain(|it| it.part != ConfinementPart::Landlock);
    ensure!(missing.is_empty(), "the worker lacks {missing:?}");

    // A worker that skips its confinement reports nothing as missing, so ask the kernel too. In a
    // container, every process inherits a seccomp filter, so the worker must have more filters than
    // this process. Linux shows their number since version 5.9.
    let filters = read_status(&pid, "Seccomp_filters:")?;
    let has_filter = read_status(&pid, "Seccomp:")? == Some(SECCOMP_MODE_FILTER);
    let is_inherited = filters.is_some() && filters == read_status("self", "Seccomp_filters:")?;
    ensure!(has_filter && !is_inherited, "the worker has installed no seccomp filter");
    Ok(())
}

fn read_status(process: &str, field: &str) -> Result<Option<u32>> {
    let path = format!("/proc/{process}/status");
    let status = std::fs::read_to_string(&path).with_context(|| format!("reading {path}"))?;
    Ok(status.lines().find_map(|line| line.strip_prefix(field)?.trim().parse().ok()))
}
