//! Compiles components one at a time, with a fair queue for tenants.
//!
//! A low-priority thread takes the jobs in turn. It reads a component only when its turn has come, so waiting jobs need
//! little memory. It stores the result in the cache, where the next job for the same component finds it.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Notify, oneshot};
use wasmtime::Engine;

use crate::cache::Cache;
use crate::errors::{CompilerEnd, DeployError, SandboxError};
use crate::settings::Compiling;
use crate::turns::Turns;
use crate::worker::LOW_PRIORITY;
use crate::{digest, file, process};

const NAME: &str = "pumphouse-compile";

/// Maximum number of waiting jobs of one tenant. Each needs some hundred bytes.
const MOST_WAITING: usize = 10_000;

/// The compiler's thread. Dropping this stops it and aborts the current compilation.
#[derive(Debug)]
pub(crate) struct Compiler {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    turns: Mutex<Turns<Job>>,
    bell: Notify,
    stop: Notify,
    stopped: AtomicBool,
    /// Whether a message was handled. From then on, compiling runs at low priority.
    served: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct Work {
    pub(crate) tenant: Arc<str>,
    pub(crate) path: PathBuf,
    /// The digest of the expected component. The file may have changed when it is read.
    pub(crate) digest: String,
    /// Maximum size of the component, in bytes.
    pub(crate) most: u64,
    /// Whether to ignore the artifact in the cache because it is unusable.
    pub(crate) anew: bool,
}

#[derive(Debug)]
struct Job {
    work: Work,
    answer: oneshot::Sender<Result<Compiled, DeployError>>,
}

#[derive(Debug)]
pub(crate) struct Compiled {
    /// The digest of the component.
    pub(crate) digest: String,
    /// `None` if the cache already had it.
    pub(crate) artifact: Option<Vec<u8>>,
    /// Whether it is in the cache.
    pub(crate) kept: bool,
}

#[derive(Debug)]
pub(crate) enum CompileError {
    /// The component is invalid.
    Invalid(String),
    /// The component exceeded the compiler's limits.
    Ended(CompilerEnd),
    /// The compile worker couldn't be started.
    NoWorker(io::Error),
    /// The sandbox was shut down.
    Stopped,
}

impl Compiler {
    pub(crate) fn start(
        engine: &Engine,
        how: &Compiling,
        cache: Option<Arc<Cache>>,
    ) -> Result<Self, SandboxError> {
        let failed = |error| SandboxError::Thread(NAME, error);
        let shared = Arc::new(Shared {
            turns: Mutex::new(Turns::new(MOST_WAITING)),
            bell: Notify::new(),
            stop: Notify::new(),
            stopped: AtomicBool::new(false),
            served: AtomicBool::new(false),
        });
        let bench = Bench { engine: engine.clone(), how: how.clone(), cache };
        let jobs = shared.clone();
        let runtime = Builder::new_current_thread().enable_all().build().map_err(failed)?;
        thread::Builder::new()
            .name(NAME.to_owned())
            .spawn(move || work(&runtime, &bench, &jobs))
            .map_err(failed)?;
        Ok(Self { shared })
    }

    /// Compiles a component when its tenant's turn has come. This takes seconds for a large component, and longer if
    /// others are waiting.
    ///
    /// Dropping the future cancels the job unless it has started.
    ///
    /// # Errors
    /// The component can't be read or compiled, or too many jobs are waiting.
    pub(crate) async fn compile(&self, work: Work) -> Result<Compiled, DeployError> {
        let (answer, result) = oneshot::channel();
        let (tenant, path) = (work.tenant.clone(), work.path.clone());
        if self.shared.stopped.load(Ordering::Acquire) {
            return Err(deploy_error(path, CompileError::Stopped));
        }
        let pushed = self.shared.turns().push(&tenant, Job { work, answer });
        if pushed.is_err() {
            let tenant = tenant.to_string();
            return Err(DeployError::CompilerBusy { path, tenant, waiting: MOST_WAITING });
        }
        self.shared.bell.notify_one();
        result.await.unwrap_or_else(|_| Err(deploy_error(path, CompileError::Stopped)))
    }

