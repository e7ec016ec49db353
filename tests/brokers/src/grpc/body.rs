//! The request and response bodies of a call that passes through the gRPC test proxy. A test's rule
//! can change the messages of a response.

use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Interval, interval, timeout};

use super::limits::FlowControl;
use super::message::{MessageBuffer, edit_message, frame};
use super::protocol::{Edit, Grpc};
use crate::proxy::InFlight;

/// The maximum size of a request's first message, in bytes. Far above the limits of real services.
const MAX_MESSAGE_SIZE: usize = 64 * 1024 * 1024;

/// How long a half-closed stream may take to end.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a stream that withholds messages checks whether it has room.
const FLOW_INTERVAL: Duration = Duration::from_millis(5);

/// The error that resets a call without an answer.
#[derive(Debug, thiserror::Error)]
#[error("call reset on purpose, or because there is no answer from the server")]
pub(super) struct Closed;

/// A frame, or an error that ends the body early.
type FrameResult = Result<Frame<Bytes>, Box<dyn Error + Send + Sync>>;

type PollFrame<E> = Poll<Option<Result<Frame<Bytes>, E>>>;

/// Resolves when the response has ended or won't come, which drops its `ResponseGuard`. The request
/// body then ends too. Otherwise the server would keep waiting for the rest of the request.
pub(super) type ResponseEnded = oneshot::Receiver<std::convert::Infallible>;

/// The other end of `ResponseEnded`. It is kept for as long as a response is expected.
pub(super) type ResponseGuard = oneshot::Sender<std::convert::Infallible>;

/// The start of a request, and the rest of its body.
pub(super) struct RequestStart {
    /// The first message. Empty if there is none.
    pub(super) message: Bytes,
    read: Bytes,
    rest: Option<Incoming>,
    pub(super) is_stream: bool,
}

impl RequestStart {
    /// Reads the whole request, or only the first message of a stream.
    pub(super) async fn read(mut body: Incoming, is_stream: bool) -> Result<Self, Closed> {
        let mut buffer = MessageBuffer::default();
        let mut ended = false;
        while !(ended || is_stream && buffer.first().is_some()) {
            match body.frame().await {
                Some(frame) => {
                    if let Ok(data) = frame.map_err(|_| Closed)?.into_data() {
                        buffer.push(&data);
                    }
                }
                None => ended = true,
            }
            if buffer.len() > MAX_MESSAGE_SIZE {
                return Err(Closed);
            }
        }
        let message = buffer.first().map(Bytes::copy_from_slice).unwrap_or_default();
        Ok(Self { message, read: buffer.take_all(), rest: (!ended).then_some(body), is_stream })
    }
}

/// The request body that is sent to the server.
pub(super) struct RequestBody {
    read: Option<Bytes>,
    rest: Option<Incoming>,
    is_stream: bool,
    response_ended: ResponseEnded,
}

impl RequestBody {
    pub(super) fn new(start: RequestStart, response_ended: ResponseEnded) -> Self {
        let read = Some(start.read).filter(|read| !read.is_empty());
        let RequestStart { rest, is_stream, .. } = start;
        Self { read, rest, is_stream, response_ended }
    }

