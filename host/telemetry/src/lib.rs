//! Metrics and logs of a running host.
//!
//! [`names`] defines the names of all metrics. The trace context of messages is in [`pumphouse_contract::trace`],
//! because the pump reads it.

mod logs;
mod metrics;
pub mod names;

pub use logs::{LogError, LogFormat, LogSettings, init_logs};
pub use metrics::{CONTENT_TYPE, Metrics, OTHER, Subscription};
