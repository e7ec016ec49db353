//! Converts errors to those of `wasi:http`, and explains them. They never contain a path, a header
//! or a body.

use std::error::Error as _;
use std::fmt;

use pumphouse_contract::copy::shorten;
use serde::{Deserialize, Serialize};
use wasmtime_wasi_http::Error;
use wasmtime_wasi_http::p2::bindings::http::types::ErrorCode;

use crate::address;
use crate::grant::{HttpGrant, HttpRule};
use crate::target::Target;

/// Maximum size of the headers of a request or response, in bytes.
pub(crate) const MAX_HEADER_BYTES: usize = 32 * 1024;

const MAX_METHOD_LEN: usize = 32;
const MAX_HOST_LEN: usize = 253;

/// The values that `error.type` can have in the span of a request.
pub const FAILURE_KINDS: [&str; 7] =
    ["denied", "dns", "timeout", "unavailable", "connection-closed", "tls", "_OTHER"];

/// Why a request got no response.
#[derive(Debug)]
pub(crate) enum Failure {
    Refused(Refusal),
    Failed(Error),
}

/// Why the host didn't send a request.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Refusal {
    NoRule,
    /// The server has a private address, and the rule doesn't allow that.
    Private,
    /// The server is the host's admin API.
    Admin,
    /// The server has the host's credentials.
    Metadata,
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => refusal.to_error().fmt(f),
            Self::Failed(Error::DnsError { rcode: Some(reason), .. })
            | Self::Failed(Error::InternalError(Some(reason))) => f.write_str(reason),
            Self::Failed(error) => error.fmt(f),
        }
    }
}

impl Failure {
    pub(crate) fn into_error(self) -> Error {
        match self {
            Self::Refused(refusal) => refusal.to_error(),
            Self::Failed(error) => error,
        }
    }

    /// The `error.type` of the request's span: one of [`FAILURE_KINDS`].
    pub(crate) fn kind(&self) -> &'static str {
        let Self::Failed(error) = self else { return "denied" };
        match error {
            Error::DnsError { .. } | Error::DnsTimeout => "dns",
            Error::ConnectionTimeout
            | Error::ConnectionReadTimeout
            | Error::ConnectionWriteTimeout => "timeout",
            Error::ConnectionRefused | Error::DestinationUnavailable => "unavailable",
            Error::ConnectionTerminated => "connection-closed",
            Error::TlsCertificateError
            | Error::TlsProtocolError
            | Error::TlsAlertReceived { .. } => "tls",
            _ => "_OTHER",
        }
    }
}

impl Refusal {
    fn to_error(self) -> Error {
        match self {
            Self::NoRule => Error::HttpRequestDenied,
            Self::Private | Self::Admin | Self::Metadata => Error::DestinationIpProhibited,
        }
    }

    pub(crate) fn explain(self, method: &str, target: &Target, grant: &HttpGrant) -> String {
        // Advise no change to the rule for any host: that would allow much more than this request.
        let is_for_target = |rule: &&HttpRule| target.matches(rule) && !rule.host.is_any();
        let is_private = matches!(self, Self::Private);
        let new_rule = || suggest_rule(method, target, is_private);

        match (self, grant.rules.iter().find(is_for_target)) {
            (Self::Admin, _) => "goes to the host's admin address, which no rule can allow".into(),
            (Self::Metadata, _) => "goes to a cloud's metadata service, which no rule can allow; for AWS keys, use `grants.aws_role`".into(),
            (Self::Private, Some(_)) => "goes to a private address; if you want that, add `private = true` to its rule in `grants.http`".into(),
            (Self::Private, None) => format!(
                "goes to a private address; if you want that, add `{}` to `grants.http`",
                new_rule()
            ),
            (Self::NoRule, _) if method == "CONNECT" => "is never allowed".into(),
            (Self::NoRule, Some(rule)) => {
                let methods: Vec<_> = rule.methods.iter().map(String::as_str).chain([method]).collect();
                format!("is not granted; set `methods = {methods:?}` in its rule in `grants.http`")
            }
            (Self::NoRule, None) if grant.rules.is_empty() => {
                format!("is not granted; add `grants.http = [{}]`", new_rule())
            }
            (Self::NoRule, None) => format!("is not granted; add `{}` to `grants.http`", new_rule()),
        }
    }
}

/// Returns a rule that allows the request, as it is written in the configuration.
fn suggest_rule(method: &str, target: &Target, is_private: bool) -> String {
    let server = format!("{}://{}", target.scheme, target.host_header());
    let mut keys = vec![format!("host = {:?}", server.trim_start_matches("https://"))];
    if !HttpRule::DEFAULT_METHODS.contains(&method) {
        keys.push(format!("methods = [{method:?}]"));
    }

    let looks_private =
        target.host == "localhost" || target.host.parse().is_ok_and(|ip| !address::is_public(ip));
    if is_private || looks_private {
        keys.push("private = true".to_owned());
    }
    format!("{{ {} }}", keys.join(", "))
}

/// Shortens a method and a host, because the guest chooses them.
pub(crate) fn shorten_names(method: &str, host: &str) -> (String, String) {
    (shorten(method, MAX_METHOD_LEN), shorten(host, MAX_HOST_LEN))
}

/// Converts the error of a request without a response.
pub(crate) fn from_request(error: &hyper::Error) -> Error {
    if let Some(Error::HttpRequestBodySize(size)) = error.source().and_then(|e| e.downcast_ref()) {
        return Error::HttpRequestBodySize(*size);
    }
    if error.is_parse_too_large() {
        return Error::HttpResponseHeaderSectionSize(u32::try_from(MAX_HEADER_BYTES).ok());
    }
    if error.is_parse() {
        return Error::HttpProtocolError;
    }
    Error::ConnectionTerminated
}

/// Converts the error of an incomplete response.
pub(crate) fn from_body(error: &hyper::Error) -> Error {
    if error.is_parse_too_large() {
        return Error::HttpResponseTrailerSectionSize(u32::try_from(MAX_HEADER_BYTES).ok());
    }
    if error.is_parse() { Error::HttpProtocolError } else { Error::HttpResponseIncomplete }
}

/// Returns the error code for a failed response body. The library only knows the codes of errors
/// that occur before the body.
pub(crate) fn to_code(error: &Error) -> Option<ErrorCode> {
    Some(match error {
        Error::HttpResponseTrailerSectionSize(size) => {
            ErrorCode::HttpResponseTrailerSectionSize(*size)
        }
        Error::ConnectionReadTimeout => ErrorCode::ConnectionReadTimeout,
        Error::HttpResponseIncomplete => ErrorCode::HttpResponseIncomplete,
        Error::HttpProtocolError => ErrorCode::HttpProtocolError,
        _ => return None,
    })
}
