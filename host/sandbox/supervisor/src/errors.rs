//! Errors from creating a sandbox and from deploying a component.

use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use pumphouse_contract::isolation::Shortage;
use pumphouse_contract::{Fault, TextError};
use pumphouse_protocol::common::{ThreadError, escape};
use pumphouse_protocol::compile::CompileError;
use pumphouse_protocol::{LoadError, MAX_LINE_BYTES};

const MAX_COMPILER_ERROR_BYTES: usize = 2_000;

/// The sandbox can't be created, so the host can't start.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The machine can't provide the memory for the pool, or a setting exceeds what the engine
    /// supports.
    #[error(
        "can't reserve a pool of {instances} instances: {reason}; \
         each instance needs about 12 GiB of address space, or 68 GiB if composed, and some ARM64 kernels allow only 512 GiB; \
         lower `host.max_instances`, or raise the limit on address space (`ulimit -v`)"
    )]
    Pool {
        /// The requested number of instances.
        instances: usize,
        /// The engine's error message.
        reason: String,
    },
    /// A setting is invalid.
    #[error("invalid setting: {0}")]
    Setting(&'static str),
    /// The folder for compiled components can't be trusted or used.
    #[error("can't use cache folder {path}: {1}", path = .0.display())]
    Cache(PathBuf, io::Error),
    /// The process for a tenant's handlers doesn't start.
    #[error("{0}; if you trust all handlers, set `host.isolation = \"none\"`")]
    Worker(TextError),
    /// The system has too little of this resource to start another worker process.
    #[error("can't start a worker: the host has run out of {0}; raise its limit")]
    Shortage(Shortage),
    /// A worker wasn't ready in time.
    #[error("can't start a worker: the start timed out after {0:?}; the machine may be overloaded")]
    WorkerTimeout(Duration),
    /// The settings require seccomp, but the system refuses it.
    #[error(
        "can't start a worker: isolation requires seccomp: {0}; allow the `seccomp` system call, \
         or set `host.isolation = \"none\"` if you trust all handlers"
    )]
    NoSeccomp(String),
    /// The operating system couldn't start a thread.
    #[error(transparent)]
    Thread(#[from] ThreadError),
}

impl SandboxError {
    pub(crate) fn shortage(&self) -> Option<Shortage> {
        match self {
            Self::Shortage(shortage) => Some(*shortage),
            _ => None,
        }
    }
}

/// A component can't be deployed. The previous version stays in use.
#[derive(Debug, thiserror::Error)]
pub struct DeployError {
    /// The component's file. Empty if the handler takes uploads.
    pub path: PathBuf,
    /// What went wrong.
    pub cause: ComponentError,
}

impl fmt::Display for DeployError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cause {
            cause @ ComponentError::NotAComponent(_) => {
                write!(f, "{} {cause}", self.path.display())
            }
            cause if self.path.as_os_str().is_empty() => write!(f, "the component {cause}"),
            cause => write!(f, "component {} {cause}", self.path.display()),
        }
    }
}

/// Why a component can't be deployed. [`DeployError`] puts the component's path before the text.
#[derive(Debug, thiserror::Error)]
pub enum ComponentError {
    /// The file can't be read.
    #[error("can't be read: {0}")]
    Read(io::Error),
    /// The file changed while it was read.
    #[error("changed while it was read; the host reads it again when it stops changing")]
    FileChanged,
    /// The file exceeds the maximum size of a component.
    #[error(
        "is too large: {}MiB, limit {}MiB; leave out files, dependencies or debugging information",
        .size.div_ceil(1 << 20),
        .limit >> 20
    )]
    TooLarge {
        /// The size in bytes.
        size: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The file exceeds what this host's memory allows.
    #[error(
        "is too large for this host's memory: {}MiB, limit {}MiB; make it smaller, or give the host more memory",
        .size.div_ceil(1 << 20),
        .limit >> 20
    )]
    TooLargeForHost {
        /// The size in bytes.
        size: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The file isn't a WebAssembly component.
    #[error("is not a WebAssembly component: {0}")]
    NotAComponent(String),
    /// The component is invalid or truncated. The text may quote names from it.
    #[error("does not compile: {}", escape(.0, MAX_COMPILER_ERROR_BYTES))]
    Invalid(String),
    /// The compiler exceeded its limits or crashed. Other components aren't affected.
    #[error("was not compiled: {0}")]
    Compiler(CompilerFailure),
    /// Too many components of this tenant are waiting for the compiler.
    #[error("was not compiled: too many components of tenant {0} are waiting for the compiler")]
    CompilerBusy(String),
    /// The component is valid, but incompatible with this host or with its handler's settings.
    #[error("is incompatible: {0}")]
    Incompatible(String),
    /// An instance failed before it could take a message.
    #[error("does not start: {}", .0.detail)]
    NotStarted(Box<Fault>),
    /// The handler's secrets or keys are missing, so a correct component might not start either.
    #[error("can't be loaded: {0}")]
    MissingGrants(String),
    /// The pool for this kind of component can't be reserved.
    #[error("can't be loaded: {0}")]
    NoPool(SandboxError),
    /// The sandbox was shut down during the deployment.
    #[error("can't be loaded: the sandbox was shut down")]
    ShutDown,
    /// The host failed for a reason that has nothing to do with the component.
    #[error("can't be loaded: {0}")]
    Host(String),
}

