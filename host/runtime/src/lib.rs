//! The host as a library: it starts, reloads and stops the subscriptions of a configuration.
//! `pumphouse run` and the conformance suite both use it.
//!
//! ```no_run
//! use pumphouse_runtime::{Brokers, EmbeddedBroker, Host, WorkerProgram};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let brokers = Brokers::new().with(EmbeddedBroker::default());
//! let config = pumphouse_config::load("pumphouse.toml".as_ref(), &brokers)?.config;
//!
//! // With this argument, `main` must call `run_worker`. See `examples/embed.rs`.
//! let worker = WorkerProgram::this_program("worker");
//! let host = Host::builder(config).worker_program(worker).start().await?;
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
//! # The code
//!
//! Start with `builder.rs` and `host.rs`. A layer imports only from itself and from those below it.
//!
//! | layer | modules |
//! |---|---|
//! | starts and stops everything | `builder`, `host`, `config_watcher` |
//! | acts on a running host | `api`, `tasks`, `reload`, `starter` (creates the pumps), `report` |
//! | collects what they share | `services` |
//! | follows the subscriptions and their handlers | `versions`, `rotation`, `timeline` |
//! | knows what runs now | `subscriptions` |
//! | opens what a subscription needs | `connections`, `handlers`, `values`, `membership` |
//! | knows nothing about the rest | `state_folder`, `watch`, `log_flush`, `error` |

mod api;
mod builder;
mod config_watcher;
mod connections;
mod error;
mod handlers;
mod host;
mod log_flush;
mod membership;
mod reload;
mod report;
mod rotation;
mod services;
mod starter;
mod state_folder;
mod subscriptions;
mod tasks;
mod timeline;
mod values;
mod versions;
pub mod watch;

pub use builder::{Builder, refuse_newer_state};
pub use config_watcher::ConfigWatcher;
pub use connections::Connections;
pub use connections::databases::url_reader;
pub use connections::inspect::{Inspection, rehearse};
pub use connections::notes::{Note, NoteKind};
pub use error::{Error, Result};
pub use handlers::components::{ComponentWatcher, Fallback};
pub use handlers::{grants, to_spec};
pub use host::Host;
pub use pumphouse_admin::Readiness;
pub use pumphouse_broker_common::Brokers;
pub use pumphouse_embedded::EmbeddedBroker;
pub use pumphouse_pump::Stopped;
pub use pumphouse_sandbox::{WorkerProgram, run_worker};
pub use pumphouse_store::Store;
pub use reload::log_warnings;
pub use state_folder::private::make_private;
pub use state_folder::token;
