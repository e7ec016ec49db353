//! Wraps a client's TCP connection to a test proxy, so that a test can freeze it, slow it down or
//! reset it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};

/// A throttled connection transfers a second's worth of bytes in this many slices, with a pause
/// after each.
const SLICES_PER_SECOND: u64 = 20;

/// The maximum that a slow connection reads at a time, in bytes.
const SCRATCH: usize = 4_096;

/// The first bytes of an HTTP/2 connection. No HTTP/1.1 method starts with them.
const HTTP2: &[u8] = b"PRI";

/// How often to peek again if only a part of the `HTTP2` prefix has arrived.
const PEEK_INTERVAL: Duration = Duration::from_millis(5);

/// The faults of all connections of a proxy.
#[derive(Debug, Default)]
pub(crate) struct ConnectionFaults {
    /// The number of freezes so far. A connection hangs if it is older than the last one.
    freezes: AtomicU64,
    bytes_per_second: AtomicU64,
    resets_on_drop: AtomicBool,
}

impl ConnectionFaults {
    pub(crate) fn freeze(&self) {
        self.freezes.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn limit(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second, Ordering::SeqCst);
    }

    /// While this is set, dropped connections are reset instead of closed.
    pub(crate) fn set_resets_on_drop(&self, resets_on_drop: bool) {
        self.resets_on_drop.store(resets_on_drop, Ordering::SeqCst);
    }

    fn is_limited(&self) -> bool {
        self.bytes_per_second.load(Ordering::SeqCst) > 0
    }

    fn slice(&self, length: usize) -> usize {
        match self.bytes_per_second.load(Ordering::SeqCst) {
            0 => length,
            rate => length.min(usize::try_from(rate / SLICES_PER_SECOND).unwrap_or(length).max(1)),
        }
    }

    fn pause(&self, transferred: usize) -> Option<Pin<Box<Sleep>>> {
        let rate = self.bytes_per_second.load(Ordering::SeqCst);
        let micros = (transferred as u64).saturating_mul(1_000_000).checked_div(rate)?;
        Some(Box::pin(sleep(Duration::from_micros(micros))))
    }
}

/// A client's connection.
pub(crate) struct Connection {
    stream: TcpStream,
    faults: Arc<ConnectionFaults>,
    freezes_at_start: u64,
    reading: Option<Pin<Box<Sleep>>>,
    writing: Option<Pin<Box<Sleep>>>,
}

impl Connection {
    pub(crate) fn new(stream: TcpStream, faults: Arc<ConnectionFaults>) -> Self {
        let freezes_at_start = faults.freezes.load(Ordering::SeqCst);
        Self { stream, faults, freezes_at_start, reading: None, writing: None }
    }

    /// Whether the client uses HTTP/2. Leaves the bytes unread.
    pub(crate) async fn is_http2(&self) -> io::Result<bool> {
        let mut start = [0; HTTP2.len()];
        loop {
            let read = self.stream.peek(&mut start).await?;
            if read == 0 || start.get(..read) != HTTP2.get(..read) {
                return Ok(false);
            }
            if read == HTTP2.len() {
                return Ok(true);
            }
            sleep(PEEK_INTERVAL).await;
        }
    }

    fn is_frozen(&self) -> bool {
        self.faults.freezes.load(Ordering::SeqCst) > self.freezes_at_start
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if self.faults.resets_on_drop.load(Ordering::SeqCst) {
            // If this fails, the connection is closed instead of reset, which also interrupts the
            // client.
            let _ = self.stream.set_zero_linger();
        }
    }
}

/// A frozen connection stays pending: nothing wakes it, and only dropping its task ends it.
impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(poll_pause(&mut self.reading, context));
        if self.is_frozen() {
            return Poll::Pending;
        }
        if !self.faults.is_limited() {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        }
        let mut scratch = [0; SCRATCH];
        let slice = self.faults.slice(buffer.remaining().min(SCRATCH));
        let mut part = ReadBuf::new(scratch.get_mut(..slice).unwrap_or_default());
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut part))?;
        buffer.put_slice(part.filled());
        self.reading = self.faults.pause(part.filled().len());
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(poll_pause(&mut self.writing, context));
        if self.is_frozen() {
            return Poll::Pending;
        }
        let part = bytes.get(..self.faults.slice(bytes.len())).unwrap_or(bytes);
        let transferred = ready!(Pin::new(&mut self.stream).poll_write(context, part))?;
        self.writing = self.faults.pause(transferred);
        Poll::Ready(Ok(transferred))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_frozen() {
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

fn poll_pause(pause: &mut Option<Pin<Box<Sleep>>>, context: &mut Context<'_>) -> Poll<()> {
    if let Some(sleep) = pause {
        ready!(sleep.as_mut().poll(context));
    }
    *pause = None;
    Poll::Ready(())
}
