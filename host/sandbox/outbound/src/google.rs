//! Gives Google's libraries the tokens of a handler's service account, by imitating the metadata
//! server of Cloud Run. The worker process that runs the handler answers the requests itself, so
//! there is no open port that others could reach.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Method, Request, Response, StatusCode, Uri};
use pumphouse_contract::ports::{
    BoxFuture, CLOUD_SCOPE, GoogleToken, GoogleTokenError, GoogleTokenKind,
};
use pumphouse_net::Target;
use pumphouse_protocol::network::HttpScheme;
use serde_json::{Value, json};

/// The usual name of Google's metadata server.
pub const GOOGLE_METADATA_HOST: &str = "metadata.google.internal";
const HOSTS: [&str; 4] = [GOOGLE_METADATA_HOST, "169.254.169.254", "metadata", "metadata.goog"];

const FLAVOR_HEADER: &str = "metadata-flavor";
const FLAVOR: &str = "Google";

/// Limits the work of parsing a path and its query.
const MAX_URL_BYTES: usize = 4 * 1024;

/// The token for [`CLOUD_SCOPE`] covers these services' scopes, so their clients get that token and
/// needn't wait for a separate one.
const CLOUD_SERVICES: [&str; 10] = [
    "bigquery",
    "cloud-platform",
    "cloudkms",
    "compute",
    "datastore",
    "devstorage",
    "logging",
    "monitoring",
    "pubsub",
    "trace",
];

/// What the metadata server knows about one handler.
pub trait GoogleAccount: fmt::Debug + Send + Sync {
    /// The address of its service account.
    fn email(&self) -> &str;

    /// Its project id.
    fn project(&self) -> Option<&str>;

    /// Its region.
    fn region(&self) -> Option<&str>;

    /// Returns a token of its service account. The implementation must first make the logs mask the
    /// token.
    fn token(&self, kind: GoogleTokenKind) -> BoxFuture<'_, Result<GoogleToken, GoogleTokenError>>;
}

/// Whether this is a request for the metadata server. It must have the header `Metadata-Flavor`, so
/// an attacker who controls only a URL or a redirect can't get a token. Like Google's server, this
/// also refuses a request with a proxy's headers.
pub(crate) fn is_metadata_request<B>(target: &Target, request: &Request<B>) -> bool {
    let headers = request.headers();
    (target.scheme, target.port) == (HttpScheme::Http, 80)
        && HOSTS.contains(&target.host.trim_end_matches('.'))
        && request.method() == Method::GET
        && headers.get(FLAVOR_HEADER).is_some_and(|flavor| flavor == FLAVOR)
        && !headers.contains_key("x-forwarded-for")
        && !headers.contains_key("forwarded")
}

pub(crate) async fn answer(account: &dyn GoogleAccount, uri: Uri) -> Response<Bytes> {
    let query = uri.query().unwrap_or_default();
    if uri.path().len() + query.len() > MAX_URL_BYTES {
        return text_response(StatusCode::BAD_REQUEST, "the URL is too long".to_owned());
    }

    let path = uri.path().replace("%40", "@").replace(account.email(), "default");
    let kind = match path.strip_prefix("/computeMetadata/v1/instance/service-accounts/default/") {
        Some("token") => access_token_for(&parameter(query, "scopes")),
        Some("identity") => GoogleTokenKind::Id(parameter(query, "audience")),
        _ => return describe(account, &path, query),
    };
    if let Err(error) = kind.check() {
        return error_response(&error);
    }

    let is_id = matches!(kind, GoogleTokenKind::Id(_));
    match account.token(kind).await {
        Ok(token) if is_id => text_response(StatusCode::OK, token.value),
        Ok(token) => json_response(&json!({
            "access_token": token.value,
            "expires_in": token.expires_in().as_secs(),
            "token_type": "Bearer",
        })),
        Err(error) => error_response(&error),
    }
}

/// Returns the value of a query parameter, or an empty string if the parameter is missing.
fn parameter(query: &str, wanted: &str) -> String {
    let found = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == wanted);
    found.map(|(_, value)| value.into_owned()).unwrap_or_default()
}

fn access_token_for(scopes: &str) -> GoogleTokenKind {
    let scopes: BTreeSet<_> = scopes.split([',', ' ']).filter(|it| !it.is_empty()).collect();
    if scopes.iter().copied().all(is_cloud_scope) {
        return GoogleTokenKind::cloud();
    }
    GoogleTokenKind::Access(Vec::from_iter(scopes).join(" "))
}

fn is_cloud_scope(scope: &str) -> bool {
    let name = scope.strip_prefix("https://www.googleapis.com/auth/").unwrap_or_default();
    CLOUD_SERVICES.contains(&name.split('.').next().unwrap_or_default())
}

/// Answers with the metadata at `path`, which is a value or a directory. Google's libraries ask for
/// a directory to find out whether a metadata server exists.
fn describe(account: &dyn GoogleAccount, path: &str, query: &str) -> Response<Bytes> {
    let is_recursive = parameter(query, "recursive").eq_ignore_ascii_case("true");
    let tree = metadata_tree(account);
    let text = match tree.pointer(path.trim_end_matches('/')) {
        Some(Value::String(value)) => value.clone(),
        Some(Value::Array(values)) => {
            values.iter().filter_map(Value::as_str).flat_map(|value| [value, "\n"]).collect()
        }
        Some(directory @ Value::Object(_)) if is_recursive => return json_response(directory),
        Some(Value::Object(entries)) => {
            let mut listing = String::new();
            for (name, entry) in entries.iter().filter(|(_, entry)| !entry.is_null()) {
                listing.push_str(name);
                listing.push_str(if entry.is_object() { "/\n" } else { "\n" });
            }
            listing
        }
        _ => return text_response(StatusCode::NOT_FOUND, "no such metadata".to_owned()),
    };
    text_response(StatusCode::OK, text)
}

/// All metadata except tokens, nested like the paths of its URLs. Unknown values are `null`.
fn metadata_tree(account: &dyn GoogleAccount) -> Value {
    let email = account.email();
    let details = json!({ "aliases": ["default"], "email": email, "scopes": [CLOUD_SCOPE] });
    let location = account.project().zip(account.region());
    let region = location.map(|(project, region)| format!("projects/{project}/regions/{region}"));
    let zone = location.map(|(project, region)| format!("projects/{project}/zones/{region}-1"));
    let universe = "googleapis.com";

    json!({ "computeMetadata": { "v1": {
        "instance": {
            "region": region,
            "service-accounts": { "default": details, email: details },
            "zone": zone,
        },
        "project": { "project-id": account.project() },
        // Older libraries use the underscore.
        "universe": { "universe-domain": universe, "universe_domain": universe },
    } } })
}

fn error_response(error: &GoogleTokenError) -> Response<Bytes> {
    let status = match error {
        GoogleTokenError::Invalid(_) => StatusCode::BAD_REQUEST,
        GoogleTokenError::Denied(_) => StatusCode::FORBIDDEN,
        GoogleTokenError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
    };
    text_response(status, error.to_string())
}

fn json_response(value: &Value) -> Response<Bytes> {
    let mut response = text_response(StatusCode::OK, value.to_string());
    // Older libraries for Python refuse a content type that has a `charset` parameter.
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

fn text_response(status: StatusCode, text: String) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(text));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response.headers_mut().insert(FLAVOR_HEADER, HeaderValue::from_static(FLAVOR));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_has_the_header_that_the_libraries_check() {
        assert_eq!(json_response(&Value::Null).headers()["Metadata-Flavor"], "Google");
    }
}
