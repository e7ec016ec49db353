//! Connects to the nodes of one cluster.
//!
//! Each source and each destination has its own connection. If one permission is missing, RabbitMQ
//! ends the whole session. On a shared session, that would interrupt other tenants too.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::tls::{self, Connector};
use pumphouse_broker_common::{ErrorKind, Timeouts, with_timeout};
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::{Clock, TextError, with_causes};
use pumphouse_reader::SecretError;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::amqp::{Error, Links, Login, Node, Session, Stream, Tasks, Transport, io_error};
use crate::settings::ClientSettings;

/// How long connecting and signing in at one node may take. RabbitMQ waits three seconds before it
/// refuses a password, so a shorter timeout than that would hide the refusal.
const OPEN_TIMEOUT: Duration = Duration::from_secs(6);

pub(crate) struct Client {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) message_memory: MessageMemory,
    pub(crate) timeouts: Timeouts,
    pub(crate) tasks: Tasks,
    /// The idle sessions for management requests.
    pub(crate) management: Mutex<Vec<Session>>,
    pub(crate) settings: ClientSettings,
    /// The index of the address to try first.
    preferred: Arc<AtomicUsize>,
}

pub(crate) struct Credentials {
    login: Login,
    tls: Option<Connector>,
}

impl Client {
    pub(crate) fn new(
        settings: ClientSettings,
        clock: Arc<dyn Clock>,
        message_memory: MessageMemory,
    ) -> Self {
        Self {
            clock,
            message_memory,
            timeouts: Timeouts::default(),
            tasks: Tasks::default(),
            management: Mutex::default(),
            settings,
            preferred: Arc::default(),
        }
    }

    /// Reads the password and the certificates. Each new connection reads them again, so an
    /// operator can rotate them without a restart.
    pub(crate) async fn read_credentials(&self) -> Result<Credentials, TextError> {
        let ClientSettings { user, tls, .. } = self.settings.clone();
        let read = move || {
            let describe = |error: SecretError| TextError::new(with_causes(&error));
            let login = match user {
                Some((username, password)) => Login::Password {
                    username: username.resolve().map_err(describe)?,
                    password: password.resolve().map_err(describe)?,
                },
                None if tls.as_ref().is_some_and(|tls| tls.cert_file.is_some()) => {
                    Login::Certificate
                }
                None => Login::Anonymous,
            };
            Ok(Credentials { login, tls: tls.as_ref().map(tls::connector).transpose()? })
        };
        tokio::task::spawn_blocking(read).await.map_err(TextError::new)?
    }

    /// Opens a connection with these links.
    pub(crate) async fn connect(&self, links: Links<'_>) -> Result<Session, Error> {
        let transport = self.open_any().await?;
        with_timeout(self.timeouts.admin, Session::begin(transport, links, &self.tasks)).await
    }

    /// Tries each address once.
    async fn open_any(&self) -> Result<Transport, Error> {
        let credentials = self.read_credentials().await.map_err(denied)?;
        let addresses = &self.settings.addresses;
        let first = self.preferred.load(Ordering::Relaxed);
        let mut problems = Vec::new();
        for (index, address) in
            addresses.iter().enumerate().cycle().skip(first).take(addresses.len())
        {
            let mut attempt = Attempt { preferred: &self.preferred, next: index + 1 };
            match with_timeout(OPEN_TIMEOUT, self.open(index, address, &credentials)).await {
                Err(error) if error.kind.is_retryable() => {
                    problems.push(format!("{address}: {}", error.text));
                }
                answer => {
                    attempt.next = index;
                    return answer;
                }
            }
        }
        Err(Error::unavailable(format!("can't connect to {}", problems.join("; "))))
    }

    async fn open(
        &self,
        index: usize,
        address: &str,
        credentials: &Credentials,
    ) -> Result<Transport, Error> {
        let stream = self.open_stream(address, credentials).await?;
        let node = Node { index, preferred: self.preferred.clone() };
        let ClientSettings { virtual_host, max_silence, .. } = &self.settings;
        Transport::open(node, stream, &credentials.login, virtual_host, *max_silence).await
    }

