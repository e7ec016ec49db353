//! The trait through which a handler's call logs its outgoing requests and their failures.

use std::time::Duration;

use pumphouse_protocol::network::{LoggedRequest, ServerFailure};

/// If a guest abandons a request after waiting at least this long, we log that the server timed
/// out.
pub(crate) const MIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The log of one call. `()` logs nothing.
pub trait RequestLog: Send + Sync {
    /// Removes secrets from a text for the log or a span.
    fn redact(&self, text: &str) -> String;

    /// Reports a request that isn't allowed. The text says what to change, and isn't redacted yet.
    fn log_refusal(&self, explanation: &str);

    /// Reports a granted server that has failed. `server` is its name and port, and isn't redacted
    /// yet.
    fn log_failure(&self, server: &str, failure: ServerFailure);

    /// Reports that a server has accepted a request that may change something, such as a POST.
    fn log_write(&self);

    /// Whether [`Self::log_request`] has any effect.
    fn logs_requests(&self) -> bool;

    /// Reports a request that has its response's headers, or has failed.
    fn log_request(&self, request: LoggedRequest);
}

impl RequestLog for () {
    fn redact(&self, text: &str) -> String {
        text.to_owned()
    }

    fn log_refusal(&self, _: &str) {}

    fn log_failure(&self, _: &str, _: ServerFailure) {}

    fn log_write(&self) {}

    fn logs_requests(&self) -> bool {
        false
    }

    fn log_request(&self, _: LoggedRequest) {}
}
