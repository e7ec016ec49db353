//! Answers requests in place of the network, for `pumphouse test`.

use std::fmt;

use bytes::Bytes;
use http::request::Parts;
use http::{Request, Response};
use http_body_util::BodyExt as _;
use wasmtime_wasi_http::Error;

use crate::request_body::RequestBody;

/// Maximum size of a request's body. A mock gets each body in one piece, so all of it is in memory.
const MAX_BODY_BYTES: usize = 64 * 1024 * 1024;

/// Takes the place of all servers. The grant still decides which requests are allowed.
pub trait HttpMock: fmt::Debug + Send + Sync {
    /// Answers an allowed request. With `None`, the request fails.
    fn answer(&self, request: &Request<Bytes>) -> Option<Response<Bytes>>;

    /// Reports a request that isn't allowed.
    fn report_refusal(&self, explanation: &str);

    /// Returns the host and the port that get a TCP connection in place of this server. With `None`,
    /// the connection fails.
    fn redirect(&self, host: &str, port: u16, is_granted: bool) -> Option<(String, u16)>;
}

/// Passes a whole request to the mock.
pub(crate) async fn send(
    mock: &dyn HttpMock,
    head: Parts,
    mut body: RequestBody,
) -> Result<Response<Bytes>, Error> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        bytes.extend_from_slice(&frame?.into_data().unwrap_or_default());
        if bytes.len() > MAX_BODY_BYTES {
            return Err(Error::HttpRequestBodySize(Some(bytes.len() as u64)));
        }
    }

    let response = mock.answer(&Request::from_parts(head, bytes.into()));
    response.ok_or_else(|| Error::InternalError(Some("no response is prepared".into())))
}
