//! Forwards the frames of one server's connections and applies the rules.

use std::collections::HashMap;
use std::io::{Error, ErrorKind, Result};
use std::sync::{Arc, Mutex as Lock, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{ReadHalf, WriteHalf, split};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::call::Answer;
use super::frame::{Frame, Header};
use super::request::{Request, Server, operation};
use super::rule::{Action, Edit};
use crate::faults::{Gate, InFlight, Journal, Rules, Serve, Valve};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of requests on a connection that wait for an answer. The connection closes if there are more.
const WAITING_LIMIT: usize = 16_384;

/// The maximum number of delayed frames per connection and direction. The proxy stops reading if there are more.
const DELAYED_LIMIT: usize = 1_024;

/// Rules and recorded requests, shared by all servers of a proxy.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) rules: Rules<Action, Request>,
    pub(super) journal: Arc<Journal<Request>>,
}

/// The state of one server's proxy, shared by its connections.
#[derive(Debug)]
pub(super) struct Wire {
    server: Server,
    /// `HOST:PORT`.
    upstream: String,
    /// Addresses to replace in answers, with their replacements. All are in quotes.
    addresses: Vec<(String, String)>,
    shared: Arc<Shared>,
    pub(super) valve: Arc<Valve>,
}

impl Wire {
    pub(super) fn new(
        server: Server,
        upstream: String,
        addresses: Vec<(String, String)>,
        shared: Arc<Shared>,
    ) -> Self {
        let quoted = |address| format!("\"{address}\"");
        let addresses = addresses.into_iter().map(|(from, to)| (quoted(from), quoted(to)));
        let addresses = addresses.collect();
        Self { server, upstream, addresses, shared, valve: Arc::default() }
    }

    /// Replaces the servers' addresses in the body of an answer. Works on the text, because the body isn't valid JSON:
    /// some keys are numbers.
    fn readdressed(&self, body: Bytes) -> Bytes {
        let Ok(text) = std::str::from_utf8(&body) else { return body };
        if !self.addresses.iter().any(|(from, _)| text.contains(from)) {
            return body;
        }
        let replaced = self.addresses.iter();
        let replaced = replaced.fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
        replaced.into()
    }
}

impl Serve for Wire {
    fn valve(&self) -> &Arc<Valve> {
        &self.valve
    }

    /// Each client connection has its own connection to the server, and both end together.
    async fn serve(self: Arc<Self>, gate: Gate) {
        let connecting = timeout(CONNECT_TIMEOUT, TcpStream::connect(&self.upstream)).await;
        let Ok(Ok(server)) = connecting else { return };
        // Otherwise a small frame would wait until the previous one is acknowledged.
        let _ = server.set_nodelay(true);
        let (from_client, to_client) = split(gate);
        let (from_server, to_server) = server.into_split();
        let link = Arc::new(Link {
            wire: self,
            to_client: Mutex::new(to_client),
            to_server: Mutex::new(to_server),
            waiting: Lock::default(),
        });
        // An error means that one side closed its connection, or a rule did. Both end here.
        tokio::select! {
            _ = link.up(from_client) => {}
            _ = link.down(from_server) => {}
        }
    }
}

/// The action for the answer to a request.
enum After {
    Pass,
    Lose,
    Close,
    Delay(Duration),
    Rewrite(Arc<Edit>, Box<Request>),
}

struct Waiting {
    after: After,
    _in_flight: Option<InFlight<Request>>,
}

struct Link {
    wire: Arc<Wire>,
    to_client: Mutex<WriteHalf<Gate>>,
    to_server: Mutex<OwnedWriteHalf>,
    /// Requests that wait for an answer, by their number.
    waiting: Lock<HashMap<i32, Waiting>>,
}

impl Link {
    /// Forwards the client's frames until the client closes the connection or a rule does.
    async fn up(self: &Arc<Self>, mut client: ReadHalf<Gate>) -> Result<()> {
        // Dropped at the end of this function, so delayed frames end with their connection.
        let mut delayed = JoinSet::new();
        while let Some(frame) = Frame::read(&mut client).await? {
            let header = frame.header()?;
            if header.is_answer() {
                frame.write(&mut *self.to_server.lock().await).await?;
            } else {
                self.follow(frame, &header, &mut delayed).await?;
            }
        }
        Ok(())
    }

