//! Decides who may use the API.
//!
//! Web pages on the operator's machine can reach loopback, too. They can't change anything, because each such request
//! has a method or a content type that needs a CORS preflight, and we allow none.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::middleware::Next;
use pumphouse_contract::copy::shorten;
use subtle::ConstantTimeEq;

use crate::api::{ApiError, ApiResult};

const PUBLIC_PATHS: [&str; 3] = ["/healthz", "/readyz", "/metrics"];
const MAX_NAME_BYTES: usize = 128;

/// The sender of a request, for the audit log: the name in its `From` header, which nobody checks, and its address.
#[derive(Clone)]
pub(crate) struct Operator(pub(crate) String);

/// Refuses a request without permission, and adds the [`Operator`] to the others.
pub(crate) async fn check(
    State(token): State<Option<Arc<str>>>,
    Extension(peer): Extension<SocketAddr>,
    mut request: Request,
    next: Next,
) -> ApiResult {
    let address = peer.ip().to_canonical();
    if !PUBLIC_PATHS.contains(&request.uri().path()) {
        authorize(token.as_deref(), address, request.headers())?;
    }
    let name = shorten(text(request.headers(), header::FROM).unwrap_or("unknown"), MAX_NAME_BYTES);
    request.extensions_mut().insert(Operator(format!("{name} from {address}")));
    Ok(next.run(request).await)
}

/// A configured token is also required on loopback, because a proxy may forward requests from elsewhere.
fn authorize(token: Option<&str>, peer: IpAddr, headers: &HeaderMap) -> ApiResult<()> {
    let (status, error) = match token {
        Some(token) if has_token(headers, token) => return Ok(()),
        Some(_) => (
            StatusCode::UNAUTHORIZED,
            "the token is missing or wrong; set PUMPHOUSE_ADMIN_TOKEN, or send `Authorization: Bearer TOKEN`",
        ),
        None if !peer.is_loopback() => (
            StatusCode::FORBIDDEN,
            "requests from other machines need a token; set host.admin.token",
        ),
        None if text(headers, header::HOST).is_some_and(is_ip_or_localhost) => return Ok(()),
        None => (StatusCode::FORBIDDEN, "the Host header must be an IP address or localhost"),
    };
    Err(ApiError(status, error.into()))
}

fn has_token(headers: &HeaderMap, token: &str) -> bool {
    let credentials = text(headers, header::AUTHORIZATION).and_then(|text| text.split_once(' '));
    credentials.is_some_and(|(scheme, sent)| {
        scheme.eq_ignore_ascii_case("bearer") && sent.as_bytes().ct_eq(token.as_bytes()).into()
    })
}

fn text(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    std::str::from_utf8(headers.get(name)?.as_bytes()).ok()
}

/// Whether a `Host` header contains an IP address or `localhost`. Any other name could belong to an attacker who
/// points it here (DNS rebinding).
fn is_ip_or_localhost(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.chars().all(|c| c.is_ascii_digit()) => name,
        Some(_) | None => host,
    };
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost") || bare.parse::<std::net::IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_machines_always_need_the_token() {
        for (token, peer, sent, status) in [
            (None, "127.0.0.1", "", None),
            (None, "10.0.0.1", "Bearer ", Some(403)),
            (Some("secret"), "10.0.0.1", "Bearer secret", None),
            (Some("secret"), "10.0.0.1", "Bearer secre", Some(401)),
            (Some("secret"), "127.0.0.1", "", Some(401)),
        ] {
            let headers = [(header::HOST, "localhost"), (header::AUTHORIZATION, sent)];
            let headers = headers.map(|(name, value)| (name, value.parse().unwrap()));
            let result = authorize(token, peer.parse().unwrap(), &HeaderMap::from_iter(headers));
            assert_eq!(result.err().map(|error| error.0.as_u16()), status, "{peer} {sent}");
        }
    }

    #[test]
    fn only_ip_addresses_and_localhost_are_accepted() {
        for valid in ["127.0.0.1", "127.0.0.1:9180", "[::1]:9180", "localhost:1", "LOCALHOST"] {
            assert!(is_ip_or_localhost(valid), "{valid}");
        }
        for bad in ["", "evil.example", "evil.example:9180", "127.0.0.1.evil.example"] {
            assert!(!is_ip_or_localhost(bad), "{bad}");
        }
    }
}