    /// Opens a TCP or TLS stream to the preferred node, without signing in. The module `repair`
    /// uses the stream and the login for AMQP 0-9-1.
    pub(crate) async fn connect_stream(&self) -> Result<(Box<dyn Stream>, Login), Error> {
        self.connect_stream_to(self.addresses().next().unwrap_or_default()).await
    }

    /// Opens a TCP or TLS stream to `HOST:PORT`. The caller signs in.
    pub(crate) async fn connect_stream_to(
        &self,
        address: &str,
    ) -> Result<(Box<dyn Stream>, Login), Error> {
        let credentials = self.read_credentials().await.map_err(denied)?;
        let stream = self.open_stream(address, &credentials).await?;
        Ok((stream, credentials.login))
    }

    /// The addresses of all nodes, starting with the preferred one.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &str> {
        let (addresses, first) = (&self.settings.addresses, self.preferred.load(Ordering::Relaxed));
        addresses.iter().cycle().skip(first).take(addresses.len()).map(String::as_str)
    }

    async fn open_stream(
        &self,
        address: &str,
        credentials: &Credentials,
    ) -> Result<Box<dyn Stream>, Error> {
        let connect = async {
            let stream = TcpStream::connect(address).await;
            stream.and_then(|stream| stream.set_nodelay(true).map(|()| stream)).map_err(io_error)
        };
        let stream = with_timeout(self.timeouts.connect, connect).await?;
        match &credentials.tls {
            Some(connector) => {
                let (host, _) = address.rsplit_once(':').unwrap_or_default();
                Ok(Box::new(connector.encrypt(host, stream).await?))
            }
            None => Ok(Box::new(stream)),
        }
    }

    pub(crate) fn virtual_host(&self) -> &str {
        &self.settings.virtual_host
    }
}

/// Sets the preferred address when an attempt to connect ends, even if the attempt is cancelled. A
/// caller may time out on a silent node before `OPEN_TIMEOUT` does, and drop our future. The
/// caller's next call must then start at another node.
struct Attempt<'a> {
    preferred: &'a AtomicUsize,
    next: usize,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.preferred.store(self.next, Ordering::Relaxed);
    }
}

fn denied(error: TextError) -> Error {
    Error::new(ErrorKind::Denied, error.to_string())
}

/// Holds a `Session`, or a value that owns one. Reconnects on the first use after the session has
/// ended.
pub(crate) struct Reconnecting<T> {
    current: Mutex<Option<Arc<T>>>,
    /// When and why the last attempt to connect failed. Locked while connecting.
    last_failure: tokio::sync::Mutex<Option<(Instant, Error)>>,
}

impl<T> Default for Reconnecting<T> {
    fn default() -> Self {
        Self { current: Mutex::default(), last_failure: tokio::sync::Mutex::default() }
    }
}

impl<T: AsRef<Session>> Reconnecting<T> {
    /// `None` if there is no session yet, or if the session has ended.
    pub(crate) fn current(&self) -> Option<Arc<T>> {
        self.current.lock().clone().filter(|it| !T::as_ref(it).ended().is_cancelled())
    }

    /// Returns the current session, or connects if there is none. Concurrent callers share one
    /// attempt to connect, and its error.
    pub(crate) async fn get_or_connect<F>(
        &self,
        connect: impl FnOnce() -> F,
    ) -> Result<Arc<T>, Error>
    where
        F: Future<Output = Result<Arc<T>, Error>>,
    {
        let called_at = Instant::now();
        let mut last_failure = self.last_failure.lock().await;
        if let Some(current) = self.current() {
            return Ok(current);
        }
        if let Some((_, error)) = last_failure.as_ref().filter(|(at, _)| *at > called_at) {
            return Err(error.clone());
        }

        // Connecting is rare and has a large future. Box it, so it doesn't enlarge every caller's
        // future.
        let result = Box::pin(connect()).await;
        *last_failure = result.as_ref().err().map(|error| (Instant::now(), error.clone()));
        *self.current.lock() = result.as_ref().ok().cloned();
        result
    }
}

impl AsRef<Self> for Session {
    fn as_ref(&self) -> &Self {
        self
    }
}