    async fn follow(
        self: &Arc<Self>,
        frame: Frame,
        header: &Header,
        delayed: &mut JoinSet<()>,
    ) -> Result<()> {
        let request = Request::new(self.wire.server, header, &frame.body);
        let name = operation(request.code);
        let in_flight = self.wire.shared.journal.record(&name, request.kept());
        let action = self.wire.shared.rules.pick(&name, &request);
        let after = match action {
            Some(Action::DropBefore) => return Ok(()),
            Some(Action::CloseBefore) => return Err(closed()),
            Some(Action::Answer { code, remark }) => {
                return self.answer(header, code, &remark).await;
            }
            Some(Action::Hang) => return self.expect(header, After::Lose, Some(in_flight)),
            Some(Action::DropAfter) => After::Lose,
            Some(Action::CloseAfter) => After::Close,
            Some(Action::DelayAnswer(duration)) => After::Delay(duration),
            Some(Action::Rewrite(ref edit)) => After::Rewrite(edit.clone(), Box::new(request)),
            None | Some(Action::Delay(_) | Action::Twice) => After::Pass,
        };
        self.expect(header, after, Some(in_flight))?;
        match action {
            Some(Action::Delay(duration)) => self.send_later(frame, duration, delayed).await,
            Some(Action::Twice) => self.send_twice(&frame, header).await,
            _ => frame.write(&mut *self.to_server.lock().await).await,
        }
    }

    /// Remembers the action for the answer. Does nothing for a one-way request.
    fn expect(
        &self,
        header: &Header,
        after: After,
        in_flight: Option<InFlight<Request>>,
    ) -> Result<()> {
        let mut waiting = self.waiting();
        if waiting.len() >= WAITING_LIMIT {
            return Err(closed());
        }
        if !header.is_one_way() {
            waiting.insert(header.opaque, Waiting { after, _in_flight: in_flight });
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

    async fn send_later(
        self: &Arc<Self>,
        frame: Frame,
        duration: Duration,
        delayed: &mut JoinSet<()>,
    ) -> Result<()> {
        make_room(delayed).await;
        let link = self.clone();
        delayed.spawn(async move {
            sleep(duration).await;
            // If the server closed the connection, `down` notices it.
            let _ = frame.write(&mut *link.to_server.lock().await).await;
        });
        Ok(())
    }

    async fn send_twice(&self, frame: &Frame, header: &Header) -> Result<()> {
        let opaque = self.free_number();
        self.expect(&Header { opaque, ..header.clone() }, After::Lose, None)?;
        let mut server = self.to_server.lock().await;
        frame.write(&mut *server).await?;
        frame.renumbered(opaque)?.write(&mut *server).await
    }

    /// A number that no waiting request uses. Clients usually don't use negative numbers.
    fn free_number(&self) -> i32 {
        let waiting = self.waiting();
        (i32::MIN..0).find(|number| !waiting.contains_key(number)).unwrap_or(i32::MIN)
    }

    /// Forwards the server's frames until the server closes the connection or a rule does.
    async fn down(self: &Arc<Self>, mut server: OwnedReadHalf) -> Result<()> {
        let mut delayed = JoinSet::new();
        while let Some(frame) = Frame::read(&mut server).await? {
            let header = frame.header()?;
            if header.is_answer() {
                self.pass_answer(frame, header, &mut delayed).await?;
            } else {
                frame.write(&mut *self.to_client.lock().await).await?;
            }
        }
        Ok(())
    }

    async fn pass_answer(
        self: &Arc<Self>,
        mut frame: Frame,
        header: Header,
        delayed: &mut JoinSet<()>,
    ) -> Result<()> {
        let waiting = self.waiting().remove(&header.opaque);
        frame.body = self.wire.readdressed(frame.body);
        match waiting.as_ref().map(|waiting| &waiting.after) {
            Some(After::Lose) => return Ok(()),
            Some(After::Close) => return Err(closed()),
            Some(After::Delay(duration)) => {
                let duration = *duration;
                return self.answer_later(frame, duration, waiting, delayed).await;
            }
            Some(After::Rewrite(edit, request)) => {
                frame = rewritten(frame, header, request, edit.as_ref());
            }
            Some(After::Pass) | None => {}
        }
        frame.write(&mut *self.to_client.lock().await).await
    }

    async fn answer_later(
        self: &Arc<Self>,
        frame: Frame,
        duration: Duration,
        waiting: Option<Waiting>,
        delayed: &mut JoinSet<()>,
    ) -> Result<()> {
        make_room(delayed).await;
        let link = self.clone();
        delayed.spawn(async move {
            sleep(duration).await;
            // If the client closed the connection, `up` notices it.
            let _ = frame.write(&mut *link.to_client.lock().await).await;
            drop(waiting);
        });
        Ok(())
    }

    fn waiting(&self) -> MutexGuard<'_, HashMap<i32, Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn rewritten(frame: Frame, header: Header, request: &Request, edit: &Edit) -> Frame {
    let Header { code, opaque, flag, remark, fields } = header;
    let mut answer = Answer { code, remark, fields, body: frame.body };
    edit(request, &mut answer);
    let Answer { code, remark, fields, body } = answer;
    Frame::new(&Header { code, opaque, flag, remark, fields }, body)
}

async fn make_room(delayed: &mut JoinSet<()>) {
    while delayed.try_join_next().is_some() {}
    if delayed.len() >= DELAYED_LIMIT {
        delayed.join_next().await;
    }
}

fn closed() -> Error {
    Error::new(ErrorKind::ConnectionAborted, "closed by rule, or for too many requests")
}
