//! The parts that all trials share.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::Handler;
use pumphouse_pump::SystemClock;
use pumphouse_sandbox::{Grants, HandlerSpec, LoadedHandler, Sandbox};
use tempfile::TempDir;

use crate::results::Results;
use crate::workers::Workers;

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
    pub(crate) results: Arc<Results>,
    pub(crate) scripted_digest: String,
    /// Has the compiled guests, so that no host compiles them.
    pub(crate) cache: TempDir,
}

impl Shared {
    pub(crate) async fn new(results: Arc<Results>) -> Result<Arc<Self>> {
        let cache = tempfile::tempdir()?;
        let sandbox = Workers::new(cache.path())?.sandbox;
        sandbox.check_isolation().await.context("`main` must start with `run_if_worker`")?;

        load(&sandbox, Guest::TextOnly).await?;
        let scripted_digest = load(&sandbox, Guest::Scripted).await?.version().digest().to_owned();
        Ok(Arc::new(Self { clock: Arc::new(SystemClock::new()), results, scripted_digest, cache }))
    }
}

async fn load(sandbox: &Sandbox, guest: Guest) -> Result<Arc<LoadedHandler>> {
    let spec = HandlerSpec {
        grants: Grants { logging: true, ..Grants::default() },
        ..HandlerSpec::new(format!("test/{guest:?}"), guest.component())
    };
    sandbox.load(spec).await.context("build the guests first: cargo xtask guests")
}
