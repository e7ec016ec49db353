//! Signs in and opens a connection.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use pumphouse_broker_common::ErrorKind;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::Field::{Binary, Map, Null, Symbol, Text, Uint};
use super::frame::{self, INCOMING_FRAME_BYTES, MAX_FRAME_BYTES, OPEN, SASL_INIT};
use super::{Error, Field, Value};

const SASL_HEADER: [u8; 8] = *b"AMQP\x03\x01\x00\x00";
const AMQP_HEADER: [u8; 8] = *b"AMQP\x00\x01\x00\x00";
const READ_BYTES: usize = 64 << 10;
/// The limits of the time between our heartbeats.
const MIN_HEARTBEAT: Duration = Duration::from_millis(100);
const MAX_HEARTBEAT: Duration = Duration::from_secs(15);

/// A TCP connection, with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// How the host signs in.
pub(crate) enum Login {
    Password { username: String, password: String },
    Certificate,
    Anonymous,
}

impl Login {
    /// The name of the SASL mechanism, and the credentials to send with it.
    pub(crate) fn to_sasl(&self) -> (&'static str, String) {
        match self {
            Self::Password { username, password } => ("PLAIN", format!("\0{username}\0{password}")),
            Self::Certificate => ("EXTERNAL", String::new()),
            Self::Anonymous => ("ANONYMOUS", String::new()),
        }
    }
}

/// The node that a connection leads to.
pub(crate) struct Node {
    /// The index of its address.
    pub(crate) index: usize,
    /// The index of the address that new connections try first.
    pub(crate) preferred: Arc<AtomicUsize>,
}

impl Node {
    /// Makes new connections try the next node first. Does nothing if they have already moved on
    /// from this node.
    pub(super) fn avoid(&self) {
        let Self { index, preferred } = self;
        let _ = preferred.compare_exchange(*index, index + 1, Ordering::Relaxed, Ordering::Relaxed);
    }
}

/// An open connection.
pub(crate) struct Transport {
    pub(super) node: Node,
    pub(super) stream: Box<dyn Stream>,
    /// The bytes that we have read, but not yet taken as a frame.
    pub(super) input: BytesMut,
    /// The largest frame that RabbitMQ accepts.
    pub(super) max_frame_bytes: usize,
    /// How often RabbitMQ must hear from us.
    pub(super) heartbeat: Duration,
    /// The connection is dead if RabbitMQ is silent for this long.
    pub(super) max_silence: Duration,
}

impl Transport {
    pub(crate) async fn open(
        node: Node,
        stream: Box<dyn Stream>,
        login: &Login,
        virtual_host: &str,
        max_silence: Duration,
    ) -> Result<Self, Error> {
        let input = BytesMut::new();
        let mut transport =
            Self { node, stream, input, max_frame_bytes: 0, heartbeat: MAX_HEARTBEAT, max_silence };

        transport.sign_in(login).await?;
        transport.exchange_open(virtual_host).await?;
        Ok(transport)
    }

    async fn sign_in(&mut self, login: &Login) -> Result<(), Error> {
        let (mechanism, response) = login.to_sasl();
        let who = match login {
            Login::Password { username, .. } => &format!("the password of {username}"),
            Login::Certificate => "the certificate's user",
            Login::Anonymous => "an anonymous login",
        };
        let denied = |text| Err(Error::new(ErrorKind::Denied, text));

        self.exchange_header(SASL_HEADER).await?;
        let offer = self.read_frame().await?;
        let [mechanisms] = performative(&offer)?.fields();
        if !mechanisms.items().any(|offered| offered.text() == Some(mechanism)) {
            let advice = "set `username` and `password`, or change its `auth_mechanisms`";
            return denied(format!("the server doesn't offer the login {mechanism}; {advice}"));
        }

        self.send(SASL_INIT, &[Symbol(mechanism), Binary(response.as_bytes())]).await?;
        let outcome = self.read_frame().await?;
        let [code] = performative(&outcome)?.fields();
        if code.integer() != Some(0) {
            return denied(format!("the server refused {who}; check `username` and `password`"));
        }
        Ok(())
    }

