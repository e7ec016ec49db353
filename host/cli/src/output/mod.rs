//! Formats text for people.

pub(crate) mod progress;
pub(crate) mod render;
pub(crate) mod table;
