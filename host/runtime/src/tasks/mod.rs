//! Work that a host repeats in the background. `host/mod.rs` starts and stops it.

pub(crate) mod cluster;
mod handler_removal;
pub(crate) mod handlers;
pub(crate) mod judge;
pub(crate) mod logs;
pub(crate) mod metering;
pub(crate) mod removal;
pub(crate) mod usage;
