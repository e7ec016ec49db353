//! The parts that all trials share.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use pumphouse_contract::Clock;
use pumphouse_pump::SystemClock;
use pumphouse_sandbox::{Grants, HandlerSpec, LoadedHandler, Sandbox, SandboxSettings};
use tempfile::TempDir;

use crate::results::Results;

/// Maximum number of concurrent calls of all trials. Each subscription has a lower limit.
const MAX_CALLS: usize = 256;

/// The handler of a trial.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guest {
    /// Does what the message's body says.
    Scripted,
    /// Rejects a body that isn't text as unacceptable.
    TextOnly,
}

impl Guest {
    /// The path where `cargo xtask guests` builds it.
    pub(crate) fn component(self) -> PathBuf {
        let file = match self {
            Self::Scripted => "conformance.wasm",
            Self::TextOnly => "greeter.wasm",
        };
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        root.join("guests/target/wasm32-wasip2/release").join(file)
    }
}

/// Exists once per run.
pub(crate) struct Shared {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) sandbox: Sandbox,
    pub(crate) results: Arc<Results>,
    pub(crate) scripted: Arc<LoadedHandler>,
    _directory: TempDir,
}

impl Shared {
    pub(crate) async fn new(results: Arc<Results>) -> Result<Arc<Self>> {
        let directory = tempfile::tempdir()?;
        let sandbox = Sandbox::new(SandboxSettings {
            max_instances: MAX_CALLS,
            cache: Some(directory.path().join("cache")),
            ..SandboxSettings::default()
        })?;

        // Fill the cache, so that no host waits for the compiler.
        load(&sandbox, Guest::TextOnly).await?;
        Ok(Arc::new(Self {
            clock: Arc::new(SystemClock::new()),
            scripted: load(&sandbox, Guest::Scripted).await?,
            sandbox,
            results,
            _directory: directory,
        }))
    }
}

async fn load(sandbox: &Sandbox, guest: Guest) -> Result<Arc<LoadedHandler>> {
    let spec = HandlerSpec {
        grants: Grants { logging: true, ..Grants::default() },
        ..HandlerSpec::new(format!("test/{guest:?}"), guest.component())
    };
    sandbox.load(spec).await.context("build the guests first: cargo xtask guests")
}
