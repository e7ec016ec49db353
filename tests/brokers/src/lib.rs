//! Starts and stops real servers for tests, and simulates network faults between them and a client.
//!
//! Every server is a local process on a free port of the loopback interface. It ends when its
//! handle is dropped, and also when the test process ends in any other way, even by SIGKILL. This
//! crate doesn't depend on the product's crates.
//!
//! ```no_run
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::Fauxqs;
//! use pumphouse_test_brokers::proxy::Proxy;
//!
//! let server = Fauxqs::start().await?;
//! let proxy = Proxy::start(&server.endpoint()).await?;
//!
//! // A client of `proxy.endpoint()` gets no answer to its first message.
//! proxy.on("SendMessage").nth(1).hang();
//! # Ok(())
//! # }
//! ```
//!
//! - [`Fauxqs`]: SQS and SNS, in memory.
//! - [`ElasticMq`]: SQS, in memory.
//! - [`PubsubEmulator`]: Google Pub/Sub, in memory.
//! - [`RocketMq`]: Apache RocketMQ, on disk.
//! - [`Postgres`]: PostgreSQL, for the store that hosts share.
//! - [`Moto`]: other services of AWS and httpbin, for handlers to call.
//! - [`JavaClient`]: RocketMQ's official client, to send and receive as other programs do.
//! - [`proxy::Proxy`]: a proxy for SQS and SNS that counts requests, closes connections and changes
//!   answers.
//! - [`grpc::GrpcProxy`]: the same for gRPC.
//! - [`remoting::RemotingProxy`]: the same for RocketMQ.
//! - [`backlog`]: the unacknowledged messages on Pub/Sub and RocketMQ.
//! - [`raw`]: plain HTTP calls, to send and receive as other programs do.

pub mod backlog;
mod cache;
mod certificate;
mod elasticmq;
mod error;
mod faults;
mod fauxqs;
pub mod grpc;
pub mod install;
mod java;
mod moto;
mod names;
mod port;
mod postgres;
mod process;
pub mod proxy;
mod pubsub;
pub mod raw;
pub mod remoting;
mod rocketmq;
mod sdk;
mod server;

pub use certificate::Certificate;
pub use elasticmq::ElasticMq;
pub use error::Error;
pub use faults::{Applied, Network};
pub use fauxqs::Fauxqs;
pub use java::{JavaClient, JavaMessage, Received, Sent};
pub use moto::Moto;
pub use names::unique;
pub use postgres::Postgres;
pub use pubsub::PubsubEmulator;
pub use rocketmq::{RocketMq, Setup, TopicKind};
