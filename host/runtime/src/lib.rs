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
//! The program that embeds the host must handle signals, format the logs and set the limits of the
//! process. That program should call [`make_private`] if other users share the machine, and set
//! [`Builder::worker_program`] if it doesn't trust the components.
//!
//! # The code
//!
//! Start with `host/builder.rs`. `handlers/activator.rs` has the one way to change a handler.
//! `plans/mod.rs` says when a tenant sleeps and wakes. A handler's history, and a tenant's
//! suspension and reset, are defined in `pumphouse-store`.
//!
//! A module imports only from the modules below it in this table.
//!
//! | module | what it does |
//! |---|---|
//! | `host` | Starts, reloads and stops everything. |
//! | `api` | Answers the admin API. |
//! | `tasks` | Repeats work in the background. |
//! | `plans` | Loads and unloads the tenants on plans. |
//! | `services` | Collects what the API and the tasks share. |
//! | `timeline` | Records the last hour. |
//! | `subscriptions` | Starts the pumps, and knows which of them run or are paused. |
//! | `metering` | Saves the tenants' usage, and keeps their quotas up to date. |
//! | `handlers` | Gives each handler its code, its settings and its secrets. |
//! | `tenant_data` | Keeps a copy of what tenants have put into the store. |
//! | `connections` | Opens brokers and databases. |
//! | `state_folder`, `watch`, `error` | Know nothing about the rest. |

mod api;
mod connections;
mod error;
mod handlers;
mod host;
mod metering;
mod plans;
mod services;
mod state_folder;
mod subscriptions;
mod tasks;
mod tenant_data;
mod timeline;
pub mod watch;

pub use connections::Connections;
pub use connections::databases::url_reader;
pub use connections::inspect::{Inspection, rehearse};
pub use connections::notes::{Note, NoteKind};
pub use error::{Error, Result};
pub use handlers::grants::{self, to_spec};
pub use host::Host;
pub use host::builder::{Builder, check_state_folder};
pub use host::reload::log_warnings;
pub use pumphouse_admin::Readiness;
pub use pumphouse_broker_common::Brokers;
pub use pumphouse_embedded::EmbeddedBroker;
pub use pumphouse_pump::Stopped;
pub use pumphouse_sandbox::{WorkerProgram, run_worker};
pub use pumphouse_store::Store;
pub use state_folder::private::make_private;
pub use state_folder::token;
pub use watch::config::ConfigWatcher;
