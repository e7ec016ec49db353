//! Shared code of these tests.

pub(crate) mod common;
pub(crate) mod snapshots;
pub(crate) mod terminal;
