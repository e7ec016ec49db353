//! The keys, with one file for each part of the configuration. Start at `root.rs`.
//!
//! A key exists because a function here reads it. A wrong value is reported and replaced by the
//! default, so that the rest of the file is checked too. Read all keys of a table before returning:
//! the others are reported as unknown.

pub(crate) mod binding;
pub(crate) mod condition;
mod connection;
mod endpoint;
pub(crate) mod host;
mod native;
pub(crate) mod plan;
pub(crate) mod root;
pub(crate) mod shared;
pub(crate) mod store_queue;
pub(crate) mod subscription;
pub(crate) mod tenant;
