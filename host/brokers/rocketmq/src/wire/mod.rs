//! Converts between RocketMQ messages and ours. Start at [`response`] and [`outgoing`]. Nothing
//! here makes a call.

pub(crate) mod compress;
pub(crate) mod decompress;
pub(crate) mod incoming;
pub(crate) mod outgoing;
pub(crate) mod receipt;
pub(crate) mod response;
