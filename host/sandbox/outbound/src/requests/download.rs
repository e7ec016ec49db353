//! Splits a response's body into the part that has arrived, and a stream for the rest.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Body, Frame};
use http_body_util::BodyExt as _;
use tokio::task::coop;
use wasmtime_wasi::p2::DynInputStream;
use wasmtime_wasi_http::p2::body::HostIncomingBody;
use wasmtime_wasi_http::{Error, WasiBody};

use crate::exchange::Driver;
use crate::open_requests::OpenRequests;
use crate::response_body::Next;

/// Maximum size of the part that the guest gets together with the headers.
const MAX_FIRST_BYTES: usize = 64 * 1024;

/// The body of a response that is being received. Dropping it aborts the request.
pub(super) struct Download {
    /// Data that didn't fit into the first part, or an error that occurred while that part was
    /// read.
    peeked: Option<Result<Bytes, Error>>,
    body: WasiBody,
    is_complete: bool,
    _driver: Driver,
}

impl Download {
    pub(super) fn new(body: WasiBody, driver: Driver) -> Self {
        Self { peeked: None, body, is_complete: false, _driver: driver }
    }

    /// Returns the bytes that have already arrived, up to `MAX_FIRST_BYTES`. Never waits for the
    /// server, but may yield to other tasks.
    pub(super) async fn read_arrived(&mut self, requests: &OpenRequests) -> Vec<u8> {
        let mut bytes = Vec::new();
        poll_fn(|cx| {
            if self.poll_fill(&mut bytes, cx).is_ready() {
                return Poll::Ready(());
            }

            // The connection may have received more than it has passed on, so poll it and try
            // again.
            requests.poll(cx);
            if self.poll_fill(&mut bytes, cx).is_pending() && !coop::has_budget_remaining() {
                return Poll::Pending;
            }
            Poll::Ready(())
        })
        .await;
        bytes
    }

    /// Appends the body's data to `bytes`. Is ready when the body has ended or failed, or `bytes`
    /// is full.
    fn poll_fill(&mut self, bytes: &mut Vec<u8>, cx: &mut Context<'_>) -> Poll<()> {
        while !self.is_complete && self.peeked.is_none() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => {
                    let mut data = frame.into_data().unwrap_or_default();
                    let length = data.len().min(MAX_FIRST_BYTES - bytes.len());
                    bytes.extend_from_slice(&data.split_to(length));
                    if !data.is_empty() {
                        self.peeked = Some(Ok(data));
                    }
                }
                Some(Err(error)) => self.peeked = Some(Err(error)),
                None => self.is_complete = true,
            }
        }
        Poll::Ready(())
    }

    /// Returns a stream for the rest of the body, or `None` if the whole body was read.
    pub(super) fn into_stream(self) -> Option<DynInputStream> {
        if self.is_complete {
            return None;
        }

        let body = self.boxed_unsync();
        let stream: DynInputStream = Box::new(HostIncomingBody::new(body).take_stream()?);
        Some(stream)
    }
}

impl Body for Download {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Next> {
        match self.peeked.take() {
            Some(peeked) => Poll::Ready(Some(peeked.map(Frame::data))),
            None => Pin::new(&mut self.body).poll_frame(cx),
        }
    }
}
