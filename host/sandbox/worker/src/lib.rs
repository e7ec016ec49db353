//! The worker, which compiles components and runs their instances. It gets its commands from the
//! supervisor.
//!
//! **The host doesn't trust this crate**: a guest that escapes from the engine controls all of it.
//! The host relies only on `process` and `confine`, which confine the process before it has seen
//! anything of a tenant.
//!
//! A *host call* is a guest's call of an imported function, in which it may wait for I/O. `World`
//! in `worlds/compat.rs` lists the kinds of handlers, and `Profile` in `pumphouse-protocol` the
//! kinds of pools: lean, heavy and composed.
//!
//! To follow a call, read `server/call.rs` and `executor/call.rs`. Each module uses only those in
//! the rows below it:
//!
//! | module | purpose |
//! |---|---|
//! | `process`, `threads` | Start a worker in a confined process, or on threads of the host. |
//! | `server`, `compiler` | Execute the supervisor's commands; compile one component. |
//! | `executor` | Loads compiled code, runs guests and explains their faults. |
//! | `worlds` | Checks, links and calls the interfaces that components export. |
//! | `capabilities` | Implements the interfaces that components import. |
//! | `guest` | Holds the state, the limits and the log of one instance. |
//! | `files` | Holds the files that a guest sees: bundled and temporary ones. |
//! | `engine`, `schedule`, `memory` | Configure wasmtime; let calls take turns; count an instance's memory. |
//! | `confine` | Takes away a process's access to everything outside it. |

mod capabilities;
mod compiler;
mod confine;
mod engine;
mod executor;
mod files;
mod guest;
mod memory;
mod process;
mod schedule;
mod server;
mod threads;
mod worlds;

// `pumphouse_features` has no code. It only fixes the features of dependencies, so that all builds
// of the workspace share one compiled wasmtime.
use pumphouse_features as _;

pub use compiler::inspect;
pub use confine::has_seccomp;
pub use process::run_worker;
pub use pumphouse_outbound::HttpMock;
pub use pumphouse_session::split_script;
pub use threads::ThreadWorkers;
pub use worlds::precheck::used_grants;