impl ComponentError {
    pub(crate) fn host(error: impl fmt::Display) -> Self {
        Self::Host(error.to_string())
    }

    /// Whether the component's author must act. Otherwise the host is to blame, and another attempt
    /// may succeed.
    #[must_use]
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::Compiler(failure) => {
                !matches!(failure, CompilerFailure::Timeout(_) | CompilerFailure::HostMemory(_))
            }
            Self::TooLarge { .. }
            | Self::TooLargeForHost { .. }
            | Self::NotAComponent(_)
            | Self::Invalid(_)
            | Self::Incompatible(_)
            | Self::NotStarted(_) => true,
            Self::Read(_)
            | Self::FileChanged
            | Self::CompilerBusy(_)
            | Self::MissingGrants(_)
            | Self::NoPool(_)
            | Self::ShutDown
            | Self::Host(_) => false,
        }
    }

    /// How long to wait before trying the same file again, after this many failures. `None` if only
    /// a different file can help.
    #[must_use]
    pub fn retry_after(&self, failures: u32) -> Option<Duration> {
        match self {
            Self::NotAComponent(_) | Self::Invalid(_) | Self::Incompatible(_) => None,
            // Other work may have needed the memory.
            Self::Compiler(CompilerFailure::HostMemory(_)) => {
                Some(Duration::from_secs(4_u64.saturating_pow(failures).clamp(15, 600)))
            }
            // Compiling is expensive. Another attempt helps only if the machine was overloaded.
            Self::Compiler(_) => Some(Duration::from_secs(600)),
            // The instance may have needed a secret or a service that becomes available later.
            Self::NotStarted(_) => {
                Some(Duration::from_secs(2_u64.saturating_pow(failures).min(60)))
            }
            // This delay can be short, because callers don't retry before the missing secrets or
            // keys have arrived.
            Self::MissingGrants(_) => Some(Duration::from_millis(100)),
            _ => Some(Duration::from_secs(5)),
        }
    }

    /// Adds the component's path to the error.
    pub fn with_path(self, path: impl Into<PathBuf>) -> DeployError {
        DeployError { path: path.into(), cause: self }
    }
}

impl From<LoadError> for ComponentError {
    fn from(error: LoadError) -> Self {
        match error {
            // The engine rejects newly compiled code only if its instances wouldn't fit into the
            // instance pool.
            LoadError::Rejected(reason) => {
                Self::Incompatible(format!("it exceeds the limits of an instance: {reason}"))
            }
            LoadError::Incompatible(reason) => Self::Incompatible(reason),
            LoadError::Host(reason) | LoadError::NoFile(reason) => Self::Host(reason),
        }
    }
}

impl From<CompileError> for ComponentError {
    fn from(error: CompileError) -> Self {
        match error {
            CompileError::NotAComponent(reason) => {
                Self::NotAComponent(escape(&reason, MAX_LINE_BYTES))
            }
            CompileError::Invalid(reason) => Self::Invalid(reason),
            CompileError::Incompatible(reason) => {
                Self::Incompatible(escape(&reason, MAX_LINE_BYTES))
            }
        }
    }
}

/// Why the compiler gave no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CompilerFailure {
    /// It exceeded this limit on address space, in bytes.
    #[error("the compiler needed more than {0} bytes of memory; make the functions smaller")]
    MemoryLimit(u64),
    /// It exceeded this limit on processor time.
    #[error("the compiler needed more than {0:?} of processor time; make the component smaller")]
    CpuLimit(Duration),
    /// It exceeded this limit on wall-clock time.
    #[error("the compiler timed out after {0:?}; the machine is overloaded, or the file too large")]
    Timeout(Duration),
    /// The host ran short of memory, and killed the compiler when it had this many bytes.
    #[error(
        "the host ran short of memory when the compiler had {}MiB; \
         make the component smaller, or give the host more memory (1GiB for Python)",
        .0 >> 20
    )]
    HostMemory(u64),
    /// Its output exceeded the limit, as this text says.
    #[error("the compiled code is too large ({0}); use fewer modules or less initial data")]
    OutputLimit(String),
    /// It crashed with this signal or error message.
    #[error("the compiler crashed ({0}); please report this")]
    Crashed(String),
}
