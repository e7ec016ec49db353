//! The admin HTTP interface of a host: health, metrics, status, dead letters and embedded queues.
//!
//! The endpoints reach the host only through the traits in [`AdminPorts`].
//!
//! # Example
//!
//! ```no_run
//! # async fn example(ports: pumphouse_admin::AdminPorts) -> std::io::Result<()> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:9180").await?;
//! let shutdown = async {
//!     let _ = tokio::signal::ctrl_c().await;
//! };
//! pumphouse_admin::serve(listener, None, ports, shutdown).await
//! # }
//! ```
//!
//! # Modules
//!
//! `routes.rs` lists the endpoints. Their comments and attributes become `/openapi.json`, of which
//! `docs/openapi.json` is a copy. `access.rs` checks the token, `caller.rs` its role, and
//! `tenant_view.rs` hides the other tenants. `ui.rs` serves the web UI from the folder `ui/`.

mod access;
mod api;
mod bindings;
mod body;
mod caller;
mod dead_letters;
mod deliveries;
mod hosts;
mod jobs;
mod last_error;
mod logs;
mod message;
mod openapi;
mod pauses;
mod queues;
mod removal;
mod report;
mod routes;
mod server;
mod sign_in;
mod stages;
mod status;
mod tenant_view;
mod tenants;
mod test_messages;
mod timeline;
mod tls;
mod token_cache;
mod tokens;
mod totals;
mod ui;
mod values;
mod versions;
mod workers;

pub use api::{AdminPorts, Metrics, Readiness, ReadinessCheck};
pub use dead_letters::JsonDeadLetter;
pub use deliveries::outcome_json;
pub use hosts::{Hosts, Reports};
pub use jobs::{JobList, RunningJob};
pub use logs::{LogEntry, LogPage};
pub use message::{JsonMessage, MessageList};
pub use pauses::UnconfirmedPause;
pub use removal::{RemovalError, RemovalResult, RemovedTenants, TenantSuspended};
pub use report::HostReport;
pub use server::{
    CONNECTION_TIMEOUT, DEPLOYMENT_TIMEOUT, HEADER_TIMEOUT, SHUTDOWN_TIMEOUT, serve, serve_metrics,
};
pub use sign_in::NewSignInCode;
pub use test_messages::{Published, TestMessageError, TestMessages};
pub use timeline::{DeploymentMark, MAX_SERIES, TimelineChart, TimelinePort, TimelineSeries};
pub use tls::{Tls, TlsError};
pub use tokens::{JsonToken, TokenList, TokenRequest};
pub use values::{
    ValueError, ValueInfo, ValueKey, ValueKind, ValueList, ValueRequest, ValueResult, ValuesPort,
};
pub use versions::{
    Author, CanaryStatus, DeploymentError, DeploymentResult, Deployments, HostRollout,
    RollbackRequest, Rollout, RolloutState, Upload, UploadError,
};
