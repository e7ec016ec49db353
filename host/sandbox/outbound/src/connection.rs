//! One HTTP/1.1 connection.
//!
//! The connection has no background task. The request that uses it also polls it. So an idle
//! connection costs no processor time, and dropping a connection closes it.

use std::fmt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http1};
use hyper_util::rt::TokioIo;
use pumphouse_net::Target;
use tokio::io::{AsyncRead, AsyncWrite};
use wasmtime_wasi_http::Error;

use crate::errors::{self, MAX_HEADER_BYTES};
use crate::request_body::RequestBody;

const MAX_HEADERS: usize = 128;

/// A connection with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The error of a failed send. It gives the request back if none of it was sent.
pub(crate) type SendError = TrySendError<Request<RequestBody>>;

pub(crate) struct HttpConnection {
    pub(crate) target: Target,
    /// Whether the server had a private address when this was opened.
    pub(crate) is_private: bool,
    sender: http1::SendRequest<RequestBody>,
    /// `None` after the connection has closed.
    io: Option<Box<http1::Connection<TokioIo<Box<dyn Stream>>, RequestBody>>>,
}

impl HttpConnection {
    pub(crate) async fn new(
        stream: Box<dyn Stream>,
        target: Target,
        is_private: bool,
    ) -> Result<Self, Error> {
        let mut builder = http1::Builder::new();
        builder.max_buf_size(MAX_HEADER_BYTES).max_headers(MAX_HEADERS);
        let parts = builder.handshake(TokioIo::new(stream)).await;
        let (sender, io) = parts.map_err(|error| errors::from_request(&error))?;
        Ok(Self { target, is_private, sender, io: Some(Box::new(io)) })
    }

    /// Sends a request and waits for the response's headers. If the server has closed the
    /// connection or sent something while it was idle, this fails before it sends anything.
    pub(crate) async fn send(
        &mut self,
        request: Request<RequestBody>,
    ) -> Result<Response<Incoming>, SendError> {
        let mut response = pin!(self.sender.try_send_request(request));
        poll_fn(|cx| {
            self.poll_io(cx);
            response.as_mut().poll(cx)
        })
        .await
    }

    /// Runs the connection until the bodies of the request and the response are complete, or until
    /// it closes.
    pub(crate) async fn finish(&mut self) {
        poll_fn(|cx| {
            self.poll_io(cx);
            if self.is_finished() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.io.is_none() || self.is_reusable()
    }

    /// Whether the last request was sent completely, its response was received completely, and the
    /// server keeps the connection open.
    pub(crate) fn is_reusable(&self) -> bool {
        self.io.is_some() && self.sender.is_ready()
    }

    /// Lets the connection read and write. Ignores its error, which also reaches the guest through
    /// the response or its body.
    fn poll_io(&mut self, cx: &mut Context<'_>) {
        if self.io.as_mut().is_some_and(|io| Pin::new(&mut **io).poll(cx).is_ready()) {
            self.io = None;
        }
    }
}

impl fmt::Debug for HttpConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("HttpConnection").field(&self.target).finish()
    }
}