    /// Reports that the host handles messages, so compiling must run at low priority.
    pub(crate) fn note_served(&self) {
        if !self.shared.served.load(Ordering::Relaxed) {
            self.shared.served.store(true, Ordering::Relaxed);
        }
    }

    /// Aborts the current compilation and rejects further jobs.
    pub(crate) fn stop(&self) {
        self.shared.stopped.store(true, Ordering::Release);
        *self.shared.turns() = Turns::new(0);
        self.shared.bell.notify_one();
        self.shared.stop.notify_one();
    }
}

impl Drop for Compiler {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    fn turns(&self) -> MutexGuard<'_, Turns<Job>> {
        self.turns.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the next job that wasn't cancelled. Returns `None` after a shutdown.
    async fn next(&self) -> Option<Job> {
        loop {
            if self.stopped.load(Ordering::Acquire) {
                return None;
            }
            let job = self.turns().pop();
            match job {
                Some(job) if job.answer.is_closed() => {}
                Some(job) => return Some(job),
                None => self.bell.notified().await,
            }
        }
    }
}

struct Bench {
    engine: Engine,
    how: Compiling,
    cache: Option<Arc<Cache>>,
}

fn work(runtime: &Runtime, bench: &Bench, shared: &Shared) {
    // On Linux this sets the priority of the calling thread, not of the process. A worker sets its own.
    if matches!(bench.how, Compiling::Here)
        && let Err(error) = rustix::process::setpriority_process(None, LOW_PRIORITY)
    {
        tracing::warn!(%error, "compiler priority not lowered");
    }
    runtime.block_on(async {
        while let Some(Job { work, answer }) = shared.next().await {
            let done = bench.work(&work, shared).await;
            // The caller may have stopped waiting.
            drop(answer.send(done));
        }
    });
}

impl Bench {
    async fn work(&self, work: &Work, shared: &Shared) -> Result<Compiled, DeployError> {
        if !work.anew && self.cache.as_ref().is_some_and(|cache| cache.has(&work.digest)) {
            return Ok(Compiled { digest: work.digest.clone(), artifact: None, kept: true });
        }
        let (component, _) = file::read(&work.path, work.most)?;
        if digest::of(&component) != work.digest {
            return Err(DeployError::Unsettled { path: work.path.clone() });
        }
        let compiled = match &self.how {
            Compiling::Here => self.here(&component),
            Compiling::Worker(worker) => {
                let gives_way = shared.served.load(Ordering::Relaxed);
                process::compile(worker, &component, gives_way, &shared.stop).await
            }
        };
        let artifact = compiled.map_err(|error| deploy_error(work.path.clone(), error))?;
        let kept = self.cache.as_ref().is_some_and(|cache| cache.put(&work.digest, &artifact));
        Ok(Compiled { digest: work.digest.clone(), artifact: Some(artifact), kept })
    }

    fn here(&self, component: &[u8]) -> Result<Vec<u8>, CompileError> {
        match catch_unwind(AssertUnwindSafe(|| self.engine.precompile_component(component))) {
            Ok(compiled) => compiled.map_err(|error| CompileError::Invalid(format!("{error:#}"))),
            Err(_) => {
                let text = "it panicked; the host's log says more".to_owned();
                Err(CompileError::Ended(CompilerEnd::Crashed { text }))
            }
        }
    }
}

fn deploy_error(path: PathBuf, error: CompileError) -> DeployError {
    match error {
        CompileError::Invalid(text) => DeployError::Compile { path, text },
        CompileError::Ended(end) => DeployError::CompilerEnded { path, end },
        CompileError::NoWorker(error) => {
            DeployError::Host { path, text: format!("no compile worker could be started: {error}") }
        }
        CompileError::Stopped => {
            DeployError::Host { path, text: "the sandbox was shut down".to_owned() }
        }
    }
}
