//! Starts and ends the process of a worker. Without isolation, threads of the host take the place
//! of that process.

use std::io;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::isolation::Shortage;
use pumphouse_protocol::common::{escape, set_batch_scheduling, spawn_thread};
use pumphouse_protocol::{EXIT_NO_THREADS, LinkedWorker, TENANT_ARGUMENT};
use tokio::io::AsyncReadExt as _;
use tokio::process::Child;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::budget::shortage_in;
use crate::os::ProcessId;
use crate::settings::WorkerProgram;

const OUTPUT_TIMEOUT: Duration = Duration::from_millis(100);
const MAX_OUTPUT_BYTES: usize = 600;

/// Dropping this ends the worker.
pub(super) enum Process {
    Child(Child),
    Threads { socket: ShutdownGuard, error: oneshot::Receiver<io::Error> },
}

/// The socket of a worker on threads. Dropping the guard shuts the socket down, even if other
/// references to it remain.
pub(super) struct ShutdownGuard(Arc<UnixStream>);

impl Drop for ShutdownGuard {
    fn drop(&mut self) {
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

/// How a process ended.
pub(super) struct Exit {
    pub(super) status: Option<ExitStatus>,
    /// The beginning of its error output, escaped.
    output: String,
    /// The resource that the worker lacked, if a shortage ended it.
    pub(super) shortage: Option<Shortage>,
}

impl Process {
    pub(super) fn spawn(
        program: &WorkerProgram,
        tenant: &str,
        socket: UnixStream,
    ) -> io::Result<Self> {
        let child = program
            .command()
            .arg0("pumphouse")
            .args([TENANT_ARGUMENT, tenant])
            // A separate group gets no signals from a terminal.
            .process_group(0)
            .stdin(OwnedFd::from(socket))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;
        Ok(Self::Child(child))
    }

    pub(super) fn on_threads(
        worker: Arc<dyn LinkedWorker>,
        socket: UnixStream,
    ) -> io::Result<Self> {
        let socket = Arc::new(socket);
        let guard = ShutdownGuard(socket.clone());
        let (sender, error) = oneshot::channel();

        let serve = move || {
            set_batch_scheduling(false);
            drop(sender.send(worker.serve(guard.0.clone())));
            drop(guard);
        };
        spawn_thread("pumphouse-work", serve).map_err(io::Error::other)?;
        Ok(Self::Threads { socket: ShutdownGuard(socket), error })
    }

    /// The process's id. `None` for threads, which the host can't measure, pause or kill.
    pub(super) fn id(&self) -> Option<ProcessId> {
        match self {
            Self::Child(child) => child.id().map(ProcessId),
            Self::Threads { .. } => None,
        }
    }

    /// Ends the worker if it still runs. Afterwards its id may belong to another process.
    pub(super) async fn end(self) -> Exit {
        match self {
            Self::Child(child) => kill(child).await,
            Self::Threads { socket, error } => {
                drop(socket);
                let error = error.await.unwrap_or_else(|_| io::Error::other("panic"));
                Exit { status: None, output: error.to_string(), shortage: shortage_in(&error) }
            }
        }
    }
}

async fn kill(mut child: Child) -> Exit {
    let _ = child.start_kill();
    let status = child.wait().await.ok();

    let mut output = Vec::new();
    if let Some(stderr) = child.stderr.take() {
        let mut stderr = stderr.take(MAX_OUTPUT_BYTES as u64);
        let _ = timeout(OUTPUT_TIMEOUT, stderr.read_to_end(&mut output)).await;
    }
    let output = escape(String::from_utf8_lossy(&output).trim(), MAX_OUTPUT_BYTES);

    let lacks_threads = status.and_then(|it| it.code()) == Some(EXIT_NO_THREADS.into());
    Exit { status, output, shortage: lacks_threads.then_some(Shortage::Threads) }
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
