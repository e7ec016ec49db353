//! Starts, reloads, stops and upgrades of a host.

pub(crate) mod commands;
pub(crate) mod concurrency;
pub(crate) mod configuration;
pub(crate) mod disk;
pub(crate) mod handler_lists;
pub(crate) mod kill;
pub(crate) mod leaks;
pub(crate) mod reload;
pub(crate) mod shutdown;
pub(crate) mod text;
pub(crate) mod upgrades;
