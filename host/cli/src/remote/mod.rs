//! Talks to a running host.

pub(crate) mod client;
pub(crate) mod handler_name;
pub(crate) mod hosts;
pub(crate) mod target;
