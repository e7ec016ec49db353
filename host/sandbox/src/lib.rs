//! Runs handlers as sandboxed WebAssembly components.
//!
//! A [`Sandbox`] loads components and implements the traits in `pumphouse_contract::ports`:
//! [`LoadedHandler`] is a [`Handler`](pumphouse_contract::ports::Handler), [`LoadedVersion`] is a
//! [`Version`](pumphouse_contract::ports::Version), and the sandbox itself is
//! [`Handlers`](pumphouse_contract::ports::Handlers).
//!
//! Time, memory and output of every call are limited, and a guest reaches only what its [`Grants`]
//! allow. Every call ends within its deadline, with an answer or with a fault that explains what
//! happened. Guests run on separate threads, or with [`SandboxSettings::workers`] in a confined
//! process for each tenant (docs/adr/0062).
//!
//! # Example
//!
//! ```no_run
//! use pumphouse_contract::ports::{Handler, Invocation};
//! use pumphouse_contract::{Count, Message};
//! use pumphouse_sandbox::{HandlerSpec, Sandbox, SandboxSettings};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let sandbox = Sandbox::new(SandboxSettings::default())?;
//! let handler = sandbox.load(HandlerSpec::new("acme/orders", "orders.wasm")).await?;
//!
//! let invocation = Invocation {
//!     message: Message { body: "hello".into(), ..Message::default() }.into(),
//!     source: "orders".into(),
//!     subscription: "orders".into(),
//!     count: Count(0),
//!     lambda_source: None,
//!     lambda_metadata: None,
//!     may_start_late: true,
//!     effects: Default::default(),
//! };
//! let report = handler.version().call(invocation).await;
//! println!("{:?}", report.result);
//! # Ok(())
//! # }
//! ```
//!
//! # Modules
//!
//! To follow a message, read `handler/version.rs` and `handler/call.rs`. To follow a component's
//! file, read `handler/mod.rs` and `handler/deploy.rs`.
//!
//! Each module uses only those in the rows below it:
//!
//! | module | purpose |
//! |---|---|
//! | `sandbox`, `system` | Lists the handlers, and checks the operating system's limits. |
//! | `handler` | Deploys and calls handlers. |
//! | `worker` | The main function of a tenant's process. |
//! | `resources` | Holds the threads, pools and caches that all handlers share. |
//! | `pool` | Limits the number of instances, and keeps idle ones. |
//! | `supervisor` | Starts, calls, watches and replaces workers. |
//! | `protocol` | What the host and a worker send to each other. |
//! | `executor` | Loads compiled code and runs guests. |
//! | `worlds` | Checks, links and calls the interfaces that components export. |
//! | `capabilities` | Implements the interfaces that components import. |
//! | `guest` | Holds the state, the limits and the log of one instance. |
//! | `role` | Gets and renews the keys of a handler's AWS role. |
//! | `redactor` | Removes secrets from texts. |
//! | `tenant` | Tracks the limits and the usage of tenants. |
//! | `schedule` | Shares processors and instances fairly among tenants. |
//! | `compile` | Compiles components in a separate process. |
//! | `cache` | Keeps compiled components on disk and in memory. |
//! | `engine`, `file` | Configures wasmtime; reads files. |
//! | `files` | Holds the files that a guest sees: bundled and temporary ones. |
//! | `memory` | Counts the memory of one instance. |
//! | `settings`, `util`, `errors`, `text` | Types and helpers for all of these. |
//! | `confine` | Takes away a process's access to everything outside it. |
//! | `os` | Holds the differences between Linux and other systems. |

mod cache;
mod capabilities;
mod compile;
mod confine;
mod engine;
mod errors;
mod executor;
mod file;
mod files;
mod guest;
mod handler;
mod memory;
mod os;
mod pool;
#[doc(hidden)]
pub mod protocol;
mod redactor;
mod resources;
mod role;
mod sandbox;
mod schedule;
mod settings;
mod supervisor;
mod system;
mod tenant;
mod text;
mod util;
mod worker;
mod worlds;

// Lets all builds of the workspace share wasmtime.
use pumphouse_features as _;

pub use errors::{CompilerFailure, ComponentError, DeployError, SandboxError};
pub use file::Fingerprint;
pub use files::FILES_SECTION;
pub use handler::{LoadedHandler, LoadedVersion, PreparedVersion};
pub use pumphouse_http::{HttpGrant, HttpHost, HttpMock, HttpRule, HttpScheme};
pub use redactor::MIN_SECRET_BYTES;
pub use role::NO_STS;
pub use sandbox::Sandbox;
pub use settings::{
    CompileWorker, Grants, HandlerSpec, InstancePolicy, Limits, SandboxSettings, SecretText,
    TenantLimits, WorkerProgram,
};
pub use system::{check_system_limits, raise_open_files};
pub use tenant::{HandlerLog, LogLine};
pub use worker::run_worker;
pub use worlds::precheck::check_component;
