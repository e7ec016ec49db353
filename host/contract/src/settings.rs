//! Settings that the configuration reads and other crates apply.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// `limits.backlog` of a plan: how much may wait for one tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BacklogLimit {
    /// The number of messages.
    pub messages: u64,
    /// The sum of their sizes.
    pub bytes: u64,
}

impl Default for BacklogLimit {
    fn default() -> Self {
        Self { messages: 10_000, bytes: 64 << 20 }
    }
}

/// The limits of a handler. A call that exceeds `memory`, `cpu` or `deadline` ends with a fault
/// that names the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// `limits.memory`: the linear memory of the instance, in bytes.
    pub memory: u64,
    /// `limits.cpu`: processor time. Without it, only the deadline limits the call.
    pub cpu: Option<Duration>,
    /// `limits.deadline`: time from the guest's start to its answer, including host calls and
    /// waiting for a processor.
    pub deadline: Duration,
    /// `limits.concurrency`: maximum number of concurrent calls. Further calls wait. Without it,
    /// only the tenant's limit applies.
    pub concurrency: Option<usize>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { memory: 64 << 20, cpu: None, deadline: Duration::from_secs(30), concurrency: None }
    }
}

/// Limits that all handlers of a tenant share. Tenants without configuration have the defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TenantLimits {
    /// `limits.weight`: the tenant's share of processor time, relative to other tenants.
    /// At least 1.
    pub weight: u32,
    /// `limits.max_running`: maximum number of calls that compute concurrently. At least 1. Further
    /// calls wait.
    pub max_running: usize,
    /// `limits.concurrency`: maximum number of the tenant's concurrent instances in each of the
    /// sandbox's pools of instances. At least 1; by default a quarter of the pool. Further calls
    /// wait.
    ///
    /// In a pool that is smaller than `host.max_instances`, the limit shrinks in proportion. For
    /// example, it is halved in a pool of half that size. It never shrinks below a quarter of the
    /// pool.
    pub instances: Option<usize>,
    /// `limits.log_rate`: average log output per second, in bytes.
    pub log_bytes_per_second: u64,
}

impl Default for TenantLimits {
    fn default() -> Self {
        Self { weight: 100, max_running: 4, instances: None, log_bytes_per_second: 256 * 1024 }
    }
}

/// `messages_rate`: at most this many messages get a call in any second, or in any minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rate {
    /// `10` or `"10/s"`.
    PerSecond(u32),
    /// `"10/m"`.
    PerMinute(u32),
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PerSecond(messages) => write!(f, "{messages}/s"),
            Self::PerMinute(messages) => write!(f, "{messages}/m"),
        }
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LogFormat {
    /// Text if standard error is a terminal, else JSON.
    #[default]
    Auto,
    /// One line of text for each event.
    Text,
    /// One line of JSON for each event.
    Json,
}

/// What identifies duplicates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeduplicationKey {
    /// The message id.
    Id,
    /// A header, or the message id if the header is missing.
    Header(String),
}

impl fmt::Display for DeduplicationKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id => f.write_str("id"),
            Self::Header(name) => write!(f, "header:{name}"),
        }
    }
}
