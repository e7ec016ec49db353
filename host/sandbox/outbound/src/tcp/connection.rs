//! One TCP connection of a guest, from the request for its socket until it fails or closes.

use std::future::poll_fn;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, Waker, ready};
use std::time::Instant;

use parking_lot::Mutex;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::tcp_rule::join_host_port;
use pumphouse_protocol::common::escape;
use pumphouse_protocol::network::{DialError, ServerFailure};
use rustls::ClientConnection;

use super::client::TcpClient;
use super::stream::Stream;
use super::types::{Direction, Failure, FailureKind, TlsOptions};
use crate::dialer::Socket;
use crate::log::{MIN_TIMEOUT, RequestLog};
use crate::traffic::Traffic;

/// The estimated memory of a connection without TLS. Each buffer counts as if it were full.
const PLAIN_MEMORY: usize = 32 * 1024;
/// The additional memory for TLS: records in both directions, and the server's certificates.
const TLS_MEMORY: usize = 256 * 1024;

const MAX_REASON_BYTES: usize = 400;
const CERTIFICATE_ADVICE: &str = "the host always verifies the server; to trust a private \
    authority, give its certificate to the client, or set `host.http.ca_file`";

pub(super) type Dial = BoxFuture<'static, Result<Socket, DialError>>;

/// What the connections of one instance share.
pub(super) struct Shared {
    pub(super) client: Arc<TcpClient>,
    pub(super) log: Arc<dyn RequestLog>,
    pub(super) traffic: Traffic,
    pub(super) last_refusal: Mutex<Option<String>>,
    /// Whether this call has tried to connect or to write.
    pub(super) is_used_by_call: AtomicBool,
}

/// A handle to a connection. `wit/deps/pumphouse-tcp.wit` describes its functions.
///
/// The non-blocking functions poll with a no-op waker, which replaces the task's waker. That is safe,
/// because only the instance's task uses the connection, and it polls again before it sleeps.
#[derive(Clone)]
pub struct TcpConnection(Arc<Mutex<ConnectionData>>);

/// What all handles to one connection share.
struct ConnectionData {
    shared: Arc<Shared>,
    host: String,
    port: u16,
    state: State,
    /// The estimated memory for TLS, in bytes. `None` before `start_tls`.
    tls_memory: Option<usize>,
    has_output_ended: bool,
    /// Whether the current call has written to it.
    is_written_by_call: bool,
    /// Whether the guest has ever read anything from it.
    has_received: bool,
    /// Whether the guest has dropped the connection. The connection stays open until it has sent
    /// the bytes that it accepted.
    is_dropped: bool,
    /// When the current call began to wait for the server. Connecting or writing sets this if it is
    /// `None`, and reading an answer clears it.
    unanswered_since: Option<Instant>,
    /// The waker of a task that waits in `ready`. It is woken when the connection is established
    /// and has sent its output. The task can't rely on the socket to wake it: while it waits to
    /// write, for example, a check for input may consume the socket's event.
    waiter: Option<Waker>,
}

enum State {
    /// Waits for the host's socket. Has a TLS session if the guest has already asked for TLS.
    Dialing(Dial, Option<Box<ClientConnection>>),
    Open(Stream),
    Failed(Failure),
    /// The guest has dropped the connection, and nothing is left to send. Or a call that used the
    /// connection has failed.
    Closed,
}

impl TcpConnection {
    /// If `dial` is an error, the connection starts as failed.
    pub(super) fn new(
        shared: Arc<Shared>,
        host: String,
        port: u16,
        dial: Result<Dial, (FailureKind, String)>,
    ) -> Self {
        let mut connection = ConnectionData {
            shared,
            host,
            port,
            state: State::Closed,
            tls_memory: None,
            has_output_ended: false,
            is_written_by_call: false,
            has_received: false,
            is_dropped: false,
            unanswered_since: Some(Instant::now()),
            waiter: None,
        };
        match dial {
            Ok(dial) => connection.state = State::Dialing(dial, None),
            Err((kind, problem)) => connection.fail(kind, &problem),
        }

        // Asks the host for the socket now. The request names the current call, so it must be sent
        // before that call ends.
        connection.advance();
        Self(Arc::new(Mutex::new(connection)))
    }

