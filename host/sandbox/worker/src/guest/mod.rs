//! The state that the worker process keeps for each instance: its limits, its log, and the data of
//! the functions that it imports.

pub(crate) mod bindings;
pub(crate) mod environment;
mod event_format;
mod identity;
mod limiter;
mod log;
mod missing_value;
mod redactor;
mod requests;
mod services;
mod spellings;
mod state;

pub(crate) use event_format::{EventBehindMiddleware, EventFormat};
pub(crate) use identity::{Identity, TokenSource};
pub(crate) use limiter::DeniedGrowth;
pub(crate) use log::{GuestLog, LogSink, Stream};
pub(crate) use missing_value::MissingValue;
pub(crate) use redactor::Redactor;
pub(crate) use requests::{RequestsTooLarge, check_request_memory, run_with_requests};
pub(crate) use services::Services;
pub(crate) use state::{DeadlinePassed, Guest, ResultTooLarge, check_result_size, limit_handles};
