//! Inspects and compiles components, each in a separate, confined process: a compiler, here also
//! called a worker. A few threads supervise the compilations, and take them from a queue that is
//! fair to all tenants.
//!
//! A component is read only when its turn has come, so waiting jobs need little memory. The
//! artifact goes to the cache, where the tenant's next job for the same component finds it.

mod output;
mod process;
mod queue;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_protocol::LinkedWorker;
use pumphouse_protocol::bundle::MAX_INDEX_BYTES;
use pumphouse_protocol::common::{ThreadError, spawn_thread};
use pumphouse_protocol::compile::{MAX_FUNCTIONS_BYTES, MAX_SUMMARY_BYTES, Summary, Task};
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use crate::budget::{CompilerPermit, TenantBudget, UnnamedFile};
use crate::cache::{DiskCache, artifact_key};
use crate::component::{ComponentReader, Fingerprint};
use crate::errors::{CompilerFailure, ComponentError, SandboxError};
use crate::settings::{CompileWorker, SandboxSettings};
use crate::tenant::Tenant;
use process::Compilation;
use queue::{JobInfo, MAX_RUNNING_PER_TENANT, RoundRobin};

const THREAD_NAME: &str = "pumphouse-compile";
/// The number of concurrent compilations. It is one more than a single tenant may run, so that no
/// tenant can take all threads. It is no higher, because each compiler may use gigabytes of memory.
const THREADS: usize = MAX_RUNNING_PER_TENANT + 1;

/// Limits a tenant's waiting jobs. Each needs a few hundred bytes.
const MAX_JOBS_PER_TENANT: usize = 10_000;
/// The memory that a compiler needs for a small component, in bytes.
const BASE_MEMORY: u64 = 16 << 20;
/// The further memory that a compiler is expected to need for each byte of the component.
const MEMORY_PER_BYTE: u64 = 16;

/// Limits an artifact's size relative to its component. An artifact is usually three times as large
/// as its component, or ten times if the component is small.
const MAX_ARTIFACT_RATIO: u64 = 32;
/// Artifacts up to this size are accepted whatever their ratio is.
const SMALL_ARTIFACT_BYTES: u64 = 4 << 20;
/// The time limit for inspecting a component, because other tenants' deployments may wait
/// meanwhile. Inspecting a normal component takes a second at most.
const MAX_INSPECTION_TIME: Duration = Duration::from_secs(120);

/// The compiler's threads. Dropping this stops them and aborts the current compilations.
pub(crate) struct Compiler(Arc<Shared>);

struct Shared {
    worker: Option<CompileWorker>,
    linked_worker: Arc<dyn LinkedWorker>,
    requires_seccomp: bool,
    cache_folder: Option<PathBuf>,
    max_component_bytes: u64,
    cache: Option<Arc<DiskCache>>,
    queue: Mutex<RoundRobin<Job>>,
    queue_changed: Notify,
    stop: CancellationToken,
    is_low_priority: AtomicBool,
}

pub(crate) struct CompileRequest<'a> {
    /// Names the tenant in the cache.
    pub(crate) namespace: &'a str,
    /// A name that is the same for all versions of a handler. If the component has no interpreter,
    /// it reuses the compiled functions of the previous component with this name.
    pub(crate) series: &'a str,
    /// Identifies the component's interpreter, if it has one. A tenant's components with the same
    /// interpreter reuse each other's compiled functions.
    pub(crate) interpreter: Option<&'a str>,
    pub(crate) path: &'a Path,
    /// The digest of the code, without the bundled files.
    pub(crate) digest: &'a str,
    /// The size of the code at the start of the file. Bundled files may follow it.
    pub(crate) code_bytes: u64,
    /// See [`JobInfo::has_priority`].
    pub(crate) has_priority: Arc<AtomicBool>,
}

struct Job {
    budget: Arc<TenantBudget>,
    path: PathBuf,
    /// The key of the compiled functions in the cache.
    functions_key: Arc<str>,
    /// The digest that the code must have. The file may have changed by the time the job reads it.
    digest: String,
    code_bytes: u64,
    /// The artifact's key in the cache.
    key: Arc<str>,
    /// Cancelled at the shutdown, and when the caller stops waiting.
    cancel: CancellationToken,
    /// Whether the cache already had an artifact of the component when the job was queued. A caller
    /// compiles only if it can't use the cached artifact, so the job must then compile a new one.
    replaces_artifact: bool,
    reply: oneshot::Sender<Result<CompileOutput, ComponentError>>,
}

