//! Where a call reports its requests.

use serde::{Deserialize, Serialize};

/// The log of one call. `()` logs nothing.
pub trait RequestLog: Send + Sync {
    /// Removes secrets from a text for the log or a span.
    fn redact(&self, text: &str) -> String;

    /// Reports a request that isn't allowed. The text says what to change, and isn't redacted yet.
    fn log_refusal(&self, explanation: &str);

    /// Whether [`Self::log_request`] has any effect.
    fn logs_requests(&self) -> bool;

    /// Reports a request that has its response's headers, or has failed.
    fn log_request(&self, request: LoggedRequest);
}

/// A request, without secrets.
#[derive(Debug, Serialize, Deserialize)]
pub struct LoggedRequest {
    /// The method.
    pub method: String,
    /// The server's name or address.
    pub host: String,
    /// The status, or the error.
    pub outcome: String,
}

impl RequestLog for () {
    fn redact(&self, text: &str) -> String {
        text.to_owned()
    }

    fn log_refusal(&self, _: &str) {}

    fn logs_requests(&self) -> bool {
        false
    }

    fn log_request(&self, _: LoggedRequest) {}
}
