//! Connections, bodies and responses. Nothing here knows the host or the caller.

pub(crate) mod body;
pub(crate) mod response;
pub(crate) mod stages;
pub(crate) mod tls;
pub(crate) mod ui;

use std::time::Duration;

/// How long a client may take to send its request.
pub const HEADER_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum duration of a connection. Each carries one request.
pub const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How much longer the connection of a deployment or a rollback may last.
pub const DEPLOYMENT_TIMEOUT: Duration = Duration::from_hours(1);

/// How long open connections may last after the shutdown begins.
pub const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);
