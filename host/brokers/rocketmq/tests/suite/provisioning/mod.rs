//! Creates and checks topics and groups on real brokers.

mod access;
pub(crate) mod common;
mod creating;
mod differences;
mod tls;
