//! Compiles components one at a time, with a fair queue for tenants.
//!
//! A low-priority thread takes the jobs in turn. It reads a component only when its turn has come, so waiting jobs need
//! little memory. It stores the result in the cache, where the next job for the same component finds it.

mod process;
mod protocol;
mod queue;
mod worker;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use crate::cache::DiskCache;
use crate::errors::{CompilerFailure, ComponentError, SandboxError};
use crate::file;
use crate::settings::{CompileMode, SandboxSettings};
use crate::util::{lock, lower_thread_priority, sha256, spawn_thread};
use queue::RoundRobin;

pub use worker::compile_worker;

const THREAD_NAME: &str = "pumphouse-compile";

/// Each waiting job needs some hundred bytes.
const MAX_JOBS_PER_TENANT: usize = 10_000;

/// The compiler's thread. Dropping this stops it and aborts the current compilation.
pub(crate) struct Compiler(Arc<Shared>);

struct Shared {
    mode: CompileMode,
    max_component_bytes: u64,
    cache: Option<Arc<DiskCache>>,
    queue: Mutex<RoundRobin<Job>>,
    job_added: Notify,
    stop: CancellationToken,
    is_low_priority: AtomicBool,
}

struct Job {
    path: PathBuf,
    /// The digest of the expected component. The file may have changed when it is read.
    digest: String,
    /// Whether the cache has an unusable artifact of the component.
    replaces_artifact: bool,
    reply: oneshot::Sender<Result<CompileOutput, ComponentError>>,
}

pub(crate) struct CompileOutput {
    /// `None` if an earlier job has stored it in the cache.
    pub(crate) artifact: Option<Vec<u8>>,
    pub(crate) is_cached: bool,
}

impl Compiler {
    pub(crate) fn start(
        settings: &SandboxSettings,
        cache: Option<Arc<DiskCache>>,
    ) -> Result<Self, SandboxError> {
        let shared = Arc::new(Shared {
            mode: settings.compile_mode.clone(),
            max_component_bytes: settings.max_component_bytes,
            cache,
            queue: Mutex::new(RoundRobin::new(MAX_JOBS_PER_TENANT)),
            job_added: Notify::new(),
            stop: CancellationToken::new(),
            is_low_priority: AtomicBool::new(false),
        });
        let compiler = Self(shared.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| SandboxError::Thread(THREAD_NAME, error))?;
        spawn_thread(THREAD_NAME, move || runtime.block_on(shared.run()))?;
        Ok(compiler)
    }

    /// Compiles a component that couldn't be loaded from the cache. This takes seconds for a large component, and
    /// longer if others are waiting.
    ///
    /// Dropping the future cancels the job unless it has started.
    pub(crate) async fn compile(
        &self,
        tenant: &Arc<str>,
        path: &Path,
        digest: &str,
    ) -> Result<CompileOutput, ComponentError> {
        if self.0.stop.is_cancelled() {
            return Err(ComponentError::ShutDown);
        }
        let (reply, result) = oneshot::channel();
        let replaces_artifact = self.0.is_cached(digest);
        let job = Job { path: path.into(), digest: digest.into(), replaces_artifact, reply };
        if lock(&self.0.queue).push(tenant, job).is_err() {
            return Err(ComponentError::CompilerBusy(tenant.to_string()));
        }
        self.0.job_added.notify_one();
        result.await.unwrap_or(Err(ComponentError::ShutDown))
    }

    /// Starts all further workers at low priority, because the host now handles messages.
    pub(crate) fn lower_priority(&self) {
        // Every call gets here, and reading is cheaper than writing.
        if !self.0.is_low_priority.load(Relaxed) {
            self.0.is_low_priority.store(true, Relaxed);
        }
    }

    /// Aborts the current compilation and rejects further jobs.
    pub(crate) fn stop(&self) {
        self.0.stop.cancel();
        *lock(&self.0.queue) = RoundRobin::new(0);
        self.0.job_added.notify_one();
    }
}

impl Drop for Compiler {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    async fn run(&self) {
        // A worker sets its own priority.
        if matches!(self.mode, CompileMode::InProcess) {
            lower_thread_priority();
        }
        while !self.stop.is_cancelled() {
            let job = lock(&self.queue).pop();
            match job {
                Some(job) if job.reply.is_closed() => {}
                Some(job) => {
                    let result = self.run_job(&job).await;
                    // The caller may have stopped waiting.
                    drop(job.reply.send(result));
                }
                None => self.job_added.notified().await,
            }
        }
    }

    async fn run_job(&self, job: &Job) -> Result<CompileOutput, ComponentError> {
        if !job.replaces_artifact && self.is_cached(&job.digest) {
            return Ok(CompileOutput { artifact: None, is_cached: true });
        }
        let (component, _) = file::read(&job.path, self.max_component_bytes)?;
        if sha256(&component) != job.digest {
            return Err(ComponentError::FileChanged);
        }
        let artifact = match &self.mode {
            CompileMode::InProcess => self.compile_in_process(&component)?,
            CompileMode::Worker(worker) => {
                let is_low_priority = self.is_low_priority.load(Relaxed);
                process::compile(worker, &component, is_low_priority, &self.stop).await?
            }
        };
        let is_cached =
            self.cache.as_ref().is_some_and(|cache| cache.insert(&job.digest, &artifact));
        Ok(CompileOutput { artifact: Some(artifact), is_cached })
    }

    fn compile_in_process(&self, component: &[u8]) -> Result<Vec<u8>, ComponentError> {
        catch_unwind(AssertUnwindSafe(|| crate::engine::compile(component)))
            .map_err(|_| ComponentError::Compiler(CompilerFailure::Crashed("panic".to_owned())))?
            .map_err(ComponentError::Invalid)
    }

    fn is_cached(&self, digest: &str) -> bool {
        self.cache.as_ref().is_some_and(|cache| cache.contains(digest))
    }
}
