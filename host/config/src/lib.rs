//! Reads the configuration: one TOML file into validated types. Reports all errors together.
//!
//! [`load()`] reads a file, [`parse`] reads a text, and [`check`] also checks the component files.
//! They return a [`Loaded`] configuration with its warnings, or all [`Diagnostics`].
//!
//! The crate knows no broker. Each of the given [`Brokers`] reads its own keys.
//!
//! ```
//! use std::path::Path;
//!
//! use pumphouse_config::{Brokers, parse};
//!
//! let text = "host.max_instances = 64";
//! let loaded = parse(text, Path::new("pumphouse.toml"), &Brokers::new())?;
//! assert_eq!(loaded.config.host.max_instances, 64);
//! # Ok::<(), pumphouse_config::Diagnostics>(())
//! ```
//!
//! Each layer uses only the layers after it:
//!
//! 1. `load`: the entry points.
//! 2. `analysis`: rules for the whole configuration, effective settings, and the changes of a
//!    reload.
//! 3. `sections`: the keys, with one file for each part of the configuration. Start here to add a
//!    key.

mod analysis;
mod load;
mod sections;

pub use analysis::changes::{Changes, Delta};
pub use analysis::concurrency::LimitName;
pub use analysis::destinations::RejectionDestination;
pub use analysis::effective::EffectiveSubscription;
pub use analysis::grants::GrantChange;
pub use load::{CheckDatabaseUrl, Loaded, check, load, load_without_host_files, parse};
pub use pumphouse_broker_common::{Brokers, ConnectionConfig, Endpoint, SinkConfig, SourceConfig};
pub use pumphouse_reader::units::{format_duration, format_size, parse_duration, parse_size};
pub use pumphouse_reader::{Code, Diagnostic, Diagnostics, Secret, SecretError, Setting};
pub use sections::binding::Binding;
pub use sections::host::{Host, Log, TlsFiles};
pub use sections::plan::Plan;
pub use sections::root::Config;
pub use sections::shared::Route;
pub use sections::subscription::{Deduplicate, MOVE_DEADLINE, Semantics, Shared, Subscription};
pub use sections::tenant::{DatabaseConfig, Grants, HandlerConfig, Tenant};
