//! The body of a response, as a guest reads it. The host reads only a little ahead of the guest, so
//! the body's size needs no limit.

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

/// How many bytes the host receives before the guest reads them. So a response of up to this size
/// frees its connection without being read. Otherwise, calls that await all their responses before
/// reading any could hold all of a tenant's connections, and wait for each other forever.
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
    /// Returns a source for a body that is still arriving, and the future that fills that source.
    /// The caller must run the future.
    pub(crate) fn read_ahead(mut body: Incoming) -> (Self, impl Future<Output = ()>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let room = Arc::new(Semaphore::new(MAX_READ_AHEAD));

        let read = async move {
            loop {
                let next = convert(body.frame().await);
                let Some(Ok(frame)) = next else { return drop(sender.send((next, None))) };

                // Copies the data, because even a small frame would keep one of the connection's
                // buffers allocated.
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
                // The future that fills the channel was dropped, because the handler's call has
                // ended.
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
    between_bytes_timeout: Option<Duration>,
    /// Runs only while the guest waits for the server.
    timer: Option<Pin<Box<Sleep>>>,
    call: Arc<Call>,
    _memory: MemoryGuard,
}

impl ResponseBody {
    pub(crate) fn new(
        source: Source,
        between_bytes_timeout: Option<Duration>,
        call: Arc<Call>,
    ) -> Self {
        let bytes = match source {
            Source::Complete(_) => READ_BUFFER,
            Source::ReadAhead(_) => READ_BUFFER + MAX_READ_AHEAD,
        };
        let _memory = MemoryGuard::new(&call.requests, bytes);
        Self { source: Some(source), between_bytes_timeout, timer: None, call, _memory }
    }

    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(timeout) = self.between_bytes_timeout else { return Poll::Pending };
        self.timer.get_or_insert_with(|| Box::pin(sleep(timeout))).as_mut().poll(cx)
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Next> {
        let Some(source) = &mut self.source else { return Poll::Ready(None) };
        let Poll::Ready(next) = source.poll_next(cx) else {
            ready!(self.poll_timeout(cx));
            return Poll::Ready(Some(Err(Error::ConnectionReadTimeout)));
        };
        self.timer = None;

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
