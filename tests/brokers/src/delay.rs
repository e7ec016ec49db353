//! Simulates a server on another machine, with a proxy that delays its replies.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

const BUFFER_SIZE: usize = 64 << 10;

/// Forwards bytes to a server, and delays its replies. It runs until its runtime stops.
#[derive(Debug)]
pub struct DelayProxy {
    /// Where clients connect.
    pub address: SocketAddr,
    connections: Arc<AtomicUsize>,
}

impl DelayProxy {
    /// Listens on a free port of loopback and forwards to `server`, which is `HOST:PORT`.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(server: &str, delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let proxy = Self { address: listener.local_addr()?, connections: Arc::default() };

        let (server, connections) = (server.to_owned(), proxy.connections.clone());
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                connections.fetch_add(1, Ordering::Relaxed);
                // An error closes the connection, so the client reports it.
                tokio::spawn(forward(client, server.clone(), delay));
            }
        });
        Ok(proxy)
    }

    /// How many connections it has accepted so far.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }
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
            // Sleeps on a thread, because Tokio's timer rounds up to a millisecond. That extra
            // delay would hide small differences in a client's speed.
            spawn_blocking(move || thread::sleep(due.duration_since(Instant::now()))).await?;
            to_client.write_all(&bytes).await?;
        }
        to_client.shutdown().await
    };

    tokio::try_join!(send_requests, read_replies, send_replies).map(drop)
}
