//! The hosts and the sender of the soak tests in which three hosts share an SQS queue.

mod hosts;
mod sender;

pub(crate) use hosts::{HOSTS, Hosts, Setup};
pub(crate) use sender::{KEY_HEADER, Sender};
