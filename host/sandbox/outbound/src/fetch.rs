//! Implements `pumphouse:handler/http`: requests and responses without streams.

use std::sync::Arc;

use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue};
use http::{Method, Request};
use http_body_util::{BodyExt as _, Full};
use pumphouse_net::Target;
use wasmtime_wasi_http::{DEFAULT_FORBIDDEN_HEADERS, Error, WasiBody};

use crate::call::Call;
use crate::errors::{Failure, MAX_HEADER_BYTES};
use crate::{exchange, gzip};

/// This error doesn't quote the URL, because a URL may contain a password.
const INVALID_URL: &str =
    "invalid URL; expected one like https://api.example.com/path, without spaces or a user name";

/// A request from a guest. Nothing in it has been checked.
pub struct FetchRequest {
    /// The method, in upper or lower case.
    pub method: String,
    /// The absolute URL.
    pub url: String,
    /// Pairs of name and value.
    pub headers: Vec<(String, String)>,
    /// The whole body.
    pub body: Vec<u8>,
}

/// A complete response.
pub struct FetchResponse {
    /// The status code.
    pub status: u16,
    /// Pairs of name and value. The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// The whole body, unpacked if the server sent it with gzip.
    pub body: Vec<u8>,
}

pub(crate) async fn fetch(
    call: &Arc<Call>,
    request: FetchRequest,
    max_memory: u64,
) -> Result<FetchResponse, String> {
    let request = parse_request(request)?;
    let target = Target::parse(request.uri()).ok_or(INVALID_URL)?;
    let method = request.method().clone();
    let explain = |failure: Failure| call.client.explain(&failure, method.as_str(), &target);

    let response = exchange::run(call, request, Default::default()).await;
    let (response, driver) = response.map_err(explain)?;
    let (mut head, mut frames) = response.into_parts();
    let read = async {
        let mut body = Vec::new();
        while let Some(frame) = frames.frame().await {
            let frame = frame.map_err(|error| explain(error.into()))?;
            let data = frame.into_data().unwrap_or_default();
            if (body.len() + data.len()) as u64 > max_memory {
                return Err("the response is larger than `limits.memory` allows".to_owned());
            }
            body.extend_from_slice(&data);
        }
        Ok(body)
    };
    let mut body = tokio::select! {
        biased;
        // The driver runs the connection. If it succeeds, keep reading, because it may finish
        // before `read` has taken the body's last bytes.
        Err(error) = Box::into_pin(driver) => Err(explain(error.into())),
        body = read => body,
    }?;

    // The answer to `HEAD` may announce gzip, but has no body to unpack.
    if gzip::is_announced(&head.headers) && !body.is_empty() {
        body = gzip::unpack(&body, max_memory - body.len() as u64).await?;
        head.headers.remove(CONTENT_ENCODING);
        head.headers.remove(CONTENT_LENGTH);
    }

    let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let headers = head.headers.iter().map(|(name, value)| (name.to_string(), text(value)));
    Ok(FetchResponse { status: head.status.as_u16(), headers: headers.collect(), body })
}

fn parse_request(request: FetchRequest) -> Result<Request<WasiBody>, String> {
    let FetchRequest { method, url, headers, body } = request;
    let method = method.to_ascii_uppercase().parse::<Method>();
    let method = method.map_err(|_| "invalid method; expected one like GET or POST")?;
    let mut headers = parse_headers(&headers)?;

    // Ignores the guest's `content-length`, and sends the body's real length.
    headers.remove(CONTENT_LENGTH);
    if !body.is_empty() || matches!(method, Method::POST | Method::PUT | Method::PATCH) {
        headers.insert(CONTENT_LENGTH, body.len().into());
    }

    let mut request = Request::new(Full::new(body.into()).map_err(Error::from).boxed_unsync());
    *request.uri_mut() = url.parse().map_err(|_| INVALID_URL)?;
    *request.method_mut() = method;
    *request.headers_mut() = headers;
    Ok(request)
}

fn parse_headers(pairs: &[(String, String)]) -> Result<HeaderMap, String> {
    let sizes = pairs.iter().map(|(name, value)| name.len() + value.len() + ": \r\n".len());
    if sizes.sum::<usize>() > MAX_HEADER_BYTES {
        return Err(format!("the headers are larger than {}KiB", MAX_HEADER_BYTES / 1024));
    }

    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        let name =
            HeaderName::try_from(name).map_err(|_| format!("invalid header name `{name}`"))?;
        if DEFAULT_FORBIDDEN_HEADERS.contains(&name) {
            return Err(format!("handlers can't set the header `{name}`; remove it"));
        }
        let value = HeaderValue::try_from(value).map_err(|_| {
            format!("the header `{name}` contains a line break or a control character")
        })?;
        headers.try_append(name, value).map_err(|_| "too many headers")?;
    }

    Ok(headers)
}
