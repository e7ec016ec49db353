//! Metrics and logs of a running host.
//!
//! The trace context of messages is in [`pumphouse_contract::trace`], because the pump reads it.

mod logs;
mod metrics;

pub use logs::{
    Escaped, LogError, LogFormat, LogSettings, MAX_LINE_BYTES, init_command_logs, init_logs,
};
pub use metrics::{HostStatus, Metrics, Subscription};
