//! Checks the arguments that a guest passes to `start` in `pumphouse:requests`, and builds an HTTP
//! request from them. The request's buffers keep no spare capacity, because only their contents
//! count towards `limits.memory`.

use bytes::Bytes;
use http::header::CONTENT_LENGTH;
use http::{Method, Request, Uri};
use http_body_util::{BodyExt as _, Full};
use wasmtime::component::{ComponentType, Lift};
use wasmtime_wasi_http::{Error, WasiBody};

use super::headers;
use crate::unsent::MAX_NAME_BYTES;

/// A request's body, as the guest passes it. The WIT interface calls this type `body`.
#[derive(ComponentType, Lift)]
#[component(variant)]
pub(super) enum Content {
    #[component(name = "empty")]
    Empty,
    #[component(name = "text")]
    Text(String),
    #[component(name = "bytes")]
    Binary(Vec<u8>),
}

impl Content {
    pub(super) fn into_bytes(self) -> Option<Bytes> {
        let bytes = match self {
            Self::Empty => return None,
            Self::Text(text) => text.into_bytes(),
            Self::Binary(bytes) => bytes,
        };
        // Text that was converted from UTF-16 has spare capacity.
        Some(Bytes::from(bytes.into_boxed_slice()))
    }
}

pub(super) fn parse(
    method: &str,
    url: &str,
    header_lines: &str,
    body: Option<Bytes>,
) -> Result<Request<WasiBody>, Error> {
    let method = parse_method(method).ok_or(Error::HttpRequestMethodInvalid)?;
    let uri = parse_url(url).ok_or(Error::HttpRequestUriInvalid)?;
    let mut map = headers::parse(header_lines).map_err(|text| Error::InternalError(Some(text)))?;

    let length = body.as_ref().map_or(0, Bytes::len);
    let mut has_length = body.is_some();
    for value in map.get_all(CONTENT_LENGTH) {
        let announced = value.to_str().ok().and_then(|text| text.trim().parse::<usize>().ok());
        if announced != Some(length) {
            return Err(Error::HttpRequestBodySize(Some(length as u64)));
        }
        has_length = true;
    }
    if has_length {
        map.insert(CONTENT_LENGTH, length.into());
    }

    let body = Full::new(body.unwrap_or_default()).map_err(Error::from);
    let mut request = Request::new(body.boxed_unsync());
    *request.method_mut() = method;
    *request.uri_mut() = uri;
    *request.headers_mut() = map;
    Ok(request)
}

fn parse_method(method: &str) -> Option<Method> {
    if method.len() > MAX_NAME_BYTES { None } else { method.parse().ok() }
}

fn parse_url(url: &str) -> Option<Uri> {
    // A `Uri` hides its fragment, but keeps it in memory.
    let without_fragment = url.split('#').next()?;
    let uri: Uri = without_fragment.parse().ok()?;
    if uri.authority()?.as_str().len() > MAX_NAME_BYTES { None } else { Some(uri) }
}
