//! Simulates a server on another machine, with a proxy that delays its replies.

use std::time::{Duration, Instant};
use std::{io, thread};

use anyhow::Result;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

const BUFFER_SIZE: usize = 64 << 10;

/// Returns an address at which the server replies with this delay, until the runtime stops. Both
/// addresses are `HOST:PORT`.
pub(super) async fn add_delay(server: &str, delay: Duration) -> Result<String> {
    if delay.is_zero() {
        return Ok(server.to_owned());
    }

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let (address, server) = (listener.local_addr()?.to_string(), server.to_owned());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            // An error closes the connection, so the client reports it.
            tokio::spawn(forward(client, server.clone(), delay));
        }
    });
    Ok(address)
}

async fn forward(mut client: TcpStream, server: String, delay: Duration) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();

    let send_requests = async {
        copy(&mut from_client, &mut to_server).await?;
        to_server.shutdown().await
    };

    // Reading goes on while earlier bytes wait, so that the delays don't add up.
    let (sender, mut in_transit) = mpsc::unbounded_channel();
    let read_replies = async move {
        let mut buffer = Vec::with_capacity(BUFFER_SIZE);
        while from_server.read_buf(&mut buffer).await? > 0 {
            let _ = sender.send((Instant::now() + delay, buffer.clone()));
            buffer.clear();
        }
        Ok(())
    };
    let send_replies = async {
        while let Some((due, bytes)) = in_transit.recv().await {
            // Tokio's timer rounds up to a millisecond, which would hide a slower client.
            spawn_blocking(move || thread::sleep(due.duration_since(Instant::now()))).await?;
            to_client.write_all(&bytes).await?;
        }
        to_client.shutdown().await
    };

    tokio::try_join!(send_requests, read_replies, send_replies).map(drop)
}
