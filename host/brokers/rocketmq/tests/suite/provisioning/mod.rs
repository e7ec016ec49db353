//! Creates and checks topics and groups on real brokers.

mod access;
mod common;
mod creating;
mod differences;
mod tls;
