//! The body of an outgoing request, which a guest writes. This module makes sure that the body is
//! as long as its `content-length` announces. Otherwise the server would take a part of one request
//! for another request.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use http::header::{CONTENT_LENGTH, HeaderMap};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use wasmtime_wasi_http::{Error, WasiBody};

use crate::traffic::Traffic;

/// A body of up to this announced size is collected before sending. It is then sent together with
/// the headers, and can be sent again if the connection breaks.
const MAX_COLLECTED_BYTES: u64 = 64 * 1024;

/// How long to wait for the start of a body without `content-length`, to see whether it is empty.
/// After that, the headers are sent alone, because the guest may wait for the response before it
/// writes.
const MAX_WAIT_FOR_START: Duration = Duration::from_millis(200);

/// The last time that the connection took a part of a streamed body.
pub(crate) type Progress = Arc<Mutex<Instant>>;

pub(crate) struct RequestBody {
    /// What the guest has written, but the connection hasn't taken yet.
    start: Bytes,
    /// `None` if `start` is the whole body.
    rest: Option<Rest>,
}

struct Rest {
    source: WasiBody,
    length: Length,
    progress: Progress,
    traffic: Arc<Traffic>,
}

impl RequestBody {
    /// Waits for all of a small body, or for the start of a larger one. If more of the body
    /// follows, this moves the stream out of `source`.
    pub(crate) async fn read(
        method: &Method,
        headers: &mut HeaderMap,
        source: &mut WasiBody,
        traffic: &Arc<Traffic>,
    ) -> Result<Self, Error> {
        let mut length = Length { announced: take_length(headers)?, seen: 0 };
        // As in other hosts of `wasi:http`, these methods have a body only with a `content-length`.
        if length.announced.is_none() && matches!(*method, Method::GET | Method::HEAD) {
            return Ok(Self { start: Bytes::new(), rest: None });
        }

        let (start, is_whole) = if length.announced.is_some() {
            read_start(source, &mut length).await?
        } else {
            let start = timeout(MAX_WAIT_FOR_START, read_start(source, &mut length)).await;
            start.unwrap_or(Ok((Bytes::new(), false)))?
        };
        traffic.add_sent(start.len());

        let is_expected = matches!(*method, Method::POST | Method::PUT | Method::PATCH);
        if let Some(length) = length.announced {
            headers.insert(CONTENT_LENGTH, length.into());
        } else if is_whole && is_expected {
            headers.insert(CONTENT_LENGTH, 0_u64.into());
        }

        let rest = (!is_whole).then(|| Rest {
            source: std::mem::take(source),
            length,
            progress: Arc::new(Mutex::new(Instant::now())),
            traffic: traffic.clone(),
        });
        Ok(Self { start, rest })
    }

    /// All of a small body, or the first part of a stream.
    pub(crate) fn start(&self) -> &[u8] {
        &self.start
    }

    /// Copies the body for a second attempt. `None` if it is streamed, because a stream can't be
    /// read twice.
    pub(crate) fn try_clone(&self) -> Option<Self> {
        self.rest.is_none().then(|| Self { start: self.start.clone(), rest: None })
    }

    /// The time of the upload's last progress. `None` unless the body is streamed.
    pub(crate) fn progress(&self) -> Option<Progress> {
        self.rest.as_ref().map(|rest| rest.progress.clone())
    }
}

/// Returns the start of a body, and whether that is all of it.
async fn read_start(source: &mut WasiBody, length: &mut Length) -> Result<(Bytes, bool), Error> {
    let mut collected = Vec::new();
    while !length.is_reached() {
        let frame = source.frame().await.transpose().map_err(|error| length.explain(error))?;
        let Some(data) = frame.and_then(|frame| frame.into_data().ok()) else {
            length.end()?;
            break;
        };
        length.add(data.len())?;

        let is_small = length.announced.is_some_and(|bytes| bytes <= MAX_COLLECTED_BYTES);
        if collected.is_empty() && !data.is_empty() && (length.is_reached() || !is_small) {
            return Ok((data, length.is_reached()));
        }
        collected.extend_from_slice(&data);
    }
    Ok((collected.into(), true))
}

/// Removes all `content-length` headers, and returns the first one's value.
fn take_length(headers: &mut HeaderMap) -> Result<Option<u64>, Error> {
    let Some(value) = headers.remove(CONTENT_LENGTH) else { return Ok(None) };
    let length = value.to_str().ok().and_then(|text| text.parse().ok());
    length.map(Some).ok_or(Error::HttpRequestBodySize(None))
}

/// Compares a body with its `content-length`.
struct Length {
    announced: Option<u64>,
    seen: u64,
}

impl Length {
    fn add(&mut self, bytes: usize) -> Result<(), Error> {
        self.seen += bytes as u64;
        self.fail_if(|announced| self.seen > announced)
    }

    fn end(&self) -> Result<(), Error> {
        self.fail_if(|announced| self.seen != announced)
    }

    /// Turns the stream's error into one about the body's size, if a length was announced. Wasmtime
    /// aborts a body whose guest has written too much or too little, but its error doesn't say why.
    fn explain(&self, error: Error) -> Error {
        if self.announced.is_some() { Error::HttpRequestBodySize(Some(self.seen)) } else { error }
    }

    fn is_reached(&self) -> bool {
        self.announced == Some(self.seen)
    }

    fn fail_if(&self, is_wrong: impl FnOnce(u64) -> bool) -> Result<(), Error> {
        if self.announced.is_some_and(is_wrong) {
            return Err(Error::HttpRequestBodySize(Some(self.seen)));
        }
        Ok(())
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        if !self.start.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.start)))));
        }

        let Some(rest) = &mut self.rest else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(&mut rest.source).poll_frame(cx)).transpose();
        let frame = frame.map_err(|error| rest.length.explain(error))?;
        *rest.progress.lock() = Instant::now();
        match frame.as_ref().and_then(Frame::data_ref) {
            Some(data) => {
                rest.length.add(data.len())?;
                rest.traffic.add_sent(data.len());
            }
            None => rest.length.end()?,
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.start.is_empty() && self.rest.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        match self.rest {
            None => SizeHint::with_exact(self.start.len() as u64),
            Some(_) => SizeHint::default(),
        }
    }
}
