//! The host's side of one instance: its limits, its log, and the state of its capabilities.

pub(crate) mod bindings;
pub(crate) mod environment;
mod limiter;
mod log;
mod requests;
mod services;
mod state;

pub(crate) use limiter::DeniedGrowth;
pub(crate) use log::{GuestLog, MAX_TAIL_LINE_BYTES, Stream};
pub(crate) use requests::{RequestsTooLarge, run_with_requests};
pub(crate) use services::Services;
pub(crate) use state::{
    DeadlinePassed, Guest, MAX_RESULT_BYTES, ResultTooLarge, check_result_size,
};
