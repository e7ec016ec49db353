//! Gives a handler's AWS SDK the keys of its role, by imitating the credentials endpoint of Amazon
//! ECS. The worker process that runs the handler answers the request itself, so there is no open
//! port that others could reach.

use std::fmt;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use http::{Method, Request, Response, StatusCode};
use jiff::Timestamp;
use parking_lot::Mutex;
use pumphouse_contract::ports::AwsKeys;
use pumphouse_net::Target;
use pumphouse_protocol::network::HttpScheme;
use serde_json::json;

/// The address of the ECS endpoint. The AWS SDKs fetch credentials over plain HTTP only from a few
/// addresses, and every SDK accepts this one.
const HOST: &str = "169.254.170.2";
const URL: &str = "http://169.254.170.2/credentials";

/// Answers one handler's requests for its keys.
pub struct AwsEndpoint {
    /// A request must have this token in its `Authorization` header. Otherwise, if a handler
    /// fetches URLs from its messages, a message's sender could make it fetch the keys.
    token: String,
    /// The latest keys, as JSON.
    document: Mutex<Option<Bytes>>,
}

impl AwsEndpoint {
    /// Creates an endpoint that requires `token`. It has no keys until `set_keys` is called.
    #[must_use]
    pub fn with_token(token: String) -> Self {
        Self { token, document: Mutex::default() }
    }

    /// The environment variables that lead the SDKs here.
    pub fn variables(&self) -> [(&'static str, &str); 2] {
        [
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", URL),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN", &self.token),
        ]
    }

    /// Replaces the keys that the endpoint gives out.
    pub fn set_keys(&self, keys: &AwsKeys) {
        let expires = Timestamp::try_from(keys.expires).unwrap_or(Timestamp::MAX);
        let document = json!({
            "AccessKeyId": keys.access_key_id,
            "SecretAccessKey": keys.secret_access_key,
            "Token": keys.session_token,
            "Expiration": format!("{expires:.0}"),
        });
        *self.document.lock() = Some(document.to_string().into());
    }

    /// Returns `None` unless this is a request for the keys, with the token.
    pub(crate) fn answer<B>(
        &self,
        target: &Target,
        request: &Request<B>,
    ) -> Option<Response<Bytes>> {
        let is_endpoint =
            target.host == HOST && (target.scheme, target.port) == (HttpScheme::Http, 80);
        let has_token = || request.headers().get(AUTHORIZATION).is_some_and(|it| *it == self.token);
        if !is_endpoint || request.method() != Method::GET || !has_token() {
            return None;
        }

        let (status, body) = match self.document.lock().clone() {
            Some(document) => (StatusCode::OK, document),
            None => (
                StatusCode::SERVICE_UNAVAILABLE,
                r#"{"message":"the role has no keys yet"}"#.into(),
            ),
        };
        let mut response = Response::new(body);
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        Some(response)
    }
}

impl fmt::Debug for AwsEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AwsEndpoint").finish_non_exhaustive()
    }
}