pub(crate) struct CompileOutput {
    /// The compiled code. `None` if an earlier job has stored it in the cache, where the caller
    /// must get it.
    pub(crate) artifact: Option<UnnamedFile>,
    pub(crate) is_cached: bool,
}

/// What an inspection has found.
pub(crate) struct Inspection {
    /// The digest of the whole file. The host computes it itself, so the compiler can't forge it.
    pub(crate) digest: String,
    pub(crate) summary: Summary,
    /// `None` if the component has no bundled files.
    pub(crate) bundle: Option<UnnamedFile>,
}

impl Compiler {
    pub(crate) fn start(
        settings: &SandboxSettings,
        linked_worker: Arc<dyn LinkedWorker>,
        cache: Option<Arc<DiskCache>>,
    ) -> Result<Self, SandboxError> {
        let shared = Arc::new(Shared {
            worker: settings.compile_worker.clone(),
            linked_worker,
            requires_seccomp: settings.requires_seccomp,
            cache_folder: settings.cache.clone(),
            max_component_bytes: settings.max_component_bytes,
            cache,
            queue: Mutex::new(RoundRobin::new(MAX_JOBS_PER_TENANT)),
            queue_changed: Notify::new(),
            stop: CancellationToken::new(),
            is_low_priority: AtomicBool::new(false),
        });

        let compiler = Self(shared.clone());
        for shared in std::iter::repeat_n(shared, THREADS) {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(|error| ThreadError(THREAD_NAME, error))?;
            spawn_thread(THREAD_NAME, move || runtime.block_on(shared.run()))?;
        }

        Ok(compiler)
    }

    /// Compiles a component that couldn't be loaded from the cache. This takes seconds for a large
    /// component, and longer if others are waiting.
    ///
    /// Dropping the future cancels the job and kills its worker.
    pub(crate) async fn compile(
        &self,
        tenant: &Tenant,
        request: CompileRequest<'_>,
    ) -> Result<CompileOutput, ComponentError> {
        let CompileRequest {
            namespace,
            series,
            interpreter,
            path,
            digest,
            code_bytes,
            has_priority,
        } = request;
        let key = artifact_key(namespace, digest);
        // Each tenant has a separate key. Otherwise a fast compilation would reveal that another
        // tenant has the same functions.
        let functions_key: Arc<str> =
            format!("functions/{namespace}/{}", interpreter.unwrap_or(series)).into();

        let mut info = JobInfo { key: key.clone(), missing_interpreter: None, has_priority };
        if interpreter.is_some() && self.0.cache.is_some() && !self.0.is_cached(&functions_key) {
            info.missing_interpreter = Some(functions_key.clone());
        }

        let (reply, result) = oneshot::channel();
        let job = Job {
            budget: tenant.budget.clone(),
            path: path.into(),
            functions_key,
            digest: digest.into(),
            code_bytes,
            replaces_artifact: self.0.is_cached(&key),
            key,
            cancel: self.0.stop.child_token(),
            reply,
        };

        let _cancel_on_drop = job.cancel.clone().drop_guard();
        if !self.0.queue.lock().push(&tenant.name, info, job) && !self.0.stop.is_cancelled() {
            return Err(ComponentError::CompilerBusy(tenant.name.to_string()));
        }

        self.0.queue_changed.notify_waiters();
        result.await.unwrap_or(Err(ComponentError::ShutDown))
    }

    /// Waits for the memory to inspect a file of this size. Cancel-safe.
    pub(crate) async fn admit_inspection(tenant: &Tenant, file_bytes: u64) -> CompilerPermit {
        tenant.budget.wait_for_open_files().await;
        // An inspection holds the file in memory, and may also copy the files that are bundled in
        // it.
        tenant.budget.add_compiler(file_bytes, 2 * file_bytes).await
    }

    /// A token for [`Self::inspect`]. The shutdown cancels it too.
    pub(crate) fn new_cancellation(&self) -> CancellationToken {
        self.0.stop.child_token()
    }

