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
//! The *host* is the Pumphouse process. It receives messages from a *source*, passes them to
//! handlers in *calls*, and publishes to *sinks* (also called destinations). To *settle* a delivery
//! is to tell RabbitMQ to remove the message or to return it to the queue.
//!
//! - A *lease* is the time for which a delivered message belongs to this host. On RabbitMQ, it
//!   lasts as long as the connection that delivered the message.
//! - A *deferred* message is one that waits for a retry. RabbitMQ can't delay it, so the host keeps
//!   it unsettled, and returns it to the queue when its delay is over.
//! - A quorum queue counts deliveries, but a classic queue doesn't. On a classic queue, the host
//!   can *republish* a deferred message: it publishes a copy that carries the count, and removes
//!   the original.
//! - During a memory or disk *alarm*, RabbitMQ still delivers messages, but accepts none.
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
