//! Starts workers. A worker runs one tenant's handlers, normally in a confined process.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::isolation::{ConfinementPart, MissingPart, Shortage};
use pumphouse_contract::text_error;
use pumphouse_net::{Network, NetworkSettings};
use pumphouse_protocol::{Event, LinkedWorker, PoolSizes, Setup, decode_event, encode};
use rustix::process::{Resource, getrlimit};
use tokio::io::AsyncWriteExt as _;
use tokio::net::UnixStream;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::task::TaskTracker;

use super::connection::read_event_frame;
use super::process::Process;
use crate::budget::shortage_in;
use crate::errors::SandboxError;
use crate::settings::{SandboxSettings, WorkerProgram};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Everything that is the same for all workers.
pub(super) struct Launcher {
    /// The program for workers' processes. Without it, `linked_worker` runs them on threads of the
    /// host.
    pub(super) program: Option<WorkerProgram>,
    linked_worker: Arc<dyn LinkedWorker>,
    /// If workers run on threads of the host, the number of threads that they share for running
    /// handlers.
    shared_threads: usize,
    requires_seccomp: bool,
    pools: PoolSizes,
    admin_addresses: Vec<SocketAddr>,
    pub(super) cores: usize,
    pub(super) idle_timeout: Duration,
    pub(super) runtime: Handle,
    /// Tracks the last calls, in which instances finish their background work. They run on
    /// `runtime`.
    pub(super) last_calls: TaskTracker,
    pub(super) network: Network,
    /// Keeps a thousand tenants from starting their workers at the same moment.
    starts: Semaphore,
    /// The parts of the confinement, such as seccomp, that the system has refused to any worker so
    /// far. `None` before the first worker.
    missing: Mutex<Option<Vec<MissingPart>>>,
}

/// A worker that waits for commands.
pub(super) struct Launched {
    pub(super) process: Process,
    pub(super) socket: UnixStream,
}

impl Launcher {
    pub(super) fn new(
        settings: &SandboxSettings,
        linked_worker: Arc<dyn LinkedWorker>,
        runtime: Handle,
    ) -> Self {
        let machine_cores = std::thread::available_parallelism().map_or(1, usize::from);
        // A worker gets the admin API's addresses, to explain why it may not connect to them. If
        // the API listens on all addresses, as with `0.0.0.0`, the worker gets localhost instead,
        // because a confined process can't list this machine's addresses.
        let mut admin_addresses = settings.admin_addresses.clone();
        for address in admin_addresses.iter_mut().filter(|it| it.ip().is_unspecified()) {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }

        Self {
            program: settings.workers.clone(),
            linked_worker,
            shared_threads: settings.threads(),
            requires_seccomp: settings.requires_seccomp,
            pools: settings.pool_sizes(),
            admin_addresses,
            cores: settings.guest_threads.unwrap_or(machine_cores),
            idle_timeout: settings.idle_timeout,
            last_calls: TaskTracker::new(),
            runtime,
            network: network(settings),
            starts: Semaphore::new(machine_cores),
            missing: Mutex::default(),
        }
    }

    /// Starts a worker, and waits until it is ready. Call this only on the sandbox's runtime, whose
    /// threads run until the shutdown. Linux kills the worker when the thread that started it ends.
    pub(super) async fn launch(
        &self,
        tenant: &str,
        max_running: usize,
    ) -> Result<Launched, SandboxError> {
        let _permit = self.starts.acquire().await;
        let mut launched =
            self.spawn(tenant).map_err(|error| start_error(shortage_in(&error), &error))?;

        let ready = timeout(START_TIMEOUT, self.set_up(&mut launched.socket, max_running));
        let Ok(answer) = ready.await else {
            launched.process.end().await;
            return Err(SandboxError::WorkerTimeout(START_TIMEOUT));
        };
        let Some(mut missing) = answer else {
            let exit = launched.process.end().await;
            return Err(start_error(exit.shortage, &exit));
        };
        if self.requires_seccomp
            && let Some(seccomp) = missing.iter().find(|it| it.part == ConfinementPart::Seccomp)
        {
            launched.process.end().await;
            return Err(SandboxError::NoSeccomp(seccomp.error.clone()));
        }

        if let Some(pid) = launched.process.id()
            && (pid.memory().is_none() || pid.cpu_time().is_none())
        {
            let error = "the host can't read a worker's memory or time".to_owned();
            missing.push(MissingPart { part: ConfinementPart::Watchdog, error });
        }
        self.record_missing(missing);
        Ok(launched)
    }