    /// Whether the connection and its handshake are complete.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn is_established(&self) -> Result<bool, Failure> {
        let mut connection = self.0.lock();
        connection.advance();
        match &connection.state {
            State::Dialing(..) => Ok(false),
            State::Open(stream) => Ok(stream.is_established()),
            State::Failed(failure) => Err(failure.clone()),
            State::Closed => Ok(true),
        }
    }

    /// Starts a TLS handshake. If it fails, `is_established`, `read` and `write` return the
    /// failure.
    pub fn start_tls(&self, options: &TlsOptions) {
        self.0.lock().start_tls(options);
    }

    /// Returns the bytes that have arrived, or `None` at the end.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn read(&self, max_length: usize) -> Result<Option<Vec<u8>>, Failure> {
        let mut connection = self.0.lock();
        connection.check(Direction::Read);
        let bytes = match &mut connection.state {
            State::Dialing(..) => Some(Vec::new()),
            State::Open(stream) => stream.take_input(max_length),
            State::Failed(failure) => return Err(failure.clone()),
            State::Closed => None,
        };
        if bytes.as_ref().is_none_or(|bytes| !bytes.is_empty()) {
            connection.unanswered_since = None;
            connection.has_received = true;
        }
        connection.shared.traffic.add_received(bytes.as_ref().map_or(0, Vec::len));
        Ok(bytes)
    }

    /// Accepts as many bytes as it can without waiting, and returns their number.
    ///
    /// # Errors
    /// The connection has failed or is closed.
    pub fn write(&self, bytes: &[u8]) -> Result<usize, Failure> {
        self.0.lock().write(bytes)
    }

    /// Tells the server that nothing follows the accepted bytes.
    pub fn end_output(&self) {
        self.0.lock().end_output();
    }

    /// Whether reading or writing would transfer bytes, fail or report the end.
    pub fn is_ready(&self, direction: Direction) -> bool {
        self.0.lock().check(direction)
    }

    /// Waits until [`Self::is_ready`]. Cancel-safe.
    pub async fn ready(&self, direction: Direction) {
        poll_fn(|cx| {
            let mut connection = self.0.lock();
            let result = connection.poll_ready(cx, Some(direction));
            if result.is_pending() && !connection.is_ready(None) {
                connection.waiter = Some(cx.waker().clone());
            }
            result
        })
        .await;
    }

    /// Call this when the guest drops the connection. The socket stays open until it has sent the
    /// bytes that `write` has accepted.
    pub fn close(&self) {
        let mut connection = self.0.lock();
        connection.report_if_silent();
        connection.is_dropped = true;
        connection.end_output();
        if !connection.has_unsent_data() {
            connection.state = State::Closed;
        }
    }

    /// Forgets the previous call's unanswered writes. Otherwise the idle time between calls would
    /// count as waiting for the server, and be logged as a timeout.
    pub(super) fn begin_call(&self) {
        let mut connection = self.0.lock();
        connection.unanswered_since = None;
        connection.is_written_by_call = false;
    }

    /// Closes the connection if the current call may have left a reply or a transaction in it. That
    /// isn't the case if the server never answers, as with syslog. To the guest, it looks as if the
    /// server had closed the connection.
    pub(super) fn close_if_used_by_call(&self) {
        let mut connection = self.0.lock();
        let is_used = connection.is_written_by_call && connection.has_received;
        if is_used && matches!(connection.state, State::Open(_)) {
            connection.state = State::Closed;
        }
    }

    pub(super) fn report_if_silent(&self) {
        self.0.lock().report_if_silent();
    }

    /// Connects and sends while the guest does something else.
    pub(super) fn poll_background(&self, cx: &mut Context<'_>) {
        let _ = self.0.lock().poll_ready(cx, None);
    }

    pub(super) fn has_unsent_data(&self) -> bool {
        self.0.lock().has_unsent_data()
    }

    /// Estimates the host's memory for the connection, in bytes. `None` if it has ended.
    pub(super) fn memory(&self) -> Option<usize> {
        let connection = self.0.lock();
        match connection.state {
            State::Failed(_) | State::Closed => None,
            _ => Some(PLAIN_MEMORY + connection.tls_memory.unwrap_or(0)),
        }
    }
}

