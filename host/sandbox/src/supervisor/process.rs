//! Starts, measures and ends the process of a worker.

use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use parking_lot::Mutex;
use pumphouse_contract::isolation::{ConfinementPart, MissingPart};
use pumphouse_contract::text_error;
use pumphouse_http::HttpClients;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::process::Child;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::connection::read_event_frame;
use crate::engine::PoolSizes;
use crate::errors::SandboxError;
use crate::protocol::{Event, Setup, decode_event, encode};
use crate::settings::{SandboxSettings, WorkerProgram};
use crate::text::escape;

/// The first argument of a tenant's worker. The tenant's name follows, only so that `ps` shows it.
pub(crate) const TENANT_ARGUMENT: &str = "tenant";

const START_TIMEOUT: Duration = Duration::from_secs(30);
const OUTPUT_TIMEOUT: Duration = Duration::from_millis(100);
const MAX_OUTPUT_BYTES: usize = 600;

/// The lines of `/proc/PID/status` that make up a process's own memory.
const MEMORY_FIELDS: [&str; 3] = ["RssAnon:", "VmSwap:", "VmPTE:"];

/// Everything that is the same for all workers.
pub(super) struct Launcher {
    program: WorkerProgram,
    requires_seccomp: bool,
    pools: PoolSizes,
    admin_addresses: Vec<SocketAddr>,
    pub(super) cores: usize,
    pub(super) idle_timeout: Duration,
    pub(super) runtime: Handle,
    pub(super) http_clients: Arc<HttpClients>,
    /// Keeps a thousand tenants from starting their workers at the same moment.
    starts: Semaphore,
    /// The parts of the confinement that any worker has lacked. `None` before the first worker.
    missing: Mutex<Option<Vec<MissingPart>>>,
}

/// A confined process that waits for commands.
pub(super) struct Launched {
    pub(super) process: Process,
    pub(super) socket: UnixStream,
}

impl Launcher {
    pub(super) fn new(
        program: WorkerProgram,
        settings: &SandboxSettings,
        runtime: Handle,
        http_clients: Arc<HttpClients>,
    ) -> Self {
        let machine_cores = std::thread::available_parallelism().map_or(1, usize::from);
        // A worker can't find out which addresses belong to this machine.
        let mut admin_addresses = settings.admin_addresses.clone();
        for address in admin_addresses.iter_mut().filter(|it| it.ip().is_unspecified()) {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }

        Self {
            program,
            requires_seccomp: settings.requires_seccomp,
            pools: PoolSizes::new(settings),
            admin_addresses,
            cores: settings.guest_threads.unwrap_or(machine_cores),
            idle_timeout: settings.idle_timeout,
            runtime,
            http_clients,
            starts: Semaphore::new(machine_cores),
            missing: Mutex::default(),
        }
    }

