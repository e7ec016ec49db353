use std::io;
use std::path::Path;

/// Why a server can't be installed, started or called.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A program that the server needs isn't on the search path.
    #[error("{program} is not on the search path and {server} needs it; install {package}")]
    MissingProgram {
        /// The missing program.
        program: &'static str,
        /// The server that needs it.
        server: &'static str,
        /// The package that contains it.
        package: &'static str,
    },
    /// The Pub/Sub emulator isn't installed.
    #[error(
        "no Pub/Sub emulator in {location}; install the Debian package \
         google-cloud-cli-pubsub-emulator, or run `gcloud components install pubsub-emulator`, \
         or set PUMPHOUSE_PUBSUB_EMULATOR to its script cloud-pubsub-emulator"
    )]
    MissingEmulator {
        /// The place that was searched.
        location: String,
    },
    /// The server can't be installed.
    #[error("installing {server} failed: {detail}")]
    Install {
        /// The server.
        server: &'static str,
        /// The end of the installer's output.
        detail: String,
    },
    /// The server didn't start.
    #[error("{server} did not start: {detail}")]
    Start {
        /// The server.
        server: &'static str,
        /// The cause, with the end of the server's output.
        detail: String,
    },
    /// A call to a server failed.
    #[error("calling {endpoint} failed: {detail}")]
    Call {
        /// The server's address.
        endpoint: String,
        /// The cause.
        detail: String,
    },
    /// An operation of the operating system failed.
    #[error("{context}")]
    Io {
        /// The operation and its path or address.
        context: String,
        /// The cause.
        source: io::Error,
    },
}

impl Error {
    /// Returns a converter for `map_err` that adds the operation and its path.
    pub(crate) fn path(context: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let context = format!("{context} {} failed", path.display());
        move |source| Self::Io { context, source }
    }
}