    pub(super) fn missing(&self) -> Vec<MissingPart> {
        let unknown = |part| MissingPart { part, error: "no worker has started yet".to_owned() };
        self.missing.lock().clone().unwrap_or_else(|| ConfinementPart::ALL.map(unknown).to_vec())
    }

    fn spawn(&self, tenant: &str) -> io::Result<Launched> {
        let (socket, other_end) = std::os::unix::net::UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        let process = match &self.program {
            Some(program) => Process::spawn(program, tenant, other_end)?,
            None => Process::on_threads(self.linked_worker.clone(), other_end)?,
        };
        Ok(Launched { process, socket: UnixStream::from_std(socket)? })
    }

    /// Sends the setup to a new worker. Returns the parts of the confinement that it lacks, or
    /// `None` if it doesn't report that it is ready.
    async fn set_up(
        &self,
        socket: &mut UnixStream,
        max_running: usize,
    ) -> Option<Vec<MissingPart>> {
        let setup = Setup {
            host_pid: std::process::id(),
            threads: match self.program {
                Some(_) => max_running.clamp(1, self.cores),
                None => self.shared_threads,
            },
            max_running,
            pools: self.pools,
            admin_addresses: self.admin_addresses.clone(),
        };
        socket.write_all(&encode(&setup)).await.ok()?;

        match decode_event(&read_event_frame(socket, drop).await.ok()?)? {
            Event::Ready(missing) => Some(missing.0),
            _ => None,
        }
    }

    fn record_missing(&self, parts: Vec<MissingPart>) {
        let mut known = self.missing.lock();
        let known = known.get_or_insert_default();
        for missing in parts {
            if !known.contains(&missing) {
                tracing::warn!(missing = missing.to_string(), "workers are not fully confined");
                known.push(missing);
            }
        }
    }
}

fn network(settings: &SandboxSettings) -> Network {
    // The host and the worker each have a descriptor for every connection. If the worker runs on
    // threads of the host, both count towards the host's limit on open files.
    let copies = if settings.workers.is_some() { 1 } else { 2 };
    let max_open_files = settings.max_open_files.or(getrlimit(Resource::Nofile).current);
    let network = NetworkSettings {
        ca_files: settings.http_ca_files.clone(),
        admin_addresses: settings.admin_addresses.clone(),
        store_servers: settings.store_servers.clone(),
        max_open_files: max_open_files.map(|files| files / copies),
    };
    Network::new(network, settings.read_variable)
}

fn start_error(shortage: Option<Shortage>, reason: &dyn std::fmt::Display) -> SandboxError {
    match shortage {
        Some(shortage) => SandboxError::Shortage(shortage),
        None => SandboxError::Worker(text_error!("can't start a worker: {reason}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_start_is_reported_as_a_timeout() {
        let arguments = vec!["-c".into(), "while read line; do :; done".into()];
        let silent = WorkerProgram { path: "/bin/sh".into(), arguments };
        let settings = SandboxSettings { workers: Some(silent), ..SandboxSettings::default() };
        let launcher =
            Launcher::new(&settings, Arc::new(crate::no_worker::NoWorker), Handle::current());

        let error = launcher.launch("acme", 1).await.err().unwrap().to_string();
        assert!(error.contains("timed out") && !error.contains("isolation"), "{error}");
    }
}
