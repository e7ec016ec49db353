//! The basic parts of WASI: environment variables, output, clocks and random numbers. Sockets are
//! linked, but refuse everything.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use pumphouse_protocol::common::{as_nanos, truncate_to_millis};
use tokio::io::AsyncWrite;
use wasmtime_wasi::cli::{IsTerminal, StdoutStream};
use wasmtime_wasi::p2::{OutputStream, Pollable, StreamError, StreamResult};
use wasmtime_wasi::{HostMonotonicClock, HostWallClock, WasiCtx, WasiCtxView, WasiView};

use super::{Capability, Versions};
use crate::guest::{Guest, GuestLog, Stream, environment};

const MAX_RANDOM_BYTES: u64 = 64 * 1024;
const WRITE_CHUNK: usize = 64 * 1024;
/// A finer clock would let a guest time the processor's caches and spy on other guests.
const CLOCK_RESOLUTION: Duration = Duration::from_millis(1);
/// The value of a new instance's monotonic clock. Programs use the time zero to mean "long ago",
/// which works because a real machine's clock counts from its boot. So this clock starts at a week.
/// guests/python/engine/recorder.py has the same value.
const CLOCK_START: Duration = Duration::from_hours(7 * 24);

pub(super) const CAPABILITY: Capability = Capability {
    names: &["wasi:cli", "wasi:clocks", "wasi:io", "wasi:random", "wasi:sockets"],
    versions: Versions::Wasi,
    grant: None,
    link: wasmtime_wasi::p2::add_to_linker_async,
};

impl WasiView for Guest {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        self.count_host_call();
        let clocks = CoarseClocks { started: self.created };
        let ctx = self.wasi.get_or_insert_with(|| Box::new(wasi_context(&self.log, clocks)));
        WasiCtxView { ctx, table: &mut self.table }
    }
}

/// Creates an instance's WASI context, which has access to none of the host's variables, arguments,
/// folders or network.
fn wasi_context(log: &Arc<GuestLog>, clocks: CoarseClocks) -> WasiCtx {
    WasiCtx::builder()
        .envs(&environment::variables(&log.services.spec, log.services.identity.as_deref()))
        .monotonic_clock(clocks)
        .wall_clock(clocks)
        .stdout(StdioStream { log: log.clone(), stream: Stream::Out })
        .stderr(StdioStream { log: log.clone(), stream: Stream::Err })
        .max_random_size(MAX_RANDOM_BYTES)
        .allow_tcp(false)
        .allow_udp(false)
        .allow_ip_name_lookup(false)
        .build()
}

/// Standard output or error. Writing never blocks.
#[derive(Clone)]
struct StdioStream {
    log: Arc<GuestLog>,
    stream: Stream,
}

impl IsTerminal for StdioStream {
    fn is_terminal(&self) -> bool {
        false
    }
}

impl StdoutStream for StdioStream {
    fn async_stream(&self) -> Box<dyn AsyncWrite + Send + Sync> {
        Box::new(self.clone())
    }

    fn p2_stream(&self) -> Box<dyn OutputStream> {
        Box::new(self.clone())
    }
}

impl AsyncWrite for StdioStream {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        // Take only one chunk. The guest may pass its whole memory, and the host can't interrupt
        // this function at the call's deadline.
        let chunk = bytes.get(..WRITE_CHUNK).unwrap_or(bytes);
        self.log.print(self.stream, chunk);
        Poll::Ready(Ok(chunk.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl OutputStream for StdioStream {
    fn write(&mut self, bytes: bytes::Bytes) -> StreamResult<()> {
        // The engine doesn't enforce the size that `check_write` allows, so check it here. The host
        // can't interrupt a large write at the call's deadline.
        if bytes.len() > WRITE_CHUNK {
            return Err(StreamError::trap("a write is larger than `check-write` allows"));
        }
        self.log.print(self.stream, &bytes);
        Ok(())
    }

    fn flush(&mut self) -> StreamResult<()> {
        Ok(())
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(WRITE_CHUNK)
    }
}

#[wasmtime_wasi::async_trait]
impl Pollable for StdioStream {
    async fn ready(&mut self) {}
}

#[derive(Debug, Clone, Copy)]
struct CoarseClocks {
    started: Instant,
}

impl HostMonotonicClock for CoarseClocks {
    fn resolution(&self) -> u64 {
        as_nanos(CLOCK_RESOLUTION)
    }

    fn now(&self) -> u64 {
        as_nanos(truncate_to_millis(self.started.elapsed()) + CLOCK_START)
    }
}

impl HostWallClock for CoarseClocks {
    fn resolution(&self) -> Duration {
        CLOCK_RESOLUTION
    }

    fn now(&self) -> Duration {
        truncate_to_millis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
    }
}
