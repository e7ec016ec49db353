//! The host's side of a compile worker: one process for each component.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Child;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::protocol::{Response, WorkerArgs, read_frame, read_response};
use crate::errors::{CompilerFailure, ComponentError};
use crate::settings::CompileWorker;
use crate::text::escape;

/// Limits an artifact's size relative to its component. The usual ratio is three, or ten for small
/// components.
const MAX_ARTIFACT_RATIO: u64 = 32;
/// Artifacts up to this size are accepted whatever their ratio is.
const SMALL_ARTIFACT_BYTES: u64 = 64 * 1024 * 1024;

const MAX_STDERR_BYTES: u64 = 8 * 1024;
const MAX_REASON_BYTES: usize = 300;
/// How long a worker may take to exit after it answered or failed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Compiles in a separate process, which has ended when this returns. Replaces the previous
/// version's `functions` with those of this version.
pub(super) async fn compile(
    worker: &CompileWorker,
    component: &[u8],
    functions: &mut Vec<u8>,
    is_low_priority: bool,
    stop: &CancellationToken,
) -> Result<Vec<u8>, ComponentError> {
    let args = WorkerArgs {
        host_pid: std::process::id().into(),
        max_memory: worker.max_memory,
        max_cpu_seconds: worker.max_cpu_time.as_secs().max(1),
        component_bytes: component.len() as u64,
        is_low_priority,
    };

    let mut child = spawn(worker, args)
        .map_err(|error| ComponentError::Host(format!("can't start a compile worker: {error}")))?;
    let response = timeout(worker.timeout, exchange(&mut child, component, functions));
    let result = match stop.run_until_cancelled(response).await {
        None => Err(ComponentError::ShutDown),
        Some(Err(_)) => Err(ComponentError::Compiler(CompilerFailure::Timeout(worker.timeout))),
        Some(Ok(response)) => {
            let (status, stderr) = wait_for_exit(&mut child).await;
            response
                .map_err(|error| ComponentError::Compiler(explain(&error, status, &stderr, worker)))
                .and_then(|response| response.map_err(ComponentError::Invalid))
        }
    };

    // Does nothing if the process has already ended.
    let _ = child.kill().await;
    result
}

fn spawn(worker: &CompileWorker, args: WorkerArgs) -> io::Result<Child> {
    worker
        .program
        .command()
        .args(args.format())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
}

/// Sends the component and reads the response. If this fails, the worker's error output says why.
async fn exchange(
    child: &mut Child,
    component: &[u8],
    functions: &mut Vec<u8>,
) -> io::Result<Response> {
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut stdin, mut stdout) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    stdin.write_all(component).await?;
    stdin.write_all(&std::mem::take(functions)).await?;
    drop(stdin);
    *functions = read_frame(&mut stdout, super::functions::MAX_BYTES).await?.unwrap_or_default();
    let max_bytes = (component.len() as u64).saturating_mul(MAX_ARTIFACT_RATIO);
    read_response(stdout, max_bytes.max(SMALL_ARTIFACT_BYTES)).await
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
