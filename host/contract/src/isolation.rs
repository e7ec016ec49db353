//! The types that describe the workers and their confinement.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Timestamp;

/// `host.isolation`: where handlers run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    /// In a worker for each tenant.
    Process,
    /// In the host's own process.
    None,
}

impl Isolation {
    /// Whether this system can have workers.
    pub const IS_SUPPORTED: bool =
        cfg!(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")));

    /// The value in the configuration.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Process => "process",
            Self::None => "none",
        }
    }
}

impl Default for Isolation {
    fn default() -> Self {
        if Self::IS_SUPPORTED { Self::Process } else { Self::None }
    }
}

/// The isolation that is in effect on a host. It can be weaker than configured, if the system
/// refuses a part of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsolationStatus {
    /// Where handlers run.
    pub isolation: Isolation,
    /// Each part of a worker's confinement that the system has refused.
    pub missing: Vec<MissingPart>,
}

impl IsolationStatus {
    /// The status of a host without isolation.
    pub const NONE: Self = Self { isolation: Isolation::None, missing: Vec::new() };

    /// Whether handlers run in workers, and this part of the confinement was applied to every
    /// worker.
    #[must_use]
    pub fn has(&self, part: ConfinementPart) -> bool {
        self.isolation == Isolation::Process && self.missing.iter().all(|it| it.part != part)
    }
}

/// A part of a worker's confinement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfinementPart {
    /// The worker can't write files or core dumps.
    ResourceLimits,
    /// The worker closes the files that it inherits.
    InheritedFiles,
    /// If memory runs out, the kernel kills the worker rather than the host.
    OomScore,
    /// The worker drops root's capabilities.
    Capabilities,
    /// Landlock denies files and connections.
    Landlock,
    /// seccomp denies most system calls.
    Seccomp,
    /// The host measures the worker's memory and processor time.
    Watchdog,
}

impl ConfinementPart {
    /// Every part.
    pub const ALL: [Self; 7] = [
        Self::ResourceLimits,
        Self::InheritedFiles,
        Self::OomScore,
        Self::Capabilities,
        Self::Landlock,
        Self::Seccomp,
        Self::Watchdog,
    ];

    /// The name in metrics.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::ResourceLimits => "resource-limits",
            Self::InheritedFiles => "inherited-files",
            Self::OomScore => "oom-score",
            Self::Capabilities => "capabilities",
            Self::Landlock => "landlock",
            Self::Seccomp => "seccomp",
            Self::Watchdog => "watchdog",
        }
    }
}

impl fmt::Display for ConfinementPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ResourceLimits => "resource limits",
            Self::InheritedFiles => "closing inherited files",
            Self::OomScore => "oom_score_adj",
            Self::Capabilities => "dropping capabilities",
            Self::Landlock => "Landlock",
            Self::Seccomp => "seccomp",
            Self::Watchdog => "watchdog",
        })
    }
}

/// A part of the confinement that the system has refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingPart {
    /// The part.
    pub part: ConfinementPart,
    /// Why it is missing.
    pub error: String,
}

impl fmt::Display for MissingPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.part, self.error)
    }
}

/// Why a worker ended although the host still needed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkerFailure {
    /// It kept computing after a call's deadline.
    Deadline,
    /// It used more processor time than the limits of all its calls allow together.
    Cpu,
    /// It used more memory than the limits of all its instances allow together.
    Memory,
    /// The host ran short of memory, and killed it to make room.
    OutOfMemory,
    /// It sent something that only a compromised worker would send.
    Protocol,
    /// It exited, or died of an invalid instruction or address.
    Crashed,
    /// It didn't answer by a call's deadline, although it used hardly any processor time.
    Unresponsive,
    /// The kernel or another program killed it.
    Killed,
}

impl WorkerFailure {
    /// The name in logs and metrics.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Deadline => "deadline",
            Self::Cpu => "cpu",
            Self::Memory => "memory",
            Self::OutOfMemory => "out-of-memory",
            Self::Protocol => "protocol",
            Self::Crashed => "crashed",
            Self::Unresponsive => "unresponsive",
            Self::Killed => "killed",
        }
    }
}

impl fmt::Display for WorkerFailure {
    /// Completes the sentence "The worker …".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Deadline => "kept computing after a deadline",
            Self::Cpu => "exceeded its limit on processor time",
            Self::Memory => "exceeded its memory limit",
            Self::OutOfMemory => "had more than its tenant's share when memory ran out",
            Self::Protocol => "sent invalid data to the host",
            Self::Crashed => "crashed",
            Self::Unresponsive => "stopped responding",
            Self::Killed => "was killed by the kernel or another program",
        })
    }
}

/// A resource that a host has run short of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortage {
    /// The memory of the container or the machine.
    Memory,
    /// Threads and processes.
    Threads,
    /// File descriptors.
    OpenFiles,
    /// The `max_connections` of an entry of `grants.tcp`.
    Connections,
}

impl Shortage {
    /// The name in logs and metrics.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Threads => "threads",
            Self::OpenFiles => "open-files",
            Self::Connections => "connections",
        }
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Memory => "memory",
            Self::Threads => "threads",
            Self::OpenFiles => "open files",
            Self::Connections => "connections",
        })
    }
}

/// The workers of one tenant on one host.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WorkerStatus {
    /// The process ids of the running workers. A tenant usually has one worker, or none if it is
    /// idle.
    pub processes: Vec<u32>,
    /// Their private memory and the buffers of their connections, in bytes.
    pub memory: u64,
    /// How many have failed since the host started, for each reason that has occurred.
    pub failures: Vec<(WorkerFailure, u64)>,
    /// The most recent failure, with its time.
    pub last_failure: Option<(WorkerFailure, Timestamp)>,
    /// The resource that the host has run short of. `None` unless the shortage makes the tenant's
    /// calls or deployments wait, or has just aborted one of them.
    pub waits_for: Option<Shortage>,
    /// If `waits_for` is memory or connections, a text with the figures and a remedy.
    pub shortage_cause: Option<String>,
}
