//! Estimates the memory that the host holds for a guest's requests and responses.
//!
//! The library hides its buffers, so each one counts as if it were full.

use std::any::Any;

use http::Request;
use http::uri::Authority;
use http_body::Body as _;
use wasmtime_wasi_http::p2::body::{HostFutureTrailers, HostIncomingBody};
use wasmtime_wasi_http::p2::types::{
    HostIncomingResponse, HostOutgoingRequest, HostOutgoingResponse,
};
use wasmtime_wasi_http::{FieldMap, WasiBody};

use crate::errors::MAX_HEADER_BYTES;
use crate::traffic::header_size;

/// Maximum size of one write to a body. The library queues two of them.
pub(crate) const BODY_CHUNK: usize = 32 * 1024;
const BODY: usize = 2 * BODY_CHUNK;

/// Headers that a guest can change. Their map keeps its capacity after headers are removed.
const FIELDS: usize = 4 * MAX_HEADER_BYTES;
/// The room for one header in a map, without its text.
const FIELD_SLOT: usize = 128;

/// A connection's buffer. Received headers, or a part of a body, keep all of it alive.
pub(crate) const READ_BUFFER: usize = MAX_HEADER_BYTES;

/// The futures and channels of a request.
const REQUEST_OVERHEAD: usize = 4 * 1024;

/// The bytes of a request that was started.
pub(crate) fn of_request(request: &Request<WasiBody>) -> usize {
    let (headers, uri) = (request.headers(), request.uri());
    let authority = uri.authority().map(Authority::as_str);
    let texts = [Some(request.method().as_str()), authority, Some(uri.path()), uri.query()];
    let fields = header_size(headers) + headers.capacity().max(headers.len()) * FIELD_SLOT;
    let body = request.body().size_hint().exact().map_or(BODY, |length| length as usize);
    REQUEST_OVERHEAD + total_length(texts) + fields + body
}

/// The bytes of an entry in a guest's table. Entries of other capabilities count as zero.
pub(crate) fn of_handle(entry: &dyn Any) -> usize {
    if let Some(request) = entry.downcast_ref::<HostOutgoingRequest>() {
        let body = if request.body.is_some() { BODY } else { 0 };
        FIELDS + total_length([request.path_with_query.as_deref()]) + body
    } else if entry.is::<HostOutgoingResponse>() {
        FIELDS + BODY
    } else if entry.is::<FieldMap>() {
        FIELDS
    } else if entry.is::<HostIncomingResponse>()
        || entry.is::<HostIncomingBody>()
        || entry.is::<HostFutureTrailers>()
    {
        // The headers or the trailers.
        READ_BUFFER
    } else {
        0
    }
}

fn total_length<const N: usize>(texts: [Option<&str>; N]) -> usize {
    texts.into_iter().flatten().map(str::len).sum()
}
