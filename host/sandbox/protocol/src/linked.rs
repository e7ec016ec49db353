//! The part of the worker's code that the supervisor can call in its own process. A worker runs one
//! tenant's handlers, and the supervisor is the part of the host that controls the workers.

use std::io;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use crate::compile::Task;
use crate::profile::{PoolSizes, Profile};

/// The worker's code, as it is linked into the host's program.
///
/// If the settings name no programs for workers and compilers, the supervisor runs this code on its
/// own threads. Otherwise the supervisor calls this code only to ask about the WebAssembly engine,
/// and passes it none of a tenant's data.
pub trait LinkedWorker: Send + Sync {
    /// A hash of everything about the engine that affects compiled code.
    fn engine_hash(&self) -> u64;

    /// Reserves an instance pool and frees it again, so that a wrong setting is reported early.
    ///
    /// # Errors
    /// The engine's message.
    fn try_pool(&self, profile: Profile, sizes: PoolSizes) -> Result<(), String>;

    /// Whether a mock answers all HTTP requests, so that no certificates are needed.
    fn has_http_mock(&self) -> bool;

    /// Runs one tenant's worker on the calling thread, without confinement. Blocks until the socket
    /// closes or the worker fails, and returns the reason.
    fn serve(&self, socket: Arc<UnixStream>) -> io::Error;

    /// Runs a compiler without confinement. Blocks.
    ///
    /// # Errors
    /// The socket closed.
    fn compile(&self, socket: &UnixStream, task: Task, component_bytes: u64) -> io::Result<()>;
}
