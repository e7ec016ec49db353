//! Converts the errors of outgoing requests to those of `wasi:http`, and explains them to the
//! handler's author. An explanation never contains a request's path, headers or body.

use std::error::Error as _;
use std::fmt;

use pumphouse_contract::network::is_public;
use pumphouse_net::Target;
use pumphouse_protocol::network::{DialError, HttpGrant, HttpRule, Refusal, ServerFailure};
use wasmtime_wasi_http::Error;
use wasmtime_wasi_http::p2::bindings::http::types::ErrorCode;

/// Maximum size of the headers of a request or response, in bytes.
pub(crate) const MAX_HEADER_BYTES: usize = 32 * 1024;

/// Why a request got no response.
#[derive(Debug)]
pub(crate) enum Failure {
    Refused(Refusal),
    Failed(Error),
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

impl From<DialError> for Failure {
    fn from(error: DialError) -> Self {
        Self::Failed(match error {
            DialError::NotAllowed(refusal) => return Self::Refused(refusal),
            DialError::Dns(rcode) => Error::DnsError { rcode, info_code: None },
            DialError::DnsTimeout => Error::DnsTimeout,
            DialError::Timeout => Error::ConnectionTimeout,
            DialError::LimitReached => Error::ConnectionLimitReached,
            DialError::Refused => Error::ConnectionRefused,
            DialError::Unroutable => Error::DestinationIpUnroutable,
            DialError::Proxy(text) => Error::InternalError(text),
            DialError::Unavailable => Error::DestinationUnavailable,
        })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => from_refusal(*refusal).fmt(f),
            Self::Failed(Error::DnsError { rcode: Some(reason), .. })
            | Self::Failed(Error::InternalError(Some(reason))) => f.write_str(reason),
            Self::Failed(error) => error.fmt(f),
        }
    }
}

impl Failure {
    pub(crate) fn into_error(self) -> Error {
        match self {
            Self::Refused(refusal) => from_refusal(refusal),
            Self::Failed(error) => error,
        }
    }

    /// How the server has failed. `None` if the guest or the host has caused the failure.
    pub(crate) fn of_server(&self) -> Option<ServerFailure> {
        let Self::Failed(error) = self else { return None };
        Some(match error {
            Error::DnsError { .. } | Error::DnsTimeout => ServerFailure::Lookup,
            Error::ConnectionRefused => ServerFailure::Refused,
            Error::DestinationUnavailable | Error::DestinationIpUnroutable => {
                ServerFailure::Unreachable
            }
            Error::TlsCertificateError
            | Error::TlsProtocolError
            | Error::TlsAlertReceived { .. } => ServerFailure::Tls,
            Error::ConnectionTerminated => ServerFailure::Closed,
            Error::ConnectionTimeout
            | Error::ConnectionReadTimeout
            | Error::ConnectionWriteTimeout => ServerFailure::Timeout,
            _ => return None,
        })
    }

    /// The `error.type` of the request's span: one of the protocol's `FAILURE_KINDS`.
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

fn from_refusal(refusal: Refusal) -> Error {
    match refusal {
        Refusal::NoRule => Error::HttpRequestDenied,
        _ => Error::DestinationIpProhibited,
    }
}

/// Says why a request isn't allowed, and how to change the grant. The text continues a sentence
/// that begins with the request's method and server.
pub(crate) fn explain_refusal(
    refusal: Refusal,
    method: &str,
    target: &Target,
    grant: &HttpGrant,
) -> String {
    // Never advise a change to the rule with `host = "*"`. That would allow much more than this
    // request.
    let is_for_target = |rule: &&HttpRule| target.matches(rule) && !rule.host.is_any();
    let is_private = matches!(refusal, Refusal::Private);
    let new_rule = || suggest_rule(method, target, is_private);

    match (refusal, grant.rules.iter().find(is_for_target)) {
        (Refusal::Private, Some(_)) => "goes to a private address; if you want that, add `private = true` to its rule in `grants.http`".into(),
        (Refusal::Private, None) => format!(
            "goes to a private address; if you want that, add `{}` to `grants.http`",
            new_rule()
        ),
        (Refusal::NoRule, _) if method == "CONNECT" => "is never allowed".into(),
        (Refusal::NoRule, Some(rule)) => {
            let methods: Vec<_> = rule.methods.iter().map(String::as_str).chain([method]).collect();
            format!("is not granted; set `methods = {methods:?}` in its rule in `grants.http`")
        }
        (Refusal::NoRule, None) if grant.rules.is_empty() => {
            format!("is not granted; add `grants.http = [{}]`", new_rule())
        }
        (Refusal::NoRule, None) => format!("is not granted; add `{}` to `grants.http`", new_rule()),
        _ => explain_reserved(refusal).into(),
    }
}

pub(crate) fn explain_reserved(refusal: Refusal) -> &'static str {
    match refusal {
        Refusal::Admin => "goes to the host's admin address, which no rule can allow",
        Refusal::Metadata => {
            "goes to a cloud's metadata service, which no rule can allow; use `grants.aws_role`, or `grants.google_service_account` and the header `Metadata-Flavor: Google`"
        }
        Refusal::Store => {
            "goes to the server of `host.store`, which no rule can allow; use `grants.database`, or another server"
        }
        Refusal::Proxy => "goes to the host's proxy, which no rule can allow",
        Refusal::NoRule | Refusal::Private => "is not granted",
    }
}

pub(crate) fn looks_private(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip| !is_public(ip))
}

/// Returns a rule that allows the request, as it is written in the configuration.
fn suggest_rule(method: &str, target: &Target, is_private: bool) -> String {
    let server = format!("{}://{}", target.scheme, target.host_header());
    let mut keys = vec![format!("host = {:?}", server.trim_start_matches("https://"))];
    if !HttpRule::DEFAULT_METHODS.contains(&method) {
        keys.push(format!("methods = [{method:?}]"));
    }

    if is_private || looks_private(&target.host) {
        keys.push("private = true".to_owned());
    }
    format!("{{ {} }}", keys.join(", "))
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

/// Returns the error code for a failed response body. `wasmtime-wasi-http` only converts the errors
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
