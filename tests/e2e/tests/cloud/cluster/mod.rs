//! The hosts and the sender of the soak tests in which several hosts share an SQS queue.

mod hosts;
mod sender;

pub(crate) use hosts::{Hosts, Setup};
pub(crate) use sender::{KEY_HEADER, Sender};
