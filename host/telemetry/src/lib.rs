//! Metrics and logs of a running host.
//!
//! The trace context of messages is in [`pumphouse_contract::trace`], because the code that handles
//! messages reads it. The crate `pumphouse_otel` exports spans.
//!
//! # Example
//!
//! Each subscription's pump reports events to an observer. A scrape shows them:
//!
//! ```
//! use pumphouse_contract::ports::Event;
//! use pumphouse_telemetry::{HostStatus, Metrics, Subscription};
//!
//! let metrics = Metrics::new();
//! let labels = Subscription {
//!     name: "orders",
//!     tenant: "acme",
//!     handler: "acme/orders",
//!     system: "aws_sqs",
//!     source: "orders",
//! };
//! metrics.subscription(labels, None).record(Event::Duplicate);
//!
//! let text = metrics.encode(&HostStatus::default());
//! assert!(text.lines().any(|line| line.contains("duplicate") && line.ends_with(" 1")));
//! ```

mod logs;
mod metrics;
mod traces;

pub use logs::{
    Escaped, LogError, LogFormat, LogSettings, MAX_LINE_BYTES, escape_invisible, init_command_logs,
    init_logs,
};
pub use metrics::{HostStatus, Metrics, SharedStoreStatus, Subscription};
pub use traces::{are_traces_requested, read_variable};
