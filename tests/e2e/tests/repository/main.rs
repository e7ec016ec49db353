//! Checks the files of this repository. These tests start no host.

#![allow(clippy::indexing_slicing, clippy::unwrap_used, reason = "a test fails by panicking")]

mod dependencies;
mod imports;
mod pages;
mod style;
mod wit;
