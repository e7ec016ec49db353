//! The core of the RocketMQ test proxy: forwards frames between clients and one server, and applies
//! the test's rules for faults.

use std::collections::HashMap;
use std::io::{Error, ErrorKind, Result};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex as Lock, MutexGuard};
use tokio::io::{ReadHalf, WriteHalf, split};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::call::Answer;
use super::frame::{Frame, Header};
use super::protocol::{Edit, Fault, Remoting, Request};
use crate::proxy::{Action, Connection, InFlight, Serve, Traffic};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of requests on a connection that wait for an answer. The connection closes if
/// there are more.
const MAX_PENDING: usize = 16_384;

/// The state of one server's proxy, shared by its connections.
pub(super) struct Forwarder {
    /// The server's address, `HOST:PORT`.
    upstream: String,
    /// The addresses to replace in answers, each with its replacement. Both include their JSON
    /// quotes.
    addresses: Vec<(String, String)>,
    traffic: Arc<Traffic<Remoting>>,
}

impl Forwarder {
    pub(super) fn new(
        upstream: String,
        addresses: Vec<(String, String)>,
        traffic: Arc<Traffic<Remoting>>,
    ) -> Self {
        let quoted = |address| format!("\"{address}\"");
        let addresses = addresses.into_iter().map(|(from, to)| (quoted(from), quoted(to)));
        let addresses = addresses.collect();
        Self { upstream, addresses, traffic }
    }

    /// Replaces the servers' addresses in the body of an answer. Works on the text, because the
    /// body isn't valid JSON: some keys are numbers.
    fn replace_addresses(&self, body: Bytes) -> Bytes {
        let Ok(text) = std::str::from_utf8(&body) else { return body };
        if !self.addresses.iter().any(|(from, _)| text.contains(from)) {
            return body;
        }
        let replaced = self.addresses.iter();
        let replaced = replaced.fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
        replaced.into()
    }
}

impl Serve for Forwarder {
    /// Each client connection has its own connection to the server, and both end together.
    async fn serve(self: Arc<Self>, connection: Connection) {
        let connecting = timeout(CONNECT_TIMEOUT, TcpStream::connect(&self.upstream)).await;
        let Ok(Ok(server)) = connecting else { return };
        // Turns off Nagle's algorithm, which would hold back a small frame until the previous one
        // is acknowledged.
        let _ = server.set_nodelay(true);
        let (from_client, to_client) = split(connection);
        let (from_server, to_server) = server.into_split();
        let link = Link {
            forwarder: self,
            to_client: Mutex::new(to_client),
            to_server: Mutex::new(to_server),
            pending: Lock::default(),
        };
        // Either direction ends when one side closes its connection, or a rule does. The other is
        // then dropped too.
        tokio::select! {
            _ = link.forward_requests(from_client) => {}
            _ = link.forward_responses(from_server) => {}
        }
    }
}

/// The action for the answer to a request.
enum ResponseAction {
    Pass,
    Lose,
    Rewrite(Arc<Edit>, Request),
}

struct Pending {
    on_response: ResponseAction,
    _in_flight: InFlight<Remoting>,
}

struct Link {
    forwarder: Arc<Forwarder>,
    to_client: Mutex<WriteHalf<Connection>>,
    to_server: Mutex<OwnedWriteHalf>,
    /// Requests that wait for an answer, by their number.
    pending: Lock<HashMap<i32, Pending>>,
}

impl Link {
    /// Forwards the client's frames until the client closes the connection or a rule does.
    async fn forward_requests(&self, mut client: ReadHalf<Connection>) -> Result<()> {
        while let Some(frame) = Frame::read(&mut client).await? {
            let header = frame.header()?;
            if header.is_answer() {
                frame.write(&mut *self.to_server.lock().await).await?;
            } else {
                self.apply_action(frame, &header).await?;
            }
        }
        Ok(())
    }

    async fn apply_action(&self, frame: Frame, header: &Header) -> Result<()> {
        let request = Request { code: header.code, fields: header.fields.clone() };
        let (in_flight, action) = self.forwarder.traffic.begin(request.code, &request);
        let on_response = match action {
            Some(Action::DropBefore) => return Ok(()),
            Some(Action::Other(Fault::CloseBefore)) => return Err(closed()),
            Some(Action::Other(Fault::Answer { code, remark })) => {
                return self.answer(header, code, &remark).await;
            }
            Some(Action::DropAfter) => ResponseAction::Lose,
            Some(Action::Other(Fault::Rewrite(edit))) => ResponseAction::Rewrite(edit, request),
            None => ResponseAction::Pass,
        };
        self.add_pending(header, on_response, in_flight)?;
        frame.write(&mut *self.to_server.lock().await).await
    }

    /// Remembers what to do with the request's answer. A one-way request has no answer, so it isn't
    /// remembered.
    fn add_pending(
        &self,
        header: &Header,
        on_response: ResponseAction,
        in_flight: InFlight<Remoting>,
    ) -> Result<()> {
        let mut pending = self.pending();
        if pending.len() >= MAX_PENDING {
            return Err(closed());
        }
        if !header.is_one_way() {
            pending.insert(header.opaque, Pending { on_response, _in_flight: in_flight });
        }
        Ok(())
    }

    async fn answer(&self, header: &Header, code: i32, remark: &str) -> Result<()> {
        if header.is_one_way() {
            return Ok(());
        }
        let answer = Frame::new(&Header::answer(code, header.opaque, remark), Bytes::new());
        answer.write(&mut *self.to_client.lock().await).await
    }

    /// Forwards the server's frames until the server closes the connection.
    async fn forward_responses(&self, mut server: OwnedReadHalf) -> Result<()> {
        while let Some(frame) = Frame::read(&mut server).await? {
            let header = frame.header()?;
            if header.is_answer() {
                self.forward_response(frame, header).await?;
            } else {
                frame.write(&mut *self.to_client.lock().await).await?;
            }
        }
        Ok(())
    }

    async fn forward_response(&self, mut frame: Frame, header: Header) -> Result<()> {
        let pending = self.pending().remove(&header.opaque);
        frame.body = self.forwarder.replace_addresses(frame.body);
        match pending.as_ref().map(|pending| &pending.on_response) {
            Some(ResponseAction::Lose) => return Ok(()),
            Some(ResponseAction::Rewrite(edit, request)) => {
                frame = rewrite(frame, header, request, edit.as_ref());
            }
            Some(ResponseAction::Pass) | None => {}
        }
        frame.write(&mut *self.to_client.lock().await).await
    }

    fn pending(&self) -> MutexGuard<'_, HashMap<i32, Pending>> {
        self.pending.lock()
    }
}

fn rewrite(frame: Frame, header: Header, request: &Request, edit: &Edit) -> Frame {
    let Header { code, opaque, flag, remark, fields } = header;
    let mut answer = Answer { code, remark, fields, body: frame.body };
    edit(request, &mut answer);
    let Answer { code, remark, fields, body } = answer;
    Frame::new(&Header { code, opaque, flag, remark, fields }, body)
}

fn closed() -> Error {
    Error::new(ErrorKind::ConnectionAborted, "closed by rule, or for too many requests")
}
