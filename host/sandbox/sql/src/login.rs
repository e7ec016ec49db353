//! Logs in to a handler's PostgreSQL server. We speak the protocol ourselves (see `wire.rs`), but
//! let tokio-postgres do the authentication. It only borrows our stream for that.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use parking_lot::Mutex;
use postgres_protocol::message::frontend;
use pumphouse_contract::TextError;
use pumphouse_postgres::advice::{describe, with_advice};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Empty, ReadBuf, empty};
use tokio::time::timeout;
use tokio_postgres::config::{Host, SslMode, SslNegotiation};
use tokio_postgres::error::SqlState;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_postgres::{CancelToken, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::address::{ANSWER_TIMEOUT, Address, Stream};
use crate::login_backoff::{Login, LoginBackoff};
use crate::reply::{Reply, WireError};
use crate::wire::Wire;

/// The most that the server may send during a login. A handler can give its role settings that make
/// the server send huge warnings at each login.
const MAX_LOGIN_BYTES: usize = 1 << 20;

/// One server of a URL, with everything that is needed to connect to it again.
pub(crate) struct Server {
    pub(crate) address: Address,
    /// The name that its certificate must have.
    name: String,
    config: Config,
    tls: MakeRustlsConnect,
    backoff: Arc<LoginBackoff>,
}

impl Server {
    /// Calls `attempt` with each server of the URL, until it succeeds. Each attempt has a time
    /// limit.
    pub(crate) async fn try_each<T, F: Future<Output = Result<T, TextError>>>(
        config: &Config,
        tls: &MakeRustlsConnect,
        backoff: &Arc<LoginBackoff>,
        attempt: impl Fn(Arc<Self>) -> F,
    ) -> Result<T, TextError> {
        let time_limit = config.get_connect_timeout().copied().unwrap_or(ANSWER_TIMEOUT);
        let mut errors = Vec::new();

        for (index, host) in config.get_hosts().iter().enumerate() {
            let name = if let Host::Tcp(name) = host { name.as_str() } else { "" };
            let addresses = Address::resolve(config, index).await.unwrap_or_else(|error| {
                errors.push(error.to_string());
                Vec::new()
            });

            for address in addresses {
                let (name, config, tls) = (name.to_owned(), config.clone(), tls.clone());
                let server =
                    Arc::new(Self { address, name, config, tls, backoff: backoff.clone() });
                match timeout(time_limit, attempt(server)).await {
                    Ok(Ok(value)) => return Ok(value),
                    Ok(Err(error)) => errors.push(error.to_string()),
                    Err(_) => errors.push(WireError::Unresponsive.to_string()),
                }
            }
        }

        errors.dedup();
        Err(TextError::new(errors.join("; ")))
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    pub(crate) async fn log_in(&self) -> Result<(Wire, CancelToken), TextError> {
        let login = Login::new(&self.address, &self.config);
        self.backoff.admit(&login)?;
        let (mut stream, binding) = self.open().await?;

        // With these settings, tokio-postgres skips its own request for TLS, and immediately asks
        // `Borrowed` for a stream. That stream is already encrypted if the URL requires it.
        let mut config = self.config.clone();
        config.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct);
        let token = config
            .connect_raw(empty(), Borrowed::new(&mut stream, binding))
            .await
            .map(|(client, _)| client.cancel_token())
            .map_err(|error| {
                let text = describe(&error);
                if error.code() == Some(&SqlState::INVALID_PASSWORD) {
                    self.backoff.record_refusal(&login, &text);
                }
                text
            })?;

        self.backoff.record_success(&login);
        Ok((Wire::new(stream), token))
    }

    /// Runs one of the host's statements on a new connection, and then closes the connection.
    /// `None` if anything fails.
    pub(crate) async fn query(&self, text: &str, values: &[&[u8]]) -> Option<Reply> {
        let (mut wire, _) = self.log_in().await.ok()?;
        wire.execute_in_catalog(text, values);
        let reply = wire.run().await;

        wire.request_close().await;
        wire.is_closed().await;
        reply.ok()
    }

    /// Asks the server to cancel a statement. Returns whether the server was reachable.
    pub(crate) async fn cancel(&self, token: &CancelToken) -> bool {
        let request = async {
            let (mut stream, binding) = self.open().await.ok()?;
            token.cancel_query_raw(empty(), Borrowed::new(&mut stream, binding)).await.ok()?;
            // The server's only answer is to close the connection.
            let _ = stream.read_u8().await;
            Some(())
        };
        matches!(timeout(ANSWER_TIMEOUT, request).await, Ok(Some(())))
    }

    async fn open(&self) -> Result<(Stream, ChannelBinding), TextError> {
        let open = async {
            let socket = self.address.connect().await?;
            match self.config.get_ssl_mode() {
                SslMode::Disable => Ok((socket, ChannelBinding::none())),
                _ => self.encrypt(socket).await,
            }
        };
        open.await.map_err(|error| with_advice(error.to_string()))
    }

    async fn encrypt(&self, mut socket: Stream) -> io::Result<(Stream, ChannelBinding)> {
        let mut request = BytesMut::new();
        frontend::ssl_request(&mut request);
        socket.write_all(&request).await?;
        if socket.read_u8().await? != b'S' {
            return Err(io::Error::other("server does not support TLS"));
        }

        let tls = MakeTlsConnect::<Stream>::make_tls_connect(&mut self.tls.clone(), &self.name);
        let stream = tls.map_err(io::Error::other)?.connect(socket).await?;
        let binding = stream.channel_binding();
        Ok((Box::new(stream), binding))
    }
}

/// Lends our stream to tokio-postgres, by posing as its TLS connector and as the stream that the
/// handshake returns.
struct Borrowed<'a> {
    stream: &'a mut Stream,
    binding: Mutex<Option<ChannelBinding>>,
    bytes_read: usize,
}

impl<'a> Borrowed<'a> {
    fn new(stream: &'a mut Stream, binding: ChannelBinding) -> Self {
        Self { stream, binding: Mutex::new(Some(binding)), bytes_read: 0 }
    }
}

impl TlsConnect<Empty> for Borrowed<'_> {
    type Stream = Self;
    type Error = Infallible;
    type Future = Ready<Result<Self, Infallible>>;

    fn connect(self, _: Empty) -> Self::Future {
        ready(Ok(self))
    }
}

impl TlsStream for Borrowed<'_> {
    fn channel_binding(&self) -> ChannelBinding {
        self.binding.lock().take().unwrap_or_else(ChannelBinding::none)
    }
}

impl AsyncRead for Borrowed<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.bytes_read > MAX_LOGIN_BYTES {
            let text = "the server sent more than 1 MiB at login; check the role's settings";
            return Poll::Ready(Err(io::Error::other(text)));
        }

        let before = buffer.filled().len();
        ready!(Pin::new(&mut *self.stream).poll_read(context, buffer))?;
        self.bytes_read += buffer.filled().len() - before;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Borrowed<'_> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_shutdown(context)
    }
}
