//! The parts that all trials share: one sandbox, as in a real host, and the neighbour.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_contract::isolation::Isolation;
use pumphouse_sandbox::{
    CompileWorker, HandlerSpec, LoadedHandler, Sandbox, SandboxSettings, WorkerProgram,
};
use pumphouse_test_brokers::Postgres;
use tempfile::TempDir;
use tokio::sync::{Mutex, OnceCell};

use crate::generated;
use crate::row::{Component, Row};
use crate::rows::{self, credentials};
use crate::server;
use crate::subscription::TestSubscription;

/// The argument that makes this program a compile worker.
pub(crate) const WORKER: &str = "worker";

/// Long enough for a debug build.
const COMPILE_TIME: Duration = Duration::from_secs(30);

/// Few enough that one attack can occupy them all, on any machine.
pub(crate) const GUEST_THREADS: usize = 2;

/// The shared parts. There is one harness for the whole test run.
pub(crate) struct Harness {
    pub(crate) sandbox: Sandbox,
    /// An honest handler of another tenant, which always has work.
    pub(crate) neighbour: TestSubscription,
    /// A handler of another tenant, whose cloud credentials the attackers want.
    _victim: Arc<LoadedHandler>,
    /// Allows one attack on the neighbour at a time. If the neighbour starves, the trial that
    /// caused it then fails, and no other.
    pub(crate) attack: Mutex<()>,
    postgres: OnceCell<Postgres>,
    folder: TempDir,
    files: AtomicUsize,
}

impl Harness {
    pub(crate) async fn new() -> Result<Arc<Self>> {
        let folder = tempfile::tempdir()?;
        let settings = SandboxSettings {
            compile_worker: Some(WorkerProgram::this_program(WORKER).into()),
            // Starts empty, so that every run attacks the compiler.
            cache: Some(folder.path().join("cache")),
            guest_threads: Some(GUEST_THREADS),
            cleanup_interval: Duration::from_millis(50),
            ..environment()
        };
        let sandbox = pumphouse_sandbox::start(settings)?;
        let path = folder.path().join("neighbour.wasm");
        std::fs::write(&path, generated::honest()?)?;
        let neighbour = sandbox.load(HandlerSpec::new("neighbour/honest", path)).await?;
        let neighbour = TestSubscription::start(neighbour).await?;
        let _victim = credentials::load_victim(&sandbox).await?;
        let (attack, files) = (Mutex::new(()), AtomicUsize::new(0));
        let postgres = OnceCell::new();
        Ok(Arc::new(Self { sandbox, neighbour, _victim, attack, postgres, folder, files }))
    }

    /// Starts PostgreSQL at the first use, so that tests without SQL don't need it.
    pub(crate) async fn postgres(&self) -> Result<&Postgres> {
        Ok(self.postgres.get_or_try_init(Postgres::start).await?)
    }

    /// Writes a component to its own file, so that a test can replace it.
    pub(crate) fn file(&self, component: &Component) -> Result<PathBuf> {
        let number = self.files.fetch_add(1, Ordering::Relaxed);
        let path = self.folder.path().join(format!("{number}.wasm"));
        match component {
            Component::Built(built) => drop(std::fs::copy(built, &path)?),
            Component::Generated(bytes) => std::fs::write(&path, bytes)?,
        }
        Ok(path)
    }

    /// Loads the handler of a row from this file, for the row's own tenant.
    pub(crate) async fn load(&self, row: &Row, path: &Path) -> Result<Arc<LoadedHandler>> {
        Ok(self.sandbox.load(spec(row, path)).await?)
    }
}

/// The settings of a sandbox that compiles in a separate process, as a real host does. That process
/// runs this program.
pub(crate) fn settings() -> SandboxSettings {
    let worker =
        CompileWorker { max_cpu_time: COMPILE_TIME, ..WorkerProgram::this_program(WORKER).into() };
    SandboxSettings { compile_worker: Some(worker), ..environment() }
}

/// The settings that all sandboxes here share. Fakes give out AWS keys and Google tokens. HTTP
/// requests go through a proxy, except those to 10.0.0.0/8.
fn environment() -> SandboxSettings {
    SandboxSettings {
        workers: Isolation::IS_SUPPORTED.then(|| WorkerProgram::this_program(WORKER)),
        sts: Some(Arc::new(credentials::TestSts)),
        google_iam: Some(Arc::new(credentials::TestIam)),
        read_variable: |name| match name {
            "HTTP_PROXY" => Some(server::ADDRESS.clone()),
            "NO_PROXY" => Some("10.0.0.0/8".to_owned()),
            _ => None,
        },
        ..SandboxSettings::default()
    }
}

pub(crate) fn spec(row: &Row, path: &Path) -> HandlerSpec {
    HandlerSpec {
        limits: row.limits,
        grants: row.grants.clone(),
        ..HandlerSpec::new(format!("{}/handler", row.tenant()), path)
    }
}

/// Replaces a component's file atomically.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> Result<()> {
    let new_file = path.with_extension("new");
    std::fs::write(&new_file, bytes)?;
    std::fs::rename(&new_file, path).with_context(|| path.display().to_string())
}

/// The path of a built guest.
pub(crate) fn guest(name: &str) -> Result<PathBuf> {
    match rows::built(name)?.pop() {
        Some(Component::Built(path)) => Ok(path),
        Some(Component::Generated(_)) | None => anyhow::bail!("{name} is not a built guest"),
    }
}
