//! Receives and settles messages on real brokers, partly through a proxy that causes failures.

mod common;
mod faults;
mod groups;
mod messages;
mod settling;
mod two_brokers;
