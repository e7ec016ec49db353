//! The supervisor, which is the trusted side of the sandbox. It runs in the host, has no
//! WebAssembly engine, and never runs a tenant's code. Workers do that.
//!
//! Untrusted bytes enter in these places:
//!
//! - **`workers/checks.rs` checks all that a worker sends.**
//! - `compile/output.rs` reads what a compiler sends. Only compilers parse a component's file. The
//!   supervisor streams and hashes it.
//! - `compile/process.rs` and `workers/process.rs` quote the error output of a failed process,
//!   shortened and escaped.
//!
//! These words add to the glossary:
//!
//! - An *artifact* is a component's compiled machine code.
//! - For a slot, see `InstanceSlot` in `pool.rs`.
//! - `budget/mod.rs` explains the words for memory, such as share and allowance.
//! - `workers/mod.rs` explains a worker's objects.
//!
//! To follow a message, read `handler/call.rs` and `workers/remote.rs`. To follow a component's
//! file, read `handler/mod.rs` and `handler/deploy.rs`. Each module uses only those in the rows
//! below it:
//!
//! | module | purpose |
//! |---|---|
//! | `sandbox` | Lists the handlers. |
//! | `handler` | Deploys and calls handlers. |
//! | `resources` | Holds the threads, pools and caches that all handlers share. |
//! | `pool` | Limits the number of instances, and keeps idle ones. |
//! | `workers`, `compile` | Start, call, watch and replace workers and compilers. |
//! | `tenant`, `component`, `cache` | Track limits and usage; read files; keep compiled code. |
//! | `budget`, `schedule`, `tcp`, `identity` | Share memory, instances and connections; renew cloud credentials. |
//! | `settings`, `errors`, `abort`, `digest`, `os` | Types and helpers for all of these. |

mod abort;
mod budget;
mod cache;
mod compile;
mod component;
mod digest;
mod errors;
mod handler;
mod identity;
#[cfg(test)]
mod no_worker;
mod os;
mod pool;
mod resources;
mod sandbox;
mod schedule;
mod settings;
mod tcp;
mod tenant;
mod workers;

pub use budget::Reservation;
pub use component::{Fingerprint, read_component};
pub use errors::{CompilerFailure, ComponentError, DeployError, SandboxError};
pub use handler::{LoadedHandler, LoadedVersion, PreparedVersion};
pub use identity::{NO_GOOGLE_IAM, NO_STS};
pub use os::{check_system_limits, host_memory, raise_open_files};
pub use sandbox::Sandbox;
pub use settings::{
    CompileWorker, Grants, HandlerSpec, InstancePolicy, Limits, SandboxSettings, SecretText,
    TenantLimits, WorkerProgram,
};
pub use tenant::{HandlerLog, LogLine};
#[doc(hidden)] // for the fuzzer
pub use workers::{check_answer, check_publication};
