//! Runs a compiler for one component, in a process or on a thread.

use std::future::ready;
use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_protocol::LinkedWorker;
use pumphouse_protocol::common::{escape, lower_thread_priority, spawn_thread};
use pumphouse_protocol::compile::{CompilerArgs, Task};
use rustix::process::Signal;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::process::Child;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::output::{self, BUFFER_BYTES, Verdict};
use crate::budget::{CompilerPermit, TenantBudget, UnnamedFile, shortage_in};
use crate::component::ComponentReader;
use crate::errors::{CompilerFailure, ComponentError};
use crate::os::ProcessId;
use crate::settings::CompileWorker;

const MAX_STDERR_BYTES: u64 = 8 * 1024;
const MAX_REASON_BYTES: usize = 300;
/// How long a worker may take to exit after it answered or failed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The input of one compiler, and the destinations of its output.
pub(super) struct Compilation<'a> {
    pub(super) task: Task,
    pub(super) component: &'a mut ComponentReader,
    pub(super) previous_functions: Option<UnnamedFile>,
    /// The destinations of the two frames that the compiler sends, each with the frame's maximum
    /// size in bytes.
    pub(super) outputs: [(&'a mut dyn Write, u64); 2],
    pub(super) budget: &'a TenantBudget,
    pub(super) permit: CompilerPermit,
    pub(super) is_low_priority: bool,
    pub(super) requires_seccomp: bool,
}

impl Compilation<'_> {
    async fn exchange(
        &mut self,
        mut to_compiler: impl AsyncWrite + Unpin,
        from_compiler: impl AsyncRead + Unpin,
    ) -> io::Result<Verdict> {
        send(&mut *self.component, &mut to_compiler).await?;
        if let Some(mut previous) = self.previous_functions.take() {
            send(previous.rewound()?, &mut to_compiler).await?;
        }
        drop(to_compiler);

        let [(first, max_first), (second, max_second)] = &mut self.outputs;
        output::read(from_compiler, (first, *max_first), (second, *max_second)).await
    }
}

/// Copies the input to the compiler. Holds only a small part in memory at a time.
async fn send(input: impl Read, output: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    let mut input = BufReader::with_capacity(BUFFER_BYTES, input);
    while !input.fill_buf()?.is_empty() {
        input.consume(output.write(input.buffer()).await?);
    }
    Ok(())
}

/// Runs the compiler on a thread of the host. Unlike a process, it has no limits and can't be
/// cancelled.
pub(super) async fn compile_on_thread(
    worker: &Arc<dyn LinkedWorker>,
    mut compilation: Compilation<'_>,
) -> Result<(), ComponentError> {
    let component_bytes = compilation.component.remaining();
    let socket = start_thread(worker, compilation.budget, compilation.task, component_bytes).await;
    let socket = socket.and_then(tokio::net::UnixStream::from_std).map_err(ComponentError::host)?;

    let (from_compiler, to_compiler) = socket.into_split();
    match compilation.exchange(to_compiler, from_compiler).await {
        Ok(verdict) => Ok(verdict?),
        Err(error) => Err(explain_output(&error)),
    }
}

/// Returns the socket to a new compiler. Waits while the system is short of threads or open files.
async fn start_thread(
    worker: &Arc<dyn LinkedWorker>,
    budget: &TenantBudget,
    task: Task,
    component_bytes: u64,
) -> io::Result<UnixStream> {
    let attempt = || -> io::Result<UnixStream> {
        let (socket, other_end) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;

        let worker = worker.clone();
        let compile = move || {
            lower_thread_priority();
            // If this fails, the exchange fails too.
            let _ = worker.compile(&other_end, task, component_bytes);
        };
        spawn_thread("pumphouse-compile", compile).map_err(io::Error::other)?;
        Ok(socket)
    };
    budget.retry_while_short(|| ready(attempt()), shortage_in).await
}

