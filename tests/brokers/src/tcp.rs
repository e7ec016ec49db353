//! A test proxy that forwards plain bytes, so it works for any protocol. It can cut connections and
//! lose answers.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, split};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::Error;
use crate::proxy::{Connection, Network, Serve};

const BUFFER_SIZE: usize = 64 << 10;
/// How long to wait before closing a connection whose answer is lost, so that the server gets the
/// rest of the request.
const CLOSE_DELAY: Duration = Duration::from_millis(100);

/// A running proxy. Dropping it closes all connections.
#[derive(Debug)]
pub struct TcpProxy {
    network: Network,
    address: SocketAddr,
    markers: Markers,
    replacements: Replacements,
}

/// Byte patterns to look for in requests. Each entry loses the answer to one request that contains
/// it, and is then removed.
type Markers = Arc<Mutex<Vec<&'static [u8]>>>;
type Replacements = Arc<Mutex<Vec<(Vec<u8>, Vec<u8>)>>>;

impl TcpProxy {
    /// Listens on a free port of loopback and forwards to `server`, which is `HOST:PORT`.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(server: &str) -> Result<Self, Error> {
        Self::start_with_failover(vec![server.to_owned()]).await
    }

    /// Forwards each connection to the first of these servers that accepts it.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start_with_failover(servers: Vec<String>) -> Result<Self, Error> {
        let (mut network, markers) = (Network::default(), Markers::default());
        let replacements = Replacements::default();
        let forwarder =
            Forwarder { servers, markers: markers.clone(), replacements: replacements.clone() };
        Ok(Self { address: network.listen(|_| forwarder).await?, network, markers, replacements })
    }

    /// `127.0.0.1:PORT`
    #[must_use]
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Simulates faults of the connections.
    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// Forwards the next requests that contain `marker`, but closes their connections instead of
    /// answering.
    pub fn lose_answers(&self, marker: &'static [u8], times: usize) {
        self.markers.lock().extend(std::iter::repeat_n(marker, times));
    }

    pub(crate) fn port(&self) -> u16 {
        self.address.port()
    }

    /// Replaces `old` with `new`, which must have the same length, in all answers. A match that is
    /// split across two reads is missed. Use this to keep a client at the proxy if the server tells
    /// it its real address.
    pub fn replace_in_answers(&self, old: Vec<u8>, new: Vec<u8>) {
        self.replacements.lock().push((old, new));
    }

    /// Ends [`lose_answers`](Self::lose_answers).
    pub fn clear_rules(&self) {
        self.markers.lock().clear();
    }
}

struct Forwarder {
    servers: Vec<String>,
    markers: Markers,
    replacements: Replacements,
}

impl Serve for Forwarder {
    async fn serve(self: Arc<Self>, connection: Connection) {
        // An error closes the connection, so the client reports it.
        let _ = self.forward(connection).await;
    }
}

impl Forwarder {
    async fn connect(&self) -> io::Result<TcpStream> {
        for server in &self.servers {
            if let Ok(stream) = TcpStream::connect(server).await {
                return Ok(stream);
            }
        }
        Err(io::ErrorKind::ConnectionRefused.into())
    }

    async fn forward(&self, client: Connection) -> io::Result<()> {
        let mut server = self.connect().await?;
        server.set_nodelay(true)?;
        let (mut from_server, mut to_server) = server.split();
        let (mut from_client, mut to_client) = split(client);
        let loses_answer = AtomicBool::new(false);

        let requests = async {
            let mut buffer = Vec::with_capacity(BUFFER_SIZE);
            while from_client.read_buf(&mut buffer).await? > 0 {
                loses_answer.fetch_or(self.take_marker(&buffer), Ordering::SeqCst);
                to_server.write_all(&buffer).await?;
                buffer.clear();
            }
            Ok(())
        };
        let answers = async {
            let mut buffer = Vec::with_capacity(BUFFER_SIZE);
            while from_server.read_buf(&mut buffer).await? > 0 {
                if loses_answer.load(Ordering::SeqCst) {
                    sleep(CLOSE_DELAY).await;
                    break;
                }
                self.replace(&mut buffer);
                to_client.write_all(&buffer).await?;
                buffer.clear();
            }
            Ok(())
        };

        tokio::select! {
            result = requests => result,
            result = answers => result,
        }
    }

    fn replace(&self, answer: &mut [u8]) {
        for (old, new) in self.replacements.lock().iter() {
            while let Some(start) = answer.windows(old.len()).position(|it| it == old) {
                answer.iter_mut().skip(start).zip(new).for_each(|(byte, new)| *byte = *new);
            }
        }
    }

    fn take_marker(&self, request: &[u8]) -> bool {
        let mut markers = self.markers.lock();
        let is_in_request = |marker: &&[u8]| request.windows(marker.len()).any(|it| it == *marker);
        markers.iter().position(is_in_request).map(|index| markers.swap_remove(index)).is_some()
    }
}
