//! Reads the messages that nobody has acknowledged yet, on brokers that have no request for that.
//! Reading neither leases nor removes a message.

pub mod pubsub;
pub mod rocketmq;
