//! Runs handlers as sandboxed WebAssembly components.
//!
//! The sandbox has a trusted side, which runs in the host, and an untrusted side, which runs the
//! guests. This crate only joins the two sides, whose code is in these folders:
//!
//! | folder | trusted | purpose |
//! |---|---|---|
//! | `supervisor` | yes | Has the handlers, the cache, the limits and the workers' processes. |
//! | `net`, `sql` | yes | Open the connections and run the statements that a worker asks for. |
//! | `protocol` | yes | Defines the messages between the two sides. |
//! | `worker` | no | Compiles and runs guests. |
//! | `outbound` | no | A guest's HTTP requests and TCP, over connections from `net`. |
//!
//! Time, memory and output of every call are limited, and a guest reaches only what its [`Grants`]
//! allow. Every call ends with an answer, or with a fault that explains what happened.
//!
//! Each tenant has a worker. With [`SandboxSettings::workers`], that is a confined process.
//! Otherwise the same code runs on threads of the host. The supervisor's `lib.rs` explains more
//! words, such as artifact and slot.
//!
//! # Example
//!
//! ```no_run
//! use pumphouse_contract::ports::{Handler, Invocation};
//! use pumphouse_contract::{Count, Message};
//! use pumphouse_sandbox::{HandlerSpec, SandboxSettings};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let sandbox = pumphouse_sandbox::start(SandboxSettings::default())?;
//! let handler = sandbox.load(HandlerSpec::new("acme/orders", "orders.wasm")).await?;
//!
//! let invocation = Invocation {
//!     message: Message { body: "hello".into(), ..Message::default() }.into(),
//!     source: "orders".into(),
//!     subscription: "orders".into(),
//!     count: Count(0),
//!     event_source: None,
//!     lambda_metadata: None,
//!     may_start_late: true,
//!     effects: Default::default(),
//! };
//! let report = handler.version().call(invocation).await;
//! println!("{:?}", report.result);
//! # Ok(())
//! # }
//! ```

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use pumphouse_protocol::compile::Summary;
use pumphouse_protocol::{Profile, check_initial_memory};
use pumphouse_worker::ThreadWorkers;

pub use pumphouse_protocol as protocol;
pub use pumphouse_protocol::MIN_SECRET_BYTES;
pub use pumphouse_protocol::bundle::FILES_SECTION;
pub use pumphouse_protocol::network::{HttpGrant, HttpHost, HttpRule, HttpScheme, TcpRule};
pub use pumphouse_supervisor::*;
pub use pumphouse_worker::{HttpMock, has_seccomp, run_worker, split_script};

/// Starts a sandbox. Needs no Tokio runtime.
///
/// # Errors
/// The machine can't provide what the settings require, or the cache can't be trusted.
pub fn start(settings: SandboxSettings) -> Result<Sandbox, SandboxError> {
    start_with_mock(settings, None)
}

/// Like [`start`], but if there is a mock, it answers the handlers' HTTP requests in place of the
/// network.
///
/// # Errors
/// Fails like [`start`]. Also fails if there is a mock and the settings have `workers`, because a
/// mock can't answer the requests of other processes.
pub fn start_with_mock(
    settings: SandboxSettings,
    mock: Option<Arc<dyn HttpMock>>,
) -> Result<Sandbox, SandboxError> {
    Sandbox::new(settings, Arc::new(ThreadWorkers::new(mock)))
}

/// Checks a component's file in this process, without compiling it. This blocks, and a running host
/// never calls it.
///
/// Returns the keys of the grants that the component seems to use, such as `http`. The set is empty
/// for a composed component, and for one with an interpreter, because an interpreter imports
/// everything whether the handler uses it or not.
///
/// # Errors
/// The file can't be read, or the host would refuse its imports or exports, or it starts with more
/// than `max_memory` bytes.
pub fn check_component(
    path: &Path,
    max_memory: u64,
) -> Result<BTreeSet<&'static str>, DeployError> {
    let check = || {
        let bytes = read_component(path)?;
        let (Summary { profile, memory_pages, .. }, _) = pumphouse_worker::inspect(&bytes)?;
        check_initial_memory(memory_pages, max_memory).map_err(ComponentError::Incompatible)?;
        let grants = pumphouse_worker::used_grants(&bytes)?;
        Ok(if profile == Profile::Lean { grants } else { BTreeSet::new() })
    };
    check().map_err(|error: ComponentError| error.with_path(path))
}
