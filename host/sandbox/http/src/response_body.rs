//! The body of a response. The host reads only a little ahead of the guest, so its size needs no
//! limit.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body::{Body, Frame};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Sleep, sleep};
use wasmtime_wasi_http::Error;

use crate::call::Call;
use crate::errors;
use crate::memory::READ_BUFFER;
use crate::open_requests::MemoryGuard;

/// A response of up to this size frees its connection before the guest reads it. Otherwise calls
/// that await all responses first could hold all of a tenant's connections, and wait for each other.
const MAX_READ_AHEAD: usize = 64 * 1024;
/// The memory that a waiting frame uses in addition to its data.
const FRAME_OVERHEAD: usize = 128;

/// A frame, an error, or the end of the body.
pub(crate) type Next = Option<Result<Frame<Bytes>, Error>>;

pub(crate) enum Source {
    /// The connection has received the whole body.
    Complete(Incoming),
    /// The body is still arriving.
    ReadAhead(mpsc::UnboundedReceiver<(Next, Option<OwnedSemaphorePermit>)>),
}

impl Source {
    /// Also returns the future that reads the body.
    pub(crate) fn read_ahead(mut body: Incoming) -> (Self, impl Future<Output = ()>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let room = Arc::new(Semaphore::new(MAX_READ_AHEAD));

        let read = async move {
            loop {
                let next = convert(body.frame().await);
                let Some(Ok(frame)) = next else { return drop(sender.send((next, None))) };

                // A copy, because even a small frame would keep one of the connection's buffers.
                let frame = frame.map_data(|data| Bytes::copy_from_slice(&data));
                let size = frame.data_ref().map_or(0, Bytes::len) + FRAME_OVERHEAD;
                let permit = room.clone().acquire_many_owned(size.min(MAX_READ_AHEAD) as u32).await;
                if sender.send((Some(Ok(frame)), permit.ok())).is_err() {
                    return;
                }
            }
        };
        (Self::ReadAhead(receiver), read)
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Next> {
        match self {
            Self::Complete(body) => Pin::new(body).poll_frame(cx).map(convert),
            Self::ReadAhead(receiver) => receiver.poll_recv(cx).map(|received| match received {
                Some((next, _)) => next,
                // The call has ended.
                None => Some(Err(Error::HttpResponseIncomplete)),
            }),
        }
    }
}

fn convert(frame: Option<Result<Frame<Bytes>, hyper::Error>>) -> Next {
    frame.map(|frame| frame.map_err(|error| errors::from_body(&error)))
}

pub(crate) struct ResponseBody {
    /// `None` after the end of the body.
    source: Option<Source>,
    call: Arc<Call>,
    _memory: MemoryGuard,
}

impl ResponseBody {
    pub(crate) fn new(source: Source, call: Arc<Call>) -> Self {
        let bytes = match source {
            Source::Complete(_) => READ_BUFFER,
            Source::ReadAhead(_) => READ_BUFFER + MAX_READ_AHEAD,
        };
        let _memory = MemoryGuard::new(&call.requests, bytes);
        Self { source: Some(source), call, _memory }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Next> {
        let Some(source) = &mut self.source else { return Poll::Ready(None) };
        let next = ready!(source.poll_next(cx));

        match &next {
            Some(Ok(frame)) => {
                self.call.traffic.add_received(frame.data_ref().map_or(0, Bytes::len))
            }
            Some(Err(_)) => {}
            None => self.source = None,
        }
        Poll::Ready(next)
    }
}

/// Fails if its reader waits too long for the next frame.
pub(crate) struct TimeoutBody<B> {
    body: B,
    timeout: Option<Duration>,
    /// Runs only while the guest waits for the server.
    timer: Option<Pin<Box<Sleep>>>,
}

impl<B> TimeoutBody<B> {
    pub(crate) fn new(body: B, timeout: Option<Duration>) -> Self {
        Self { body, timeout, timer: None }
    }
}

impl<B: Body<Data = Bytes, Error = Error> + Unpin> Body for TimeoutBody<B> {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Next> {
        if let Poll::Ready(next) = Pin::new(&mut self.body).poll_frame(cx) {
            self.timer = None;
            return Poll::Ready(next);
        }

        let Some(timeout) = self.timeout else { return Poll::Pending };
        ready!(self.timer.get_or_insert_with(|| Box::pin(sleep(timeout))).as_mut().poll(cx));
        Poll::Ready(Some(Err(Error::ConnectionReadTimeout)))
    }
}
