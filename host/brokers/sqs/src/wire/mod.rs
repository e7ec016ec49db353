//! Converts between SQS messages and ours. Start at [`incoming`] and [`outgoing`]. Nothing here
//! makes a call.

mod attributes;
pub(crate) mod aws_cli;
mod body;
mod envelope;
pub(crate) mod incoming;
pub(crate) mod outgoing;
mod packed;
pub(crate) mod receipt;
mod xray;
