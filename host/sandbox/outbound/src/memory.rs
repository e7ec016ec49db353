//! Estimates the memory that the host holds for a guest's requests and responses.
//!
//! `wasmtime-wasi-http` doesn't reveal how full its buffers are, so each one counts as if it were
//! full. All sizes are in bytes.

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

/// Maximum size of one write to a body. `wasmtime-wasi-http` queues two such writes.
pub(crate) const BODY_CHUNK: usize = 32 * 1024;
const BODY: usize = 2 * BODY_CHUNK;

/// The estimate for a map of headers that a guest can change. It exceeds the limit on headers,
/// because the map keeps its capacity after headers are removed.
const FIELDS: usize = 4 * MAX_HEADER_BYTES;
/// The room for one header in a map, without its text.
const FIELD_SLOT: usize = 128;

/// The size of a connection's read buffer. Received headers and parts of a body point into that
/// buffer, so even a small one keeps all of it allocated.
pub(crate) const READ_BUFFER: usize = MAX_HEADER_BYTES;

/// The futures and channels of a request.
const REQUEST_OVERHEAD: usize = 4 * 1024;

/// Estimates the memory of a request that the guest has started.
pub(crate) fn of_request(request: &Request<WasiBody>) -> usize {
    let (headers, uri) = (request.headers(), request.uri());
    let authority = uri.authority().map(Authority::as_str);
    let texts = [Some(request.method().as_str()), authority, Some(uri.path()), uri.query()];
    let fields = header_size(headers) + headers.capacity().max(headers.len()) * FIELD_SLOT;
    let body = request.body().size_hint().exact().map_or(BODY, |length| length as usize);
    REQUEST_OVERHEAD + total_length(texts) + fields + body
}

/// Estimates the memory of an entry in a guest's resource table. Entries that don't belong to HTTP
/// count as zero.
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
        // Each of these holds received headers or trailers, which keep a read buffer allocated.
        READ_BUFFER
    } else {
        0
    }
}

fn total_length<const N: usize>(texts: [Option<&str>; N]) -> usize {
    texts.into_iter().flatten().map(str::len).sum()
}
