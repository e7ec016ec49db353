//! The types that describe a server. `backends/mod.rs` has the list.

use std::any::Any;
use std::path::PathBuf;
use std::pin::Pin;

use crate::Error;

type Task<T> = Pin<Box<dyn Future<Output = Result<T, Error>>>>;

/// A server, as the command line installs and starts it. Tests use its own type instead.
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
    /// What a client connects to.
    pub address: String,
    /// The server ends when this is dropped.
    pub handle: Box<dyn Any>,
}