impl ConnectionData {
    fn start_tls(&mut self, options: &TlsOptions) {
        self.shared.is_used_by_call.store(true, Relaxed);
        if matches!(self.state, State::Failed(_)) {
            return;
        }
        if self.tls_memory.is_some() {
            return self.fail(FailureKind::Tls, "already has TLS");
        }
        let session = match self.shared.client.new_session(&self.host, options) {
            Ok(session) => session,
            Err(error) => return self.fail(FailureKind::Tls, &format!("can't start TLS: {error}")),
        };

        let texts = options.certificate_authorities.iter().chain(&options.identity);
        self.tls_memory = Some(TLS_MEMORY + texts.map(String::len).sum::<usize>());
        match &mut self.state {
            State::Dialing(_, waiting) if !self.has_output_ended => *waiting = Some(session),
            State::Open(stream) if !self.has_output_ended => stream.start_tls(session),
            _ => self.fail(FailureKind::Reset, "is closed"),
        }
        self.advance();
    }

    fn write(&mut self, bytes: &[u8]) -> Result<usize, Failure> {
        self.shared.is_used_by_call.store(true, Relaxed);
        self.advance();
        let result = match &mut self.state {
            State::Failed(failure) => return Err(failure.clone()),
            State::Dialing(..) => Ok(0),
            State::Open(stream) if !self.has_output_ended => stream.write(bytes),
            _ => return Err(self.new_failure(FailureKind::Reset, "is closed")),
        };

        let accepted = result.map_err(|error| self.fail_with(&error))?;
        self.is_written_by_call = true;
        self.unanswered_since.get_or_insert_with(Instant::now);
        self.shared.traffic.add_sent(accepted);
        Ok(accepted)
    }

    fn end_output(&mut self) {
        self.has_output_ended = true;
        if let State::Open(stream) = &mut self.state {
            stream.end_output();
        }
        self.advance();
    }

    fn has_unsent_data(&self) -> bool {
        matches!(&self.state, State::Open(stream) if stream.has_unsent_data())
    }

    /// Whether the guest can read or write without waiting. If `direction` is `None`, returns
    /// whether the connection is established and has sent its output. A failed or closed connection
    /// is always ready.
    fn is_ready(&self, direction: Option<Direction>) -> bool {
        match &self.state {
            State::Dialing(..) => false,
            State::Open(stream) => stream.is_ready(direction),
            State::Failed(_) | State::Closed => true,
        }
    }

    /// Makes progress without blocking, and returns whether the direction is ready.
    fn check(&mut self, direction: Direction) -> bool {
        if self.is_dropped {
            return true;
        }

        self.advance();
        if direction == Direction::Read
            && let State::Open(stream) = &mut self.state
            && let Err(error) = stream.check_input()
        {
            self.fail_with(&error);
        }
        self.wake_waiter();
        self.is_ready(Some(direction))
    }

    /// Continues to connect and to send, without blocking.
    fn advance(&mut self) {
        let _ = self.poll_ready(&mut Context::from_waker(Waker::noop()), None);
    }

    fn poll_ready(&mut self, cx: &mut Context<'_>, direction: Option<Direction>) -> Poll<()> {
        let result = self.poll_state(cx, direction);
        self.wake_waiter();
        result
    }

    fn wake_waiter(&mut self) {
        if self.is_ready(None)
            && let Some(waiter) = self.waiter.take()
        {
            waiter.wake();
        }
    }

