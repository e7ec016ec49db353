//! Converts errors to those of `wasi:http`. They never contain a path, a header or a body.

use wasmtime_wasi_http::Error;
use wasmtime_wasi_http::p2::bindings::http::types::ErrorCode;

/// Maximum size of a response's headers, in bytes.
pub(crate) const MAX_HEADER_BYTES: usize = 32 * 1024;

/// Converts the error of a request without a response.
pub(crate) fn from_request(error: &hyper::Error) -> Error {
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

/// Returns the error code for a failed response body. The library only knows the codes of errors that occur before the
/// body.
pub(crate) fn to_code(error: &Error) -> Option<ErrorCode> {
    Some(match error {
        Error::HttpResponseBodySize(size) => ErrorCode::HttpResponseBodySize(*size),
        Error::HttpResponseTrailerSectionSize(size) => {
            ErrorCode::HttpResponseTrailerSectionSize(*size)
        }
        Error::HttpResponseTimeout => ErrorCode::HttpResponseTimeout,
        Error::ConnectionReadTimeout => ErrorCode::ConnectionReadTimeout,
        Error::HttpResponseIncomplete => ErrorCode::HttpResponseIncomplete,
        Error::HttpProtocolError => ErrorCode::HttpProtocolError,
        Error::HttpRequestBodySize(size) => ErrorCode::HttpRequestBodySize(*size),
        _ => return None,
    })
}
