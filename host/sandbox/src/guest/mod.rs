//! The host's side of one instance: its state and the functions that it imports.

pub(crate) mod bindings;
mod imports;
mod limiter;
mod log;
mod services;
mod state;

pub(crate) use imports::add_to_linker;
pub(crate) use limiter::DeniedGrowth;
pub(crate) use services::{Redactor, Services};
pub(crate) use state::{DeadlinePassed, Guest, MAX_RESULT_BYTES};