/// Runs the compiler in a new process, which has ended when this returns.
pub(super) async fn compile_in_process(
    worker: &CompileWorker,
    mut compilation: Compilation<'_>,
    stop: &CancellationToken,
) -> Result<(), ComponentError> {
    let args = CompilerArgs {
        task: compilation.task,
        host_pid: std::process::id().into(),
        max_memory: worker.max_memory,
        max_cpu_seconds: worker.max_cpu_time.as_secs().max(1),
        component_bytes: compilation.component.remaining(),
        is_low_priority: compilation.is_low_priority,
        requires_seccomp: compilation.requires_seccomp,
        threads: worker.threads,
    };

    let start = compilation.budget.retry_while_short(|| ready(spawn(worker, args)), shortage_in);
    let child = stop.run_until_cancelled(start).await.ok_or(ComponentError::ShutDown)?;
    let mut child = child
        .map_err(|error| ComponentError::Host(format!("can't start a compile worker: {error}")))?;
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (stdin, stdout) = pipes.ok_or_else(|| ComponentError::host("the compiler has no pipes"))?;

    compilation.permit.set_process(child.id().map(ProcessId));
    let response = timeout(worker.timeout, compilation.exchange(stdin, stdout));
    let response = stop.run_until_cancelled(response).await;
    compilation.permit.set_process(None);

    let result = match response {
        None => Err(ComponentError::ShutDown),
        Some(Err(_)) => Err(ComponentError::Compiler(CompilerFailure::Timeout(worker.timeout))),
        Some(Ok(Err(error))) if !has_closed_pipe(&error) => Err(explain_output(&error)),
        Some(Ok(Ok(verdict))) => verdict.map_err(ComponentError::from),
        Some(Ok(Err(error))) => {
            // The compiler has closed its pipe without an answer. Kill it in case it still runs,
            // because nothing measures its memory any more. If it has already exited, this doesn't
            // change its exit status.
            let _ = child.start_kill();
            let (status, stderr) = wait_for_exit(&mut child).await;
            Err(ComponentError::Compiler(match compilation.permit.size_when_killed() {
                Some(size) => {
                    tracing::warn!(
                        tenant = &*compilation.budget.name,
                        compiler_mib = size >> 20,
                        host_memory_mib = compilation.budget.shared.capacity >> 20,
                        "compiler killed: the host ran short of memory"
                    );
                    CompilerFailure::HostMemory(size)
                }
                None => explain(&error, status, &stderr, worker),
            }))
        }
    };

    // Does nothing if the process has already ended.
    let _ = child.kill().await;
    result
}

fn spawn(worker: &CompileWorker, args: CompilerArgs) -> io::Result<Child> {
    worker
        .program
        .command()
        .args(args.format())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
}

/// Returns the worker's exit status, if it exits in time, and its error output.
async fn wait_for_exit(child: &mut Child) -> (Option<ExitStatus>, String) {
    let mut output = Vec::new();
    let exit = async {
        if let Some(stderr) = child.stderr.take() {
            // The output is only an explanation, so errors are ignored.
            let _ = stderr.take(MAX_STDERR_BYTES).read_to_end(&mut output).await;
        }
        child.wait().await.ok()
    };
    let status = timeout(EXIT_TIMEOUT, exit).await.ok().flatten();
    (status, String::from_utf8_lossy(&output).trim().to_owned())
}

fn has_closed_pipe(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe)
}

/// Explains why the supervisor didn't accept a compiler's output.
fn explain_output(error: &io::Error) -> ComponentError {
    let text = error.to_string();
    match error.kind() {
        io::ErrorKind::OutOfMemory => ComponentError::Host(text),
        io::ErrorKind::FileTooLarge => ComponentError::Compiler(CompilerFailure::OutputLimit(text)),
        _ => ComponentError::Compiler(CompilerFailure::Crashed(text)),
    }
}

/// Explains why a worker gave no answer.
fn explain(
    error: &io::Error,
    status: Option<ExitStatus>,
    stderr: &str,
    worker: &CompileWorker,
) -> CompilerFailure {
    let signal = status.and_then(|status| status.signal());
    if signal == Some(Signal::XCPU.as_raw()) {
        return CompilerFailure::CpuLimit(worker.max_cpu_time);
    }
    // Rust prints the first text when an allocation fails. The second is `ENOMEM`.
    if stderr.contains("memory allocation of") || stderr.contains("os error 12") {
        return CompilerFailure::MemoryLimit(worker.max_memory);
    }

    let reason = escape(stderr.lines().last().unwrap_or_default(), MAX_REASON_BYTES);
    let text = match (signal, reason.is_empty()) {
        (Some(signal), true) => format!("signal {signal}"),
        (Some(signal), false) => format!("signal {signal}: {reason}"),
        (None, true) => error.to_string(),
        (None, false) => reason,
    };
    CompilerFailure::Crashed(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::no_worker::NoWorker;
    use pumphouse_protocol::common::ThreadError;
    use std::pin::pin;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_compiler_thread_waits_while_threads_are_short() {
        let budget = TenantBudget::with_memory(1 << 30);
        let refuse = || {
            let error = ThreadError("other", io::ErrorKind::WouldBlock.into());
            ready(Err::<(), _>(io::Error::other(error)))
        };
        let mut other_work = Box::pin(budget.retry_while_short(refuse, shortage_in));
        assert!(timeout(SECOND, &mut other_work).await.is_err());

        let worker: Arc<dyn LinkedWorker> = Arc::new(NoWorker);
        let mut start = pin!(start_thread(&worker, &budget, Task::Compile, 0));
        assert!(timeout(SECOND, &mut start).await.is_err());

        drop(other_work);
        start.await.unwrap();
    }
}
