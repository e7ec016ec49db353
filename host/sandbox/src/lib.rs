//! Runs handlers as sandboxed WebAssembly components.
//!
//! A [`Sandbox`] loads components and implements the contract's ports: [`LoadedHandler`] is a
//! [`Handler`](pumphouse_contract::ports::Handler), [`LoadedVersion`] is a
//! [`Version`](pumphouse_contract::ports::Version), and the sandbox itself is
//! [`Handlers`](pumphouse_contract::ports::Handlers).
//!
//! Time, memory and output of every call are limited, and a guest reaches only what its [`Grants`] allow. Every call
//! ends within its deadline, with an answer or with a fault that explains what happened. Guests run on separate
//! threads.
//!
//! To follow a message, read `version` (moves the call to the guests' threads), `call` (gets an instance and runs it)
//! and `faults` (explains failures). To follow a component's file, read `watch`, `handler` and `deploy`.

mod bindings;
mod cache;
mod call;
mod clocks;
mod compiler;
mod demand;
mod deploy;
mod digest;
mod engine;
mod entry;
mod errors;
mod faults;
mod file;
mod fit;
mod frame;
mod graves;
mod guest;
mod handler;
mod http;
mod journal;
mod ledger;
mod limits;
mod load;
mod machine;
mod meter;
mod needs;
mod pace;
mod pool;
mod process;
mod proof;
mod rate;
mod resident;
mod reuse;
mod room;
mod sandbox;
mod sched;
mod seal;
mod secrets;
mod services;
mod settings;
mod shares;
mod stock;
mod tenant;
mod text;
mod ticker;
mod turns;
mod version;
mod watch;
mod window;
mod worker;
mod worlds;

pub use crate::http::{HttpGrant, HttpHost, HttpHostError, HttpRule, HttpScheme};
pub use errors::{CompilerEnd, DeployError, SandboxError};
pub use fit::{Misfit, Misfits, SPOKEN};
pub use handler::{Fallback, LoadedHandler};
pub use room::{Shortage, raise_open_files, shortages};
pub use sandbox::Sandbox;
pub use secrets::SecretText;
pub use settings::{
    CompileWorker, Compiling, Grants, HandlerSpec, Instances, Limits, SandboxSettings, TenantLimits,
};
pub use version::LoadedVersion;
pub use worker::compile_worker;
