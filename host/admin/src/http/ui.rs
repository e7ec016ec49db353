//! Serves the web UI, and adds security headers to every response.

use axum::Router;
use axum::extract::Path;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;

use crate::http::response::{ApiError, ApiResult};

const FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/ui_files.rs"));

const SECURITY_HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'",
    ),
    ("cross-origin-embedder-policy", "require-corp"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

/// A file in `ui/public`. The build script generates the list.
struct File {
    name: &'static str,
    /// A weak tag, because the plain and the compressed file share it.
    etag: &'static str,
    plain: &'static [u8],
    gzip: &'static [u8],
}

pub(crate) fn router() -> Router {
    let get_page = async |request: HeaderMap| respond("index.html", &request);
    let get_file = async |Path(name): Path<String>, request: HeaderMap| respond(&name, &request);
    Router::new().route("/", get(get_page)).route("/ui/{*name}", get(get_file))
}

/// Whether this path needs no token. That includes the icons that browsers request automatically.
/// If those needed a token, each visit would add refused requests to the audit log.
pub(crate) fn is_public(path: &str) -> bool {
    let prefixes = ["/ui/", "/favicon.ico", "/apple-touch-icon"];
    path == "/" || prefixes.iter().any(|prefix| path.starts_with(prefix))
}

/// Adds the security headers. Also forbids caching, unless the response has its own
/// `Cache-Control`.
pub(crate) async fn add_security_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    for (name, value) in SECURITY_HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }

    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn respond(name: &str, request: &HeaderMap) -> ApiResult {
    let file = FILES.iter().find(|file| file.name == name).ok_or_else(|| {
        ApiError(StatusCode::NOT_FOUND, "the web UI has no such file; reload the page".into())
    })?;

    // Browsers must revalidate a cached file each time, or they would mix the files of two versions
    // after an upgrade.
    let caching = [
        (header::CACHE_CONTROL, "no-cache"),
        (header::ETAG, file.etag),
        (header::VARY, "accept-encoding"),
    ];
    if list_items(request, header::IF_NONE_MATCH).any(|etag| etag == file.etag) {
        return Ok((StatusCode::NOT_MODIFIED, caching).into_response());
    }

    let (encoding, body) = if accepts_gzip(request) {
        (Some([(header::CONTENT_ENCODING, "gzip")]), file.gzip)
    } else {
        (None, file.plain)
    };
    Ok((caching, encoding, [(header::CONTENT_TYPE, media_type(name))], body).into_response())
}

/// Whether `Accept-Encoding` lists plain `gzip`. An entry with a weight, such as `gzip;q=0.5`,
/// doesn't count, because we don't parse weights and `q=0` would forbid gzip.
fn accepts_gzip(request: &HeaderMap) -> bool {
    list_items(request, header::ACCEPT_ENCODING).any(|encoding| encoding == "gzip")
}

fn list_items(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lists = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    }
}
