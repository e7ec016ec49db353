//! The listening ports and client connections of a test proxy. A test uses them to simulate network
//! failures.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

use super::connection::{Connection, ConnectionFaults};
use crate::Error;
use crate::port::Port;

/// The maximum number of connections on one port. Further ones are closed immediately.
const MAX_CONNECTIONS: usize = 512;
const LISTEN_TRIES: u32 = 250;
const ACCEPT_RETRY: Duration = Duration::from_millis(20);

/// Forwards the connections of one port.
pub(crate) trait Serve: Send + Sync + 'static {
    /// Serves one connection until it ends. Dropped at any point if the proxy closes the
    /// connection.
    fn serve(self: Arc<Self>, connection: Connection) -> impl Future<Output = ()> + Send;
}

/// A command for the acceptor.
#[derive(Debug, Clone, Copy)]
enum Change {
    Refuse,
    Accept,
    Close,
}

/// A change, and a channel on which the acceptor reports that it is complete.
type Command = (Change, oneshot::Sender<()>);

/// The ports and connections of a proxy. Dropping it closes them all.
#[derive(Debug, Default)]
pub struct Network {
    listeners: Vec<Listener>,
    faults: Arc<ConnectionFaults>,
}

impl Network {
    /// Listens on a free port of loopback, and returns its address. `forwarder` gets that address,
    /// and builds the object that serves the connections.
    pub(crate) async fn listen<S: Serve>(
        &mut self,
        forwarder: impl FnOnce(SocketAddr) -> S,
    ) -> Result<SocketAddr, Error> {
        let port = Port::reserve()?;
        let address = SocketAddr::from(([127, 0, 0, 1], port.number));
        let listener = bind(address).await.map_err(|source| Error::Io {
            context: format!("listening on {address} failed"),
            source,
        })?;
        let forwarder = Arc::new(forwarder(address));
        let acceptor = Acceptor {
            address,
            listener: Some(listener),
            connections: JoinSet::new(),
            faults: self.faults.clone(),
            forwarder,
        };
        let (commands, receiver) = mpsc::channel(8);
        let acceptor = tokio::spawn(acceptor.run(receiver));
        self.listeners.push(Listener { _port: port, commands, acceptor });
        Ok(address)
    }

    /// Resets every connection, like a load balancer that restarts. New connections work.
    pub async fn disconnect(&self) {
        self.apply(Change::Close).await;
    }

    /// Resets every connection, and refuses new ones until [`restore`](Self::restore).
    pub async fn take_down(&self) {
        self.apply(Change::Refuse).await;
        self.disconnect().await;
    }

    /// Accepts connections again.
    pub async fn restore(&self) {
        self.apply(Change::Accept).await;
    }

    /// Stops all data on open connections without closing them, like a router that lost their
    /// state. New connections work.
    pub fn freeze(&self) {
        self.faults.freeze();
    }

    /// Limits each connection to this many bytes per second in each direction. 0 removes the limit.
    pub fn throttle(&self, bytes_per_second: u64) {
        self.faults.limit(bytes_per_second);
    }

    /// Returns when the change is complete on every port.
    async fn apply(&self, change: Change) {
        for listener in &self.listeners {
            let (done, wait) = oneshot::channel();
            // The acceptor's task runs as long as its `Listener` exists, so neither the send nor
            // the wait can fail.
            if listener.commands.send((change, done)).await.is_ok() {
                let _ = wait.await;
            }
        }
    }
}

/// The handle of an [`Acceptor`].
#[derive(Debug)]
struct Listener {
    _port: Port,
    commands: mpsc::Sender<Command>,
    acceptor: JoinHandle<()>,
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.acceptor.abort();
    }
}

/// Owns the listener and all connections, so they end with its task.
struct Acceptor<S> {
    address: SocketAddr,
    listener: Option<TcpListener>,
    connections: JoinSet<()>,
    faults: Arc<ConnectionFaults>,
    forwarder: Arc<S>,
}

impl<S: Serve> Acceptor<S> {
    async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        loop {
            // Each branch can be cancelled safely: connections and commands stay in their queues.
            tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => self.apply(command).await,
                    None => return,
                },
                stream = accept(self.listener.as_ref()) => self.admit(stream),
                Some(_) = self.connections.join_next() => {}
            }
        }
    }

    async fn apply(&mut self, (change, done): Command) {
        match change {
            Change::Refuse => self.listener = None,
            Change::Accept => self.listener = self.reopen().await,
            Change::Close => self.close_all().await,
        }
        // The caller may no longer wait.
        let _ = done.send(());
    }

    async fn close_all(&mut self) {
        self.faults.set_resets_on_drop(true);
        self.connections.shutdown().await;
        self.faults.set_resets_on_drop(false);
    }

    /// Returns a listener on the same port. `None` if the port can't be opened, in which case
    /// clients are still refused.
    async fn reopen(&mut self) -> Option<TcpListener> {
        match self.listener.take() {
            None => bind(self.address).await.ok(),
            open => open,
        }
    }

    fn admit(&mut self, stream: TcpStream) {
        if self.connections.len() >= MAX_CONNECTIONS {
            return;
        }
        // Turns off Nagle's algorithm, which would hold back a small frame until the previous one
        // is acknowledged.
        let _ = stream.set_nodelay(true);
        let connection = Connection::new(stream, self.faults.clone());
        self.connections.spawn(self.forwarder.clone().serve(connection));
    }
}

/// Binds the port, with retries. Although it is reserved, the first attempts may fail. The
/// reservation tested the port with a listener, and a process that another thread is just starting
/// can still have a copy of that listener.
async fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    for _ in 1..LISTEN_TRIES {
        if let Ok(listener) = TcpListener::bind(address).await {
            return Ok(listener);
        }
        sleep(ACCEPT_RETRY).await;
    }
    TcpListener::bind(address).await
}

async fn accept(listener: Option<&TcpListener>) -> TcpStream {
    let Some(listener) = listener else { return std::future::pending().await };
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return stream,
            Err(_) => sleep(ACCEPT_RETRY).await,
        }
    }
}
