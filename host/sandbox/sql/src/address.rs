//! Opens sockets to the PostgreSQL server of a handler, and detects when that server stops
//! responding.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use pumphouse_postgres::url::port;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream, lookup_host};
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::Config;
use tokio_postgres::config::Host;

/// The time limit of steps that wait for no lock, such as logging in.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
const PROBE_INTERVAL: Duration = Duration::from_secs(3);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEPALIVE_RETRIES: u32 = 3;
/// PostgreSQL's `GSSENCRequest`, which asks whether the server offers GSSAPI encryption. It makes a
/// good sign of life, because the server answers it without a login, and logs nothing.
const PROBE: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x30];

pub(crate) trait Io: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Io for T {}

/// A socket, with or without TLS.
pub(crate) type Stream = Box<dyn Io>;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Address {
    Tcp(SocketAddr),
    Unix(PathBuf),
}

impl Address {
    /// Looks up the addresses of one host in a database URL, which may list several. `index` says
    /// which.
    pub(crate) async fn resolve(config: &Config, index: usize) -> io::Result<Vec<Self>> {
        let port = port(config, index);

        Ok(match (config.get_hostaddrs().get(index), config.get_hosts().get(index)) {
            (Some(address), _) => vec![Self::Tcp(SocketAddr::new(*address, port))],
            (None, Some(Host::Tcp(name))) => {
                let found = timeout(ANSWER_TIMEOUT, lookup_host((name.as_str(), port))).await??;
                found.map(Self::Tcp).collect()
            }
            (None, Some(Host::Unix(folder))) => {
                vec![Self::Unix(folder.join(format!(".s.PGSQL.{port}")))]
            }
            (None, None) => Vec::new(),
        })
    }

    pub(crate) async fn connect(&self) -> io::Result<Stream> {
        let socket = match self {
            Self::Tcp(address) => TcpStream::connect(address).await?,
            Self::Unix(path) => return Ok(Box::new(UnixStream::connect(path).await?)),
        };

        let keepalive = TcpKeepalive::new()
            .with_time(KEEPALIVE_INTERVAL)
            .with_interval(KEEPALIVE_INTERVAL)
            .with_retries(KEEPALIVE_RETRIES);
        SockRef::from(&socket).set_tcp_keepalive(&keepalive)?;
        socket.set_nodelay(true)?;
        Ok(Box::new(socket))
    }

    /// Probes the server with new connections. Returns when a probe gets no answer, or after about
    /// `max_wait`. The existing connection can't be used for this: there, an unresponsive server
    /// looks the same as a statement that waits for a lock.
    pub(crate) async fn wait_until_unresponsive(&self, max_wait: Duration) {
        let start = Instant::now();
        while start.elapsed() < max_wait {
            sleep(PROBE_INTERVAL).await;
            if Box::pin(timeout(ANSWER_TIMEOUT, self.probe())).await.is_err() {
                return;
            }
        }
    }

    async fn probe(&self) -> io::Result<u8> {
        let mut socket = self.connect().await?;
        socket.write_all(&PROBE).await?;
        socket.read_u8().await
    }
}
