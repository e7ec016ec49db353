//! The host as a library: it starts, reloads and stops the subscriptions of a configuration.
//! `pumphouse run` and the conformance suite both use it.
//!
//! ```no_run
//! use pumphouse_runtime::{EmbeddedBroker, Host, Brokers};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let brokers = Brokers::new().with(EmbeddedBroker::default());
//! let config = pumphouse_config::load("pumphouse.toml".as_ref(), &brokers)?.config;
//!
//! let host = Host::builder(config).start().await?;
//! tokio::signal::ctrl_c().await?;
//! host.stop().await;
//! # Ok(())
//! # }
//! ```
//!
//! `examples/embed.rs` also publishes a message, and runs its handler in a worker.
//!
//! Signals, the format of logs and the limits of the process are left to the program. It should
//! call [`make_private`] if other users share the machine, and set
//! [`Builder::worker_program`] if it doesn't trust the components.
//!
//! To read the code, start with `builder.rs` and `host.rs`. `starter.rs` gives each subscription
//! its pump, and `reload.rs` replaces them. `cluster.rs` keeps several hosts in step.
//! `components/` deploys the files of handlers when they change, and `versions/` their uploads.

mod active;
mod admin;
mod builder;
mod catalog;
mod cluster;
mod components;
mod connections;
mod databases;
mod depths;
mod error;
pub mod grants;
mod handlers;
mod host;
mod lock;
mod logs;
mod open;
mod pauses;
mod private;
mod readiness;
mod registry;
mod reload;
mod removal;
mod report;
mod rotation;
mod starter;
mod subscription;
mod test_messages;
mod timeline;
pub mod token;
mod usage;
mod validation;
mod values;
mod versions;
mod watch;

pub use builder::Builder;
pub use components::{ComponentWatcher, Fallback};
pub use connections::Connections;
pub use databases::url_reader;
pub use error::{Error, Result};
pub use handlers::to_spec;
pub use host::Host;
pub use private::make_private;
pub use pumphouse_broker_common::Brokers;
pub use pumphouse_contract::store::Store;
pub use pumphouse_embedded::EmbeddedBroker;
pub use pumphouse_pump::Stopped;
pub use pumphouse_sandbox::{WorkerProgram, run_worker};
pub use reload::log_warnings;
pub use watch::FileWatcher;