    async fn exchange_open(&mut self, virtual_host: &str) -> Result<(), Error> {
        // We ask RabbitMQ for a heartbeat at least this often. The time is a fraction of
        // `max_silence`, so several heartbeats must be missing before we give up on the connection.
        let idle_millis = (self.max_silence / 4).as_millis().clamp(1_000, 60_000) as u32;
        let hostname = format!("vhost:{virtual_host}");
        let properties = Map(&[(Symbol("product"), Text("Pumphouse"))]);
        let mut open = vec![Text("pumphouse"), Text(&hostname), Uint(INCOMING_FRAME_BYTES), Null];
        open.extend([Uint(idle_millis), Null, Null, Null, Null, properties]);

        self.exchange_header(AMQP_HEADER).await?;
        self.send(OPEN, &open).await?;
        // RabbitMQ refuses a virtual host without saying why.
        let refused = || {
            Error::unavailable(format!(
                "the server closed the connection after the login; check that virtual host {virtual_host} exists, and that the user has permissions in it"
            ))
        };
        let answer = self.read_frame().await.map_err(|_| refused())?;
        let answer = performative(&answer)?;
        if answer.descriptor != Some(OPEN) {
            return Err(refused());
        }

        let [_, _, max_frame_bytes, _, idle_millis] = answer.fields();
        self.max_frame_bytes =
            max_frame_bytes.integer().unwrap_or(usize::MAX).clamp(512, MAX_FRAME_BYTES as usize);
        if let Some(millis @ 1..) = idle_millis.integer::<u64>() {
            self.heartbeat = Duration::from_millis(millis / 2).clamp(MIN_HEARTBEAT, MAX_HEARTBEAT);
        }
        Ok(())
    }

    async fn exchange_header(&mut self, header: [u8; 8]) -> Result<(), Error> {
        // Ignore a failed write, because the read below then fails with a better error. For
        // example, TLS reports a refused client certificate only on a read.
        let _ = self.write(&header).await;
        let mut answer = [0; 8];
        let problem = match self.stream.read_exact(&mut answer).await {
            Ok(_) if answer == header => return Ok(()),
            Ok(_) => "the server doesn't speak AMQP 1.0".to_owned(),
            Err(error) => format!("the server closed the connection ({error})"),
        };
        let advice = "check that it is RabbitMQ 4, and whether this port needs `tls`";
        Err(Error::unavailable(format!("{problem}; {advice}")))
    }

    async fn send(&mut self, performative: u64, fields: &[Field<'_>]) -> Result<(), Error> {
        let mut bytes = Vec::new();
        frame::write(&mut bytes, performative, fields, &[]);
        self.write(&bytes).await
    }

    async fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.stream.write_all(bytes).await.map_err(io_error)?;
        self.stream.flush().await.map_err(io_error)
    }

    async fn read_frame(&mut self) -> Result<Bytes, Error> {
        read_frame(&mut self.stream, &mut self.input).await
    }
}

/// Returns the next frame that isn't a heartbeat.
pub(super) async fn read_frame(
    stream: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
) -> Result<Bytes, Error> {
    loop {
        match frame::take(input)? {
            Some(frame) if !frame.is_empty() => return Ok(frame),
            Some(_) => {}
            None => read_more(stream, input).await?,
        }
    }
}

/// Appends the next bytes from the stream to `input`. Cancel-safe.
pub(super) async fn read_more(
    stream: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
) -> Result<(), Error> {
    input.reserve(READ_BYTES);
    match stream.read_buf(input).await.map_err(io_error)? {
        0 => Err(Error::unavailable("the server closed the connection")),
        _ => Ok(()),
    }
}

pub(super) fn performative(mut frame: &[u8]) -> Result<Value<'_>, Error> {
    Value::take(&mut frame).ok_or_else(frame::invalid)
}

pub(crate) fn io_error(error: io::Error) -> Error {
    Error::unavailable(error.to_string())
}
