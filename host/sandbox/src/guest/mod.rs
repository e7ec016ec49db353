//! The host's side of one instance: its state and the functions that it imports.

pub(crate) mod bindings;
mod imports;
mod limiter;
mod log;
mod services;
mod state;

pub(crate) use imports::GrantedInterfaces;
pub(crate) use limiter::DeniedGrowth;
pub(crate) use log::Stream;
pub(crate) use services::Services;
pub(crate) use state::{DeadlinePassed, Guest, MAX_RESULT_BYTES};