    /// Lets a compiler find out what a component needs, without compiling it. Blocks.
    ///
    /// An inspection doesn't queue behind compilations, because the component may be in the cache
    /// already, and then shouldn't wait for them.
    pub(crate) fn inspect(
        &self,
        tenant: &Tenant,
        path: &Path,
        permit: CompilerPermit,
        cancel: &CancellationToken,
    ) -> Result<Inspection, ComponentError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(ComponentError::host)?.block_on(self.0.inspect(
            &tenant.budget,
            path,
            permit,
            cancel,
        ))
    }

    /// Whether a thread is compiling the artifact with this key.
    pub(crate) fn is_compiling(&self, key: &str) -> bool {
        self.0.queue.lock().is_running(key)
    }

    /// Starts all further compilers at low priority, because the host now handles messages.
    pub(crate) fn lower_priority(&self) {
        // Every call gets here, and reading is cheaper than writing.
        if !self.0.is_low_priority.load(Relaxed) {
            self.0.is_low_priority.store(true, Relaxed);
        }
    }

    /// Aborts the current compilations and rejects further jobs.
    pub(crate) fn stop(&self) {
        self.0.stop.cancel();
        *self.0.queue.lock() = RoundRobin::new(0);
    }
}

impl Drop for Compiler {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    async fn run(&self) {
        while !self.stop.is_cancelled() {
            // Created first, so that it also notices a change right after `pop`.
            let queue_changed = self.queue_changed.notified();
            let Some(job) = self.queue.lock().pop() else {
                self.stop.run_until_cancelled(queue_changed).await;
                continue;
            };

            let result = self.run_job(&job).await;
            self.queue.lock().finish(&job.key);
            self.queue_changed.notify_waiters();

            // The caller may have stopped waiting.
            drop(job.reply.send(result));
        }
    }

    async fn run_job(&self, job: &Job) -> Result<CompileOutput, ComponentError> {
        if job.cancel.is_cancelled() {
            return Err(ComponentError::ShutDown);
        }
        if !job.replaces_artifact && self.is_cached(&job.key) {
            return Ok(CompileOutput { artifact: None, is_cached: true });
        }

        let size = Fingerprint::read(&job.path).size;
        let expected = size * MEMORY_PER_BYTE;
        let result = self.compile_within_budget(job, self.worker.as_ref(), size, expected).await;

        // If the compiler ran out of memory, try again on one thread, which needs less memory than
        // several threads. Otherwise the number of cores would decide whether a host accepts a
        // component.
        let had_threads = self.worker.as_ref().is_some_and(|worker| worker.threads > 1);
        let expected = match result {
            Err(ComponentError::Compiler(CompilerFailure::MemoryLimit(_))) if had_threads => {
                expected
            }
            // The host ran short of memory and killed the compiler. Try again if it had several
            // threads, or if it had less than half of the host's memory, because other work may
            // then have caused the shortage. The higher estimate lets fewer compilers run next to
            // this one.
            Err(ComponentError::Compiler(CompilerFailure::HostMemory(used)))
                if had_threads || used < job.budget.shared.capacity / 2 =>
            {
                expected.max(2 * used)
            }
            result => return result,
        };
        let worker = self.worker.clone().map(|worker| CompileWorker { threads: 1, ..worker });
        self.compile_within_budget(job, worker.as_ref(), size, expected).await
    }

    async fn compile_within_budget(
        &self,
        job: &Job,
        worker: Option<&CompileWorker>,
        file_bytes: u64,
        expected_memory: u64,
    ) -> Result<CompileOutput, ComponentError> {
        let admission = async {
            job.budget.wait_for_open_files().await;
            job.budget.admit_compiler(BASE_MEMORY + file_bytes, BASE_MEMORY + expected_memory).await
        };
        let permit = job.cancel.run_until_cancelled(admission).await;
        self.compile(job, worker, permit.ok_or(ComponentError::ShutDown)?).await
    }

    async fn compile(
        &self,
        job: &Job,
        worker: Option<&CompileWorker>,
        permit: CompilerPermit,
    ) -> Result<CompileOutput, ComponentError> {
        let mut component = ComponentReader::open(&job.path, self.max_component_bytes)?;
        component.truncate(job.code_bytes);
        let max_artifact = (component.remaining() * MAX_ARTIFACT_RATIO).max(SMALL_ARTIFACT_BYTES);

        let mut artifact = self.new_file(&job.budget)?;
        let mut functions = self.cache.as_ref().map(|_| self.new_file(&job.budget)).transpose()?;
        let functions_output: &mut dyn Write = match &mut functions {
            Some(file) => file,
            None => &mut io::sink(),
        };
        let compilation = Compilation {
            task: Task::Compile,
            component: &mut component,
            previous_functions: self
                .cache
                .as_ref()
                .and_then(|it| it.verified_copy(&job.functions_key, &job.budget)),
            outputs: [(functions_output, MAX_FUNCTIONS_BYTES), (&mut artifact, max_artifact)],
            budget: &job.budget,
            permit,
            is_low_priority: self.is_low_priority.load(Relaxed),
            requires_seccomp: self.requires_seccomp,
        };

        let result = self.run_compiler(worker, compilation, &job.cancel).await;
        // Check the digest before the result. If the file has changed, that explains any error, and
        // its code must not be cached under the old digest.
        if component.finish()? != job.digest {
            return Err(ComponentError::FileChanged);
        }
        result?;

        if let Some(functions) = &mut functions
            && functions.size() > 0
            && self.store(&job.functions_key, functions)
        {
            self.queue.lock().mark_interpreter_cached(&job.functions_key);
        }
        let is_cached = self.store(&job.key, &mut artifact);
        Ok(CompileOutput { artifact: Some(artifact), is_cached })
    }