    fn poll_state(&mut self, cx: &mut Context<'_>, direction: Option<Direction>) -> Poll<()> {
        if let State::Dialing(dial, session) = &mut self.state {
            let socket = ready!(dial.as_mut().poll(cx));
            let session = session.take();
            self.finish_dial(socket, session);
        }

        if let State::Open(stream) = &mut self.state
            && let Err(error) = ready!(stream.poll_ready(cx, direction))
        {
            self.fail_with(&error);
        }
        if self.is_dropped && !self.has_unsent_data() {
            self.state = State::Closed;
        }
        Poll::Ready(())
    }

    fn finish_dial(
        &mut self,
        socket: Result<Socket, DialError>,
        session: Option<Box<ClientConnection>>,
    ) {
        match socket.and_then(|socket| Stream::new(socket).map_err(|_| DialError::Unavailable)) {
            Ok(mut stream) => {
                if let Some(session) = session {
                    stream.start_tls(session);
                }
                if self.has_output_ended {
                    stream.end_output();
                }
                self.state = State::Open(stream);
            }
            Err(error) => {
                let (kind, problem) = self.shared.client.explain(&error, &self.host, self.port);
                self.report_server(kind);
                self.fail(kind, &problem);
            }
        }
    }

    fn fail(&mut self, kind: FailureKind, problem: &str) {
        let failure = self.new_failure(kind, problem);
        if kind == FailureKind::Denied {
            self.shared.log.log_refusal(&failure.message);
            *self.shared.last_refusal.lock() = Some(failure.message.clone());
        }
        self.state = State::Failed(failure);
    }

    fn fail_with(&mut self, error: &io::Error) -> Failure {
        // Limit the error's length, because it can list all names in the server's certificate.
        let reason = escape(&error.to_string(), MAX_REASON_BYTES);
        let failure = match error.get_ref().and_then(|it| it.downcast_ref::<rustls::Error>()) {
            Some(rustls::Error::InvalidCertificate(_)) => {
                let problem = format!("failed: {reason}; {CERTIFICATE_ADVICE}");
                self.new_failure(FailureKind::Certificate, &problem)
            }
            Some(_) => self.new_failure(FailureKind::Tls, &format!("has a TLS error: {reason}")),
            None => self.new_failure(FailureKind::Reset, &format!("broke: {reason}")),
        };
        self.report_server(failure.kind);
        self.state = State::Failed(failure.clone());
        failure
    }

    /// Reports a timeout if the server has sent nothing for a while. Call it when the guest gives up.
    fn report_if_silent(&mut self) {
        let is_overdue = self.unanswered_since.take().is_some_and(|it| it.elapsed() >= MIN_TIMEOUT);
        // Check the socket first: the server may have answered, although the guest never read that.
        if is_overdue && !self.check(Direction::Read) {
            self.report_server(FailureKind::Timeout);
        }
    }

    /// Logs a failure that is the server's fault. Ignores a reset, because servers and routers
    /// routinely end idle connections.
    fn report_server(&self, kind: FailureKind) {
        let failure = match kind {
            FailureKind::Dns => ServerFailure::Lookup,
            FailureKind::Refused => ServerFailure::Refused,
            FailureKind::Unreachable => ServerFailure::Unreachable,
            FailureKind::Timeout => ServerFailure::Timeout,
            FailureKind::Certificate | FailureKind::Tls => ServerFailure::Tls,
            FailureKind::Denied | FailureKind::Limit | FailureKind::Reset => return,
        };
        self.shared.log.log_failure(&describe_server(&self.host, self.port), failure);
    }

    fn new_failure(&self, kind: FailureKind, problem: &str) -> Failure {
        let server = describe_server(&self.host, self.port);
        Failure { kind, message: format!("the connection to {server} {problem}") }
    }
}

/// Returns `host:port` for errors and logs, or only the port if the host is malformed. A malformed
/// host may be a part of a secret URL, and logs mask only whole secrets.
fn describe_server(host: &str, port: u16) -> String {
    let is_name = host.chars().all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it));
    if is_name || host.parse::<IpAddr>().is_ok() {
        join_host_port(host, port)
    } else {
        format!("port {port}")
    }
}
