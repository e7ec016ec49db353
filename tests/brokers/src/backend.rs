//! Describes a test server to this crate's command-line program. `backends/mod.rs` lists the
//! servers.

use std::any::Any;
use std::path::PathBuf;
use std::pin::Pin;

use crate::Error;

type Task<T> = Pin<Box<dyn Future<Output = Result<T, Error>>>>;

/// A server that the command-line program can install and start. Tests use the server's specific
/// type instead, such as `Kafka`.
#[derive(Debug)]
pub struct ServerKind {
    /// Its name on the command line.
    pub name: &'static str,
    /// Installs it if necessary, and returns where it is.
    pub install: fn() -> Task<PathBuf>,
    /// Starts it, with settings for trying things by hand.
    pub start: fn() -> Task<RunningServer>,
}

/// A server of any kind.
#[derive(Debug)]
pub struct RunningServer {
    /// The address that clients connect to.
    pub address: String,
    /// The server ends when this is dropped.
    pub handle: Box<dyn Any>,
}
