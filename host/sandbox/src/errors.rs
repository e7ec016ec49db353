//! Errors from creating a sandbox and from deploying a component.

use std::path::PathBuf;
use std::time::Duration;

use crate::fit::Misfits;

/// The sandbox can't be created, so the host can't start.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The machine can't provide the memory for the pool, or a setting exceeds what the engine supports.
    #[error(
        "the sandbox can't reserve a pool of {slots} instances with {memory} bytes of memory each: {text}; \
         lower `{key}` or the largest `limits.memory`, or raise the limit on address space (`ulimit -v`)"
    )]
    Pool {
        /// The configuration key for the number of instances.
        key: &'static str,
        /// The requested number of instances.
        slots: usize,
        /// The memory of each instance, in bytes.
        memory: u64,
        /// The engine's error message.
        text: String,
    },
    /// A setting is invalid.
    #[error("setting `{key}`: {text}")]
    Setting {
        /// The setting's key.
        key: &'static str,
        /// Why it is invalid.
        text: String,
    },
    /// The folder for compiled components can't be trusted or used.
    #[error("cache folder {}: {text}", path.display())]
    Cache {
        /// The path of the folder.
        path: PathBuf,
        /// The problem and its solution.
        text: String,
    },
    /// The operating system couldn't start a thread.
    #[error("thread {0} could not be started: {1}")]
    Thread(&'static str, std::io::Error),
    /// The engine couldn't be set up.
    #[error("the WebAssembly engine could not be set up: {0}")]
    Engine(String),
}

/// A component can't be deployed. The previous version stays in use.
#[derive(Debug, thiserror::Error)]
pub enum DeployError {
    /// The file can't be read.
    #[error("component {} can't be read: {error}", path.display())]
    Read {
        /// The path of the file.
        path: PathBuf,
        /// The operating system's error.
        error: std::io::Error,
    },
    /// The file changed while it was read.
    #[error("component {} changed while it was read; it is read again when it rests", path.display())]
    Unsettled {
        /// The path of the file.
        path: PathBuf,
    },
    /// The file exceeds the maximum size of a component.
    #[error(
        "component {} is too large: {size} bytes, limit {limit}; build it without debugging information",
        path.display()
    )]
    TooLarge {
        /// The path of the file.
        path: PathBuf,
        /// Its size in bytes.
        size: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The file is not a component.
    #[error("{} is not a WebAssembly component: {text}", path.display())]
    NotAComponent {
        /// The path of the file.
        path: PathBuf,
        /// What the file contains instead, and how to fix it.
        text: String,
    },
    /// The component does not compile because it is invalid or truncated.
    #[error("component {} does not compile: {text}", path.display())]
    Compile {
        /// The path of the file.
        path: PathBuf,
        /// The compiler's error message.
        text: String,
    },
    /// The component exceeded the compiler's limits. Other components aren't affected.
    #[error("component {} was not compiled: {end}", path.display())]
    CompilerEnded {
        /// The path of the file.
        path: PathBuf,
        /// The exceeded limit.
        end: CompilerEnd,
    },
    /// Too many components of the tenant are waiting for the compiler.
    #[error(
        "component {} was not compiled: {waiting} of tenant {tenant} wait for the compiler already; deploy it again \
         when fewer do",
        path.display()
    )]
    CompilerBusy {
        /// The path of the file.
        path: PathBuf,
        /// The name of the tenant.
        tenant: String,
        /// How many are waiting.
        waiting: usize,
    },
    /// The component is valid, but incompatible with this host or with its handler's settings.
    #[error("component {} does not fit: {misfits}", path.display())]
    Misfit {
        /// The path of the file.
        path: PathBuf,
        /// All incompatibilities.
        misfits: Misfits,
    },
    /// The pool for its instances can't be reserved. This can only happen for the heavy pool, which is reserved at its
    /// first use.
    #[error("component {} has no instances to be had: {error}", path.display())]
    NoPool {
        /// The path of the file.
        path: PathBuf,
        /// The resource that the machine couldn't provide, and the setting to lower.
        error: SandboxError,
    },
    /// A limit exceeds the maximum that the host reserved at its start.
    #[error(
        "handler {handler}: `{key}` is {asked}, more than the {most} that the running host made room for; \
         restart the host to raise it"
    )]
    Limit {
        /// The name of the handler.
        handler: String,
        /// The limit's key.
        key: &'static str,
        /// The requested value.
        asked: u64,
        /// The maximum that the host reserved.
        most: u64,
    },
    /// The sandbox was shut down during the deployment, or had an internal error.
    #[error("component {} could not be loaded: {text}", path.display())]
    Host {
        /// The path of the file.
        path: PathBuf,
        /// The error message.
        text: String,
    },
}

impl DeployError {
    /// How long to wait before trying the same file again. `None` if only a different file can help.
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::NotAComponent { .. } | Self::Compile { .. } | Self::Misfit { .. } => None,
            // Compiling is expensive. Another attempt helps only if the machine was overloaded.
            Self::CompilerEnded { .. } => Some(Duration::from_secs(600)),
            _ => Some(Duration::from_secs(5)),
        }
    }
}

/// Why the compiler was ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CompilerEnd {
    /// It exceeded the limit on address space.
    #[error(
        "the compiler needed more than {limit} bytes of memory; make the component's functions smaller"
    )]
    Memory {
        /// The limit in bytes.
        limit: u64,
    },
    /// It exceeded the limit on processor time.
    #[error(
        "the compiler needed more than {limit:?} of processor time; make the component smaller"
    )]
    Time {
        /// The maximum processor time.
        limit: Duration,
    },
    /// It exceeded the limit on wall-clock time.
    #[error(
        "the compiler hadn't finished after {limit:?}; the machine is overloaded, or the component too large"
    )]
    Slow {
        /// The maximum wall-clock time.
        limit: Duration,
    },
    /// The compiler crashed.
    #[error("the compiler failed on it ({text}); please report this")]
    Crashed {
        /// The signal or the error message.
        text: String,
    },
}
