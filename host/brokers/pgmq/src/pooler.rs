//! Detects a pooler, such as PgBouncer, between the host and the server.
//!
//! At login, a server announces its process id, which clients need to cancel statements. A pooler
//! that spreads a client's transactions over several server processes has to announce an invented
//! id. So we compare the announced id with that of the process that runs our statements.

use std::future::{Ready, ready};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};
use tokio_postgres::{Client, Error};

/// Whether one server process runs all statements of the connection.
pub(crate) async fn is_direct(client: &Client) -> Result<bool, Error> {
    let row = client.query_typed_one("SELECT pg_catalog.pg_backend_pid()", &[]).await?;
    let process_id: i32 = row.try_get(0)?;

    // tokio-postgres reveals the announced id only in a cancel request, so we write one to memory.
    // The request ends with the id and a key, of four bytes each.
    let mut request = Vec::new();
    client.cancel_token().cancel_query_raw(MemoryStream(&mut request), NoHandshake).await?;
    Ok(request.rchunks(4).nth(1) == Some(&process_id.to_be_bytes()))
}

/// Records what the client writes, and agrees to its request for TLS.
struct MemoryStream<'a>(&'a mut Vec<u8>);

impl AsyncRead for MemoryStream<'_> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut b"S".as_slice()).poll_read(context, buffer)
    }
}

impl AsyncWrite for MemoryStream<'_> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl TlsStream for MemoryStream<'_> {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

/// Pretends to start TLS on a `MemoryStream`. Unlike `NoTls`, it also works if the URL requires
/// TLS.
struct NoHandshake;

impl<'a> TlsConnect<MemoryStream<'a>> for NoHandshake {
    type Stream = MemoryStream<'a>;
    type Error = io::Error;
    type Future = Ready<io::Result<Self::Stream>>;

    fn connect(self, stream: Self::Stream) -> Self::Future {
        ready(Ok(stream))
    }
}
