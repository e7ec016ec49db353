//! Starts and stops real servers for tests, and simulates network faults between them and a client.
//!
//! Every server is a local process on a free port of the loopback interface. It ends when its
//! handle is dropped, and also when the test process ends in any other way, even by SIGKILL. This
//! crate doesn't depend on the product's crates.
//!
//! ```no_run
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::Fauxqs;
//! use pumphouse_test_brokers::sqs::SqsProxy;
//!
//! let server = Fauxqs::start().await?;
//! let proxy = SqsProxy::start(&server.endpoint()).await?;
//!
//! // A client of `proxy.endpoint()` gets no answer to its first message.
//! proxy.on("SendMessage").nth(1).hang();
//! # Ok(())
//! # }
//! ```
//!
//! - [`SERVERS`]: the list of all servers.
//! - [`JavaClient`], [`RabbitMq::pika`], [`Kafka`] and [`run_pgmq_client`]: the brokers' usual
//!   clients, to send and receive as other programs do.
//! - [`proxy`]: counts requests, closes connections and changes answers. It speaks the protocols
//!   in [`sqs`], [`grpc`] and [`remoting`].
//! - [`TcpProxy`]: closes connections and loses answers, for any other protocol.
//! - [`DelayProxy`]: simulates the distance to a server, for any protocol.
//! - [`backlog`]: the unacknowledged messages on Pub/Sub and RocketMQ.
//! - [`raw`]: plain HTTP calls, to send and receive as other programs do.

mod backend;
mod backends;
pub mod backlog;
mod cache;
mod certificate;
mod delay;
mod error;
pub mod grpc;
mod install;
mod names;
mod port;
mod process;
pub mod proxy;
pub mod raw;
pub mod remoting;
mod server;
pub mod sqs;
mod tcp;

pub use backend::{RunningServer, ServerKind};
pub use backends::*;
pub use certificate::Certificate;
pub use delay::DelayProxy;
pub use error::Error;
pub use names::unique;
pub use proxy::{Applied, Network};
pub use tcp::TcpProxy;