    async fn inspect(
        &self,
        budget: &Arc<TenantBudget>,
        path: &Path,
        permit: CompilerPermit,
        cancel: &CancellationToken,
    ) -> Result<Inspection, ComponentError> {
        let mut component = ComponentReader::open(path, self.max_component_bytes)?;
        let max_bundle = component.remaining() + MAX_INDEX_BYTES;
        let (mut bundle, mut summary) = (self.new_file(budget)?, Vec::new());
        let compilation = Compilation {
            task: Task::Inspect,
            component: &mut component,
            previous_functions: None,
            outputs: [(&mut bundle, max_bundle), (&mut summary, MAX_SUMMARY_BYTES)],
            budget,
            permit,
            // The compiler inherits this thread's priority, which the caller has chosen.
            is_low_priority: false,
            requires_seccomp: self.requires_seccomp,
        };

        let mut worker = self.worker.clone();
        if let Some(worker) = &mut worker {
            worker.timeout = worker.timeout.min(MAX_INSPECTION_TIME);
            worker.threads = 1;
        }
        let result = self.run_compiler(worker.as_ref(), compilation, cancel).await;
        let digest = component.finish()?;
        result?;

        let malformed = || CompilerFailure::Crashed("malformed summary".to_owned());
        let summary =
            Summary::decode(&summary).ok_or_else(|| ComponentError::Compiler(malformed()))?;
        let bundle = (bundle.size() > 0).then(|| bundle.into_read_only());
        Ok(Inspection {
            digest,
            summary,
            bundle: bundle.transpose().map_err(ComponentError::host)?,
        })
    }

    async fn run_compiler(
        &self,
        worker: Option<&CompileWorker>,
        compilation: Compilation<'_>,
        stop: &CancellationToken,
    ) -> Result<(), ComponentError> {
        match worker {
            Some(worker) => process::compile_in_process(worker, compilation, stop).await,
            None => process::compile_on_thread(&self.linked_worker, compilation).await,
        }
    }

    fn new_file(&self, budget: &Arc<TenantBudget>) -> Result<UnnamedFile, ComponentError> {
        UnnamedFile::new(self.cache_folder.as_deref(), budget).map_err(ComponentError::host)
    }

    /// Stores a file in the cache. Returns false if that fails, or if there is no cache.
    fn store(&self, key: &str, file: &mut UnnamedFile) -> bool {
        match (&self.cache, file.rewound()) {
            (Some(cache), Ok(content)) => cache.insert(key, content),
            _ => false,
        }
    }

    fn is_cached(&self, key: &str) -> bool {
        self.cache.as_ref().is_some_and(|cache| cache.contains(key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiting_and_later_jobs_report_the_shutdown() {
        let compiler = Compiler::start(
            &SandboxSettings::default(),
            Arc::new(crate::no_worker::NoWorker),
            None,
        )
        .unwrap();
        let tenants = crate::tenant::TenantRegistry::new(crate::budget::Budget::new(None));
        let tenant = tenants.owner("acme/orders").tenant.clone();
        let request = || CompileRequest {
            namespace: "acme",
            series: "orders",
            interpreter: None,
            // Reading this file would fail with another error.
            path: Path::new("missing.wasm"),
            digest: "digest",
            code_bytes: 0,
            has_priority: Arc::default(),
        };
        let compile = || compiler.compile(&tenant, request());
        // Pretend that the same component is being compiled, so that the next job must wait.
        let running = JobInfo { key: artifact_key("acme", "digest"), ..JobInfo::default() };
        compiler.0.queue.lock().start(tenant.name.clone(), running);
        let (waiting, ()) = tokio::join!(biased; compile(), async { compiler.stop() });
        assert!(matches!(waiting, Err(ComponentError::ShutDown)));
        assert!(matches!(compile().await, Err(ComponentError::ShutDown)));
    }
}
