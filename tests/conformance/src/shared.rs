//! Prepares what all tests of a conformance run share: the compiled test handlers, a clock and the
//! results.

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

/// The component that a host runs as its handler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guest {
    /// Does what the message's body says.
    Scripted,
    /// Rejects a body that isn't text as unacceptable.
    TextOnly,
}

impl Guest {
    /// The path of the component, which `cargo xtask guests` builds.
    pub(crate) fn component(self) -> PathBuf {
        let file = match self {
            Self::Scripted => "conformance.wasm",
            Self::TextOnly => "greeter.wasm",
        };
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        root.join("guests/target/wasm32-wasip2/release").join(file)
    }
}

/// The state that all trials share. A run has only one.
pub(crate) struct Shared {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) results: Arc<Results>,
    pub(crate) scripted_digest: String,
    /// The folder with the compiled handlers, so that no host has to compile them again.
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
