//! The body of a response. It is read only as fast as the guest takes it, so its size needs no
//! limit.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use tokio::time::{Sleep, sleep};
use wasmtime_wasi_http::Error;

use crate::call::Call;
use crate::errors;

pub(crate) struct ResponseBody {
    body: Incoming,
    between_bytes_timeout: Option<Duration>,
    /// Runs only while the guest waits for the server.
    timer: Option<Pin<Box<Sleep>>>,
    call: Arc<Call>,
}

impl ResponseBody {
    pub(crate) fn new(
        body: Incoming,
        between_bytes_timeout: Option<Duration>,
        call: Arc<Call>,
    ) -> Self {
        Self { body, between_bytes_timeout, timer: None, call }
    }

    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(timeout) = self.between_bytes_timeout else { return Poll::Pending };
        self.timer.get_or_insert_with(|| Box::pin(sleep(timeout))).as_mut().poll(cx)
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
            ready!(self.poll_timeout(cx));
            return Poll::Ready(Some(Err(Error::ConnectionReadTimeout)));
        };
        self.timer = None;

        let frame = frame.transpose().map_err(|error| errors::from_body(&error))?;
        if let Some(data) = frame.as_ref().and_then(Frame::data_ref) {
            self.call.traffic.add_received(data.len());
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
