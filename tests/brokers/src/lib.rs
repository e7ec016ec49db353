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
//! - [`BACKENDS`]: the list of all servers, and of the tests that need them.
//! - [`JavaClient`]: RocketMQ's official client, to send and receive as other programs do.
//! - [`proxy::Proxy`]: a proxy for SQS and SNS that counts requests, closes connections and changes
//!   answers.
//! - [`grpc::GrpcProxy`]: the same for gRPC.
//! - [`remoting::RemotingProxy`]: the same for RocketMQ.
//! - [`backlog`]: the unacknowledged messages on Pub/Sub and RocketMQ.
//! - [`raw`]: plain HTTP calls, to send and receive as other programs do.

mod backend;
mod backends;
pub mod backlog;
mod cache;
mod certificate;
mod error;
mod faults;
pub mod grpc;
mod install;
mod names;
mod port;
mod process;
pub mod proxy;
pub mod raw;
pub mod remoting;
mod server;

pub use backend::{Backend, RunningServer, ServerKind};
pub use backends::*;
pub use certificate::Certificate;
pub use error::Error;
pub use faults::{Applied, Network};
pub use names::unique;
