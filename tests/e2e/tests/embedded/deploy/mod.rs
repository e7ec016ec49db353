//! Changes of a handler's code, settings and secrets.

pub(crate) mod batches;
pub(crate) mod canary;
pub(crate) mod changes;
pub(crate) mod components;
pub(crate) mod files;
pub(crate) mod secrets;
pub(crate) mod values;
pub(crate) mod versions;
