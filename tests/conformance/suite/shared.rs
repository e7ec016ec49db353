//! The parts that all trials share: the clock, the sandbox with its guests, and the servers.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::Handler;
use pumphouse_pump::SystemClock;
use pumphouse_sandbox::{Grants, HandlerSpec, Limits, Sandbox, SandboxSettings};
use tempfile::TempDir;

#[cfg(feature = "pubsub")]
use pumphouse_test_brokers::PubsubEmulator;
#[cfg(feature = "sqs")]
use pumphouse_test_brokers::{ElasticMq, Fauxqs};
#[cfg(any(feature = "pubsub", feature = "rocketmq", feature = "sqs"))]
use tokio::sync::OnceCell;

#[cfg(feature = "rocketmq")]
use crate::backends::rocketmq::Service;

/// Maximum number of concurrent calls of all trials. Each subscription has a lower limit.
const MAX_CALLS: usize = 256;

/// Exists once per run.
pub(crate) struct Shared {
    pub(crate) clock: Arc<dyn Clock>,
    /// Does what the message's body says.
    pub(crate) scripted: Arc<dyn Handler>,
    /// Rejects a body that isn't text as unacceptable.
    pub(crate) text_only: Arc<dyn Handler>,
    directory: TempDir,
    _sandbox: Sandbox,
    #[cfg(feature = "sqs")]
    fauxqs: OnceCell<Fauxqs>,
    #[cfg(feature = "sqs")]
    elasticmq: OnceCell<ElasticMq>,
    #[cfg(feature = "pubsub")]
    emulator: OnceCell<PubsubEmulator>,
    #[cfg(feature = "rocketmq")]
    rocketmq: OnceCell<Arc<Service>>,
}

impl Shared {
    pub(crate) async fn new() -> Result<Arc<Self>> {
        let settings = SandboxSettings { max_instances: MAX_CALLS, ..SandboxSettings::default() };
        let sandbox = Sandbox::new(settings)?;
        let scripted = sandbox.load(spec("conformance", false)).await;
        let scripted = scripted.context("build the guests first: cargo xtask guests")?;
        let text_only = sandbox.load(spec("greeter", true)).await?;
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        Ok(Arc::new(Self {
            clock: Arc::new(SystemClock::new()),
            scripted,
            text_only,
            directory,
            _sandbox: sandbox,
            #[cfg(feature = "sqs")]
            fauxqs: OnceCell::new(),
            #[cfg(feature = "sqs")]
            elasticmq: OnceCell::new(),
            #[cfg(feature = "pubsub")]
            emulator: OnceCell::new(),
            #[cfg(feature = "rocketmq")]
            rocketmq: OnceCell::new(),
        }))
    }

    /// Creates a directory that is deleted when the returned value is dropped.
    pub(crate) fn directory(&self) -> Result<TempDir> {
        tempfile::tempdir_in(self.directory.path()).context("creating a directory for a trial")
    }

    /// Returns the endpoint of fauxqs. The first call starts the server.
    #[cfg(feature = "sqs")]
    pub(crate) async fn fauxqs(&self) -> Result<String> {
        Ok(self.fauxqs.get_or_try_init(Fauxqs::start).await?.endpoint())
    }

    /// Returns the endpoint of ElasticMQ. The first call starts the server.
    #[cfg(feature = "sqs")]
    pub(crate) async fn elasticmq(&self) -> Result<String> {
        Ok(self.elasticmq.get_or_try_init(ElasticMq::start).await?.endpoint())
    }

    /// Returns the endpoint of Google's emulator. The first call starts it.
    #[cfg(feature = "pubsub")]
    pub(crate) async fn emulator(&self) -> Result<String> {
        Ok(self.emulator.get_or_try_init(PubsubEmulator::start).await?.endpoint())
    }

    /// Returns the RocketMQ service. The first call starts it.
    #[cfg(feature = "rocketmq")]
    pub(crate) async fn rocketmq(&self) -> Result<Arc<Service>> {
        let start = || Service::start(self.clock.clone());
        Ok(self.rocketmq.get_or_try_init(start).await?.clone())
    }
}

fn spec(guest: &str, has_config: bool) -> HandlerSpec {
    HandlerSpec {
        limits: Limits {
            concurrency: Some(MAX_CALLS),
            deadline: Duration::from_secs(60),
            ..Limits::default()
        },
        grants: Grants {
            logging: true,
            config: has_config.then(Default::default),
            ..Grants::default()
        },
        watch: false,
        ..HandlerSpec::new(format!("test/{guest}"), component(guest))
    }
}

/// The path where `cargo xtask guests` builds a guest.
fn component(guest: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("guests/target/wasm32-wasip2/release").join(guest).with_extension("wasm")
}