    /// Call this only on the sandbox's runtime: Linux kills the process when the calling thread ends.
    pub(super) async fn launch(
        &self,
        tenant: &str,
        max_running: usize,
    ) -> Result<Launched, SandboxError> {
        let _permit = self.starts.acquire().await;
        let mut launched = self
            .spawn(tenant)
            .map_err(|error| SandboxError::Worker(text_error!("can't start a worker: {error}")))?;

        let ready = timeout(START_TIMEOUT, self.set_up(&mut launched.socket, max_running));
        let Ok(answer) = ready.await else {
            launched.process.end().await;
            return Err(SandboxError::WorkerTimeout(START_TIMEOUT));
        };
        let Some(mut missing) = answer else {
            let exit = launched.process.end().await;
            return Err(SandboxError::Worker(text_error!("can't start a worker: {exit}")));
        };
        if self.requires_seccomp
            && let Some(seccomp) = missing.iter().find(|it| it.part == ConfinementPart::Seccomp)
        {
            launched.process.end().await;
            return Err(SandboxError::NoSeccomp(seccomp.error.clone()));
        }

        let pid = launched.process.pid;
        if pid.memory().is_none() || pid.cpu_time().is_none() {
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
        let child = self
            .program
            .command()
            .arg0("pumphouse")
            .args([TENANT_ARGUMENT, tenant])
            // A separate group gets no signals from a terminal.
            .process_group(0)
            .stdin(OwnedFd::from(other_end))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;

        let pid = ProcessId(child.id().ok_or(io::ErrorKind::NotFound)?);
        Ok(Launched { process: Process { child, pid }, socket: UnixStream::from_std(socket)? })
    }

    /// Returns the missing parts of the confinement.
    async fn set_up(
        &self,
        socket: &mut UnixStream,
        max_running: usize,
    ) -> Option<Vec<MissingPart>> {
        let setup = Setup {
            host_pid: std::process::id(),
            threads: max_running.clamp(1, self.cores),
            max_running,
            pools: self.pools,
            admin_addresses: self.admin_addresses.clone(),
        };
        socket.write_all(&encode(&setup)).await.ok()?;

        match decode_event(&read_event_frame(socket).await.ok()?)? {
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

/// Dropping this kills the process.
pub(super) struct Process {
    child: Child,
    pub(super) pid: ProcessId,
}

/// How a process ended.
pub(super) struct Exit {
    pub(super) status: Option<ExitStatus>,
    /// The beginning of its error output, escaped.
    output: String,
}

impl Process {
    /// Kills the process if it still runs. Afterwards its id may belong to another one.
    pub(super) async fn end(mut self) -> Exit {
        let _ = self.child.start_kill();
        let status = self.child.wait().await.ok();

        let mut output = Vec::new();
        if let Some(stderr) = self.child.stderr.take() {
            let mut stderr = stderr.take(MAX_OUTPUT_BYTES as u64);
            let _ = timeout(OUTPUT_TIMEOUT, stderr.read_to_end(&mut output)).await;
        }
        Exit { status, output: escape(String::from_utf8_lossy(&output).trim(), MAX_OUTPUT_BYTES) }
    }
}

impl std::fmt::Display for Exit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.status {
            Some(status) if self.output.is_empty() => write!(f, "{status}"),
            Some(status) => write!(f, "{status}: {}", self.output),
            None => f.write_str(&self.output),
        }
    }
}

/// Reads what the kernel knows about a process, so the process can't lie about it.
#[derive(Debug, Clone, Copy)]
pub(super) struct ProcessId(pub(super) u32);

impl ProcessId {
    pub(super) fn signal(self, signal: Signal) {
        if let Some(pid) = Pid::from_raw(self.0.cast_signed()) {
            let _ = kill_process(pid, signal);
        }
    }

    /// The processor time of all its threads.
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "no safe function reads another process's clock")]
    pub(super) fn cpu_time(self) -> Option<Duration> {
        let mut clock = 0;
        // SAFETY: zero is a valid time, and both functions only write to these variables.
        let time = unsafe {
            let mut time: libc::timespec = std::mem::zeroed();
            let has_clock = libc::clock_getcpuclockid(self.0.cast_signed(), &mut clock) == 0;
            if !has_clock || libc::clock_gettime(clock, &mut time) != 0 {
                return None;
            }
            time
        };
        Some(Duration::new(time.tv_sec.try_into().ok()?, time.tv_nsec.try_into().ok()?))
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn cpu_time(self) -> Option<Duration> {
        None
    }

    /// In bytes. Leaves out mapped files, which the host has chosen.
    pub(super) fn memory(self) -> Option<u64> {
        // The process chooses its name, which need not be UTF-8.
        let status = fs::read(format!("/proc/{}/status", self.0)).ok()?;
        let status = String::from_utf8_lossy(&status);
        let kib = status.lines().filter_map(|line| {
            let value = MEMORY_FIELDS.iter().find_map(|name| line.strip_prefix(name))?;
            value.trim_end_matches("kB").trim().parse::<u64>().ok()
        });
        kib.reduce(u64::saturating_add).map(|kib| kib * 1024)
    }

    /// Whether its main thread has ended. [`Self::memory`] then finds nothing, although other threads
    /// may still run.
    pub(super) fn is_zombie(self) -> bool {
        thread_state(format!("/proc/{}/stat", self.0)) == Some(b'Z')
    }

    /// The number of its threads that have a processor or wait for one.
    pub(super) fn runnable_threads(self) -> usize {
        let threads =
            fs::read_dir(format!("/proc/{}/task", self.0)).into_iter().flatten().flatten();
        threads.filter(|thread| thread_state(thread.path().join("stat")) == Some(b'R')).count()
    }
}

/// The file begins with `ID (NAME) STATE`.
fn thread_state(stat_file: impl AsRef<std::path::Path>) -> Option<u8> {
    let stat = fs::read(stat_file).ok()?;
    stat.rsplit(|byte| *byte == b')').next()?.get(1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_start_is_reported_as_a_timeout() {
        let arguments = vec!["-c".into(), "while read line; do :; done".into()];
        let silent = WorkerProgram { path: "/bin/sh".into(), arguments };
        let launcher =
            Launcher::new(silent, &SandboxSettings::default(), Handle::current(), Arc::default());

        let error = launcher.launch("acme", 1).await.err().unwrap().to_string();
        assert!(error.contains("timed out") && !error.contains("isolation"), "{error}");
    }
}
