//! Reads and writes the quorum queues and classic queues of RabbitMQ 4, over AMQP 1.0.
//!
//! A host uses it through [`RabbitmqBroker`]:
//!
//! ```
//! use pumphouse_broker_common::Brokers;
//! use pumphouse_rabbitmq::RabbitmqBroker;
//!
//! let brokers = Brokers::new().with(RabbitmqBroker::default());
//! assert_eq!(brokers.keys(), ["rabbitmq"]);
//! ```
//!
//! The design follows from how RabbitMQ behaves:
//!
//! - A lease lasts as long as the connection that delivered the message.
//! - RabbitMQ can't delay a deferred message, so the host keeps it unsettled, and returns it to the
//!   queue when its delay is over.
//! - A quorum queue counts deliveries, but a classic queue doesn't. On a classic queue, the host
//!   can *republish* a deferred message: it publishes a copy that carries the count, and removes
//!   the original. Otherwise it *requeues* the message: it hands the delivery back to RabbitMQ.
//! - During a memory or disk *alarm*, RabbitMQ still delivers messages, but accepts none.
//!
//! `amqp/mod.rs` explains the protocol's words, such as link and credit.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` and `rules` read the configuration, and `connection` opens sources and sinks.
//! 2. `source`, `sink` and `provision` do the work. `limit` knows when RabbitMQ drops a message.
//!    `repair` replaces a message that RabbitMQ can't deliver. `inspect` describes a queue, and
//!    `routing` follows its dead-letter exchange.
//! 3. `client` connects, `publisher` sends, `management` and `policy` ask about queues, and `wire`
//!    converts messages.
//! 4. `amqp` is the protocol, and `settings` has the plain data.

mod amqp;
mod broker;
mod client;
mod connection;
#[doc(hidden)]
pub mod fuzzing;
mod inspect;
mod limit;
mod management;
mod policy;
mod provision;
mod publisher;
mod repair;
mod routing;
mod rules;
mod settings;
mod sink;
mod source;
mod wire;

pub use crate::broker::RabbitmqBroker;
