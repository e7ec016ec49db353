//! What a host runs now: its configuration, and a pump for each subscription. Start at
//! `registry.rs`.

pub(crate) mod active;
pub(crate) mod catalog;
pub(crate) mod depths;
pub(crate) mod factory;
mod first_name;
pub(crate) mod membership;
pub(crate) mod mover;
pub(crate) mod pauses;
pub(crate) mod registry;
mod starter;
pub(crate) mod subscription;
pub(crate) mod validation;