    /// Ends the request body early. A unary call fails with `error`. A stream is half-closed
    /// instead of reset; [`drain_stream`] explains why.
    fn cancel(&mut self, error: Box<dyn Error + Send + Sync>) -> Option<FrameResult> {
        (self.read, self.rest) = (None, None);
        (!self.is_stream).then_some(Err(error))
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> PollFrame<Self::Error> {
        if Pin::new(&mut self.response_ended).poll(context).is_ready() {
            return Poll::Ready(self.cancel(Closed.into()));
        }
        let frame = match (self.read.take(), &mut self.rest) {
            (Some(read), _) => Frame::data(read),
            (None, None) => return Poll::Ready(None),
            (None, Some(rest)) => match ready!(Pin::new(rest).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                Some(Err(error)) => return Poll::Ready(self.cancel(error.into())),
                None => return Poll::Ready(None),
            },
        };
        Poll::Ready(Some(Ok(frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.read.is_none() && self.rest.as_ref().is_none_or(Body::is_end_stream)
    }
}

/// The response body that is sent to the client. The call is in flight until this is dropped.
#[derive(Default)]
pub(super) struct ResponseBody {
    inner: Option<Incoming>,
    buffer: MessageBuffer,
    edit: Option<(Arc<Edit>, Bytes)>,
    flow: Option<(FlowControl, Interval)>,
    /// The server's last frame, if withheld messages must go before it.
    trailers: Option<Frame<Bytes>>,
    is_stream: bool,
    guard: Option<ResponseGuard>,
    _in_flight: Option<InFlight<Grpc>>,
}

impl ResponseBody {
    pub(super) fn new(inner: Incoming, guard: ResponseGuard, is_stream: bool) -> Self {
        let mut body = Self::default();
        body.inner = Some(inner);
        body.guard = Some(guard);
        body.is_stream = is_stream;
        body
    }

    pub(super) fn with_edit(mut self, edit: Option<Arc<Edit>>, request: Bytes) -> Self {
        self.edit = edit.map(|edit| (edit, request));
        self
    }

    pub(super) fn with_flow_control(mut self, flow: Option<FlowControl>) -> Self {
        self.flow = flow.map(|flow| (flow, interval(FLOW_INTERVAL)));
        self
    }

    pub(super) fn in_flight(mut self, in_flight: InFlight<Grpc>) -> Self {
        self._in_flight = Some(in_flight);
        self
    }

    /// Edits data from the server. Returns the part that can be forwarded now.
    fn edit_data(&mut self, data: Bytes) -> Bytes {
        if self.edit.is_none() && self.flow.is_none() {
            return data;
        }
        self.buffer.push(&data);
        let mut out = Vec::new();
        while let Some(mut framed) = self.buffer.take() {
            if let Some((edit, request)) = &self.edit {
                framed = edit_message(framed, |message| edit(request, message));
            }
            if let Some((flow, _)) = &mut self.flow {
                framed = edit_message(framed, |message| flow.pass(&message));
            }
            out.extend_from_slice(&framed);
        }
        out.into()
    }

    /// Waits until flow control lets withheld messages pass.
    fn poll_withheld(&mut self, context: &mut Context<'_>) -> Poll<Bytes> {
        let Some((flow, ticks)) = &mut self.flow else { return Poll::Pending };
        while flow.is_withholding() {
            let messages = flow.pass(&[]);
            if !messages.is_empty() {
                return Poll::Ready(frame(&messages));
            }
            ready!(ticks.poll_tick(context));
        }
        Poll::Pending
    }

    fn before_trailers(&mut self, trailers: Frame<Bytes>) -> Frame<Bytes> {
        let Some((flow, _)) = self.flow.as_mut().filter(|(flow, _)| flow.is_withholding()) else {
            return trailers;
        };
        self.trailers = Some(trailers);
        Frame::data(frame(&flow.finish()))
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        self.guard = None;
        let inner = self.inner.take().filter(|inner| self.is_stream && !inner.is_end_stream());
        // If there is no runtime, the process is about to end, so the stream needs no draining.
        if let (Some(inner), Ok(runtime)) = (inner, Handle::try_current()) {
            runtime.spawn(drain_stream(inner));
        }
    }
}

/// Reads the rest of a half-closed stream, because dropping it unread would reset it. The Pub/Sub
/// emulator may keep sending messages to a stream that was reset, and tests would have to wait for
/// their leases to expire. In contrast, the emulator ends a half-closed stream immediately.
pub(super) async fn drain_stream(mut body: Incoming) {
    let reading = async { while let Some(Ok(_)) = body.frame().await {} };
    // If the server doesn't end the stream in time, it is reset after all.
    let _ = timeout(DRAIN_TIMEOUT, reading).await;
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> PollFrame<hyper::Error> {
        if let Some(trailers) = self.trailers.take() {
            return Poll::Ready(Some(Ok(trailers)));
        }
        if let Poll::Ready(data) = self.poll_withheld(context) {
            return Poll::Ready(Some(Ok(Frame::data(data))));
        }

        let Some(inner) = &mut self.inner else { return Poll::Ready(None) };
        match ready!(Pin::new(inner).poll_frame(context)) {
            Some(Ok(frame)) => Poll::Ready(Some(Ok(match frame.into_data() {
                Ok(data) => Frame::data(self.edit_data(data)),
                Err(trailers) => self.before_trailers(trailers),
            }))),
            end => Poll::Ready(end),
        }
    }

    fn is_end_stream(&self) -> bool {
        let is_withholding = self.flow.as_ref().is_some_and(|(flow, _)| flow.is_withholding());
        !is_withholding
            && self.trailers.is_none()
            && self.inner.as_ref().is_none_or(Body::is_end_stream)
    }
}
