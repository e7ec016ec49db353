//! The host's side of one instance: its state and the functions that it imports.

pub(crate) mod bindings;
mod imports;
mod limiter;
mod log;
mod services;
mod state;

pub(crate) use imports::{add_config_as, add_logging_as, add_to_linker, add_wasi_0_3};
pub(crate) use limiter::DeniedGrowth;
pub(crate) use services::{Redactor, Services};
pub(crate) use state::{DeadlinePassed, Guest, MAX_RESULT_BYTES};
