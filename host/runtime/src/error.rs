//! Why a host can't start or reload.

use std::io;
use std::path::{Path, PathBuf};

use pumphouse_admin::TlsError;
use pumphouse_broker_common::OpenError;
use pumphouse_config::{Diagnostics, SecretError, Subscription};
use pumphouse_contract::store::StoreError;
use pumphouse_sandbox::SandboxError;
use pumphouse_sqlite::StoreOpenError;

/// The result of starting or reloading a host.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a host can't start or reload. Show it with its [causes](pumphouse_contract::with_causes).
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The configuration file has errors.
    #[error("{0}")]
    Config(Diagnostics),
    /// A reload would remove all subscriptions.
    #[error("the file has no subscriptions; to stop all of them, stop the host")]
    NoSubscriptions,
    /// Handlers or subscriptions can't be used. Has one line for each.
    #[error("{}", .0.join("\n"))]
    Unusable(Vec<String>),
    /// Secrets or settings of a handler can't be read. Each text names one, and says why.
    #[error("{}", .0.join("; "))]
    Grants(Vec<String>),
    /// A secret can't be read.
    #[error("{key}")]
    Secret {
        /// The key in the configuration that refers to the secret.
        key: String,
        /// Why it can't be read.
        source: SecretError,
    },
    /// A key in `host.secrets_key` is too short.
    #[error(
        "each key in host.secrets_key needs at least 32 characters; create one with `openssl rand -hex 32`"
    )]
    SecretsKey,
    /// Another host has locked this state directory.
    #[error(
        "another host is using host.state {}: stop it, or give this one another folder; on \
         Kubernetes, use a StatefulSet or `strategy: Recreate`",
        .0.display()
    )]
    StateInUse(PathBuf),
    /// Another version of Pumphouse wrote the state, so a restart doesn't help.
    #[error("{0}")]
    IncompatibleState(String),
    /// A file or a port can't be used.
    #[error("{problem}")]
    Io {
        /// What failed, and on which file or port.
        problem: String,
        /// The system's error.
        source: io::Error,
    },
    /// The admin listener's certificate can't be used.
    #[error("host.admin.tls")]
    Tls(#[from] TlsError),
    /// The store can't be opened.
    #[error(transparent)]
    Store(#[from] StoreOpenError),
    /// The configuration has `host.store`, but the program hasn't opened it.
    #[error("host.store is set, but this program was built without the feature `postgres`")]
    NoSharedStore,
    /// The pauses of a single host can't be read.
    #[error("can't read which subscriptions are paused")]
    Pauses(#[source] StoreError),
    /// The state of a single host can't be moved into the shared store.
    #[error(
        "can't move the state in host.state to host.store; start the host again when both work"
    )]
    Move(#[source] StoreError),
    /// The sandbox can't be created.
    #[error("the sandbox can't start")]
    Sandbox(#[from] SandboxError),
    /// The embedded broker can't be opened. If any other broker can't be opened, the host doesn't
    /// fail: the subscriptions of that broker wait.
    #[error(transparent)]
    Embedded(#[from] OpenError),
    /// The host or its Tokio runtime is stopping.
    #[error("the host is stopping")]
    Stopping,
}

impl Error {
    /// Describes a failed file operation, such as `open`.
    pub(crate) fn file(operation: &str, path: &Path, source: io::Error) -> Self {
        Self::Io { problem: format!("can't {operation} {}", path.display()), source }
    }
}

/// Puts the handler's name in front of `problem`, unless the subscription has only one handler.
pub(crate) fn name_handler_if_several(
    subscription: &Subscription,
    handler: &str,
    problem: &str,
) -> String {
    match subscription.bindings.len() {
        1 => problem.to_owned(),
        _ => format!("handler {handler}: {problem}"),
    }
}

/// Runs code that reads files, without blocking the async runtime.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    match tokio::task::spawn_blocking(work).await {
        Ok(value) => Ok(value),
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        Err(_) => Err(Error::Stopping),
    }
}
