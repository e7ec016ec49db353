//! Handles what a worker sends. The worker may be compromised.
//!
//! An event names no tenant, handler or database, only ids. The host looks them up in the tables of
//! this worker, so an event can reach only what the host has given to it.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::FaultKind;
use pumphouse_contract::ports::{Operation, OperationResult, Statement};
use pumphouse_http::{FAILURE_KINDS, HttpClient, Socket, SocketRequest};
use tokio::io::BufReader;
use tokio::net::unix::ReadHalf;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::yield_now;
use tokio_util::task::JoinMap;

use super::connection::{BUFFER_BYTES, Frame, read_event_frame, write_frames};
use super::process::{Exit, Launched};
use super::socket::WorkerSocket;
use super::worker::{OpenCall, Worker};
use crate::executor::LoadError;
use crate::protocol::{
    Answer, Command, Event, FaultData, Id, Reply, Request, SpanOperation, SpanResult, decode_event,
};
use crate::schedule::{CallObserver as _, Stopwatch};
use crate::tenant::MAX_LINE_BYTES;
use crate::text::escape;

/// With this many unwritten replies, the host stops reading. An honest worker asks for at most 1,024
/// connections at a time.
const MAX_OPEN_REQUESTS: usize = 2_048;
const MAX_HOST_NAME_BYTES: usize = 255;
const MAX_DIAL_TIME: Duration = Duration::from_secs(300);

/// How long the host works on one worker's events before other tasks get the thread.
const TIME_SLICE: Duration = Duration::from_micros(500);

/// No honest worker sends this event.
struct Violation;

struct Reader<'a> {
    worker: &'a Arc<Worker>,
    /// By the id of their request.
    connections: JoinMap<Id, ()>,
}

/// Exchanges frames until the worker ends. Returns its processor time since the last check.
pub(super) async fn serve(
    worker: &Arc<Worker>,
    launched: Launched,
    frames: mpsc::UnboundedReceiver<Frame>,
) -> (Exit, Duration) {
    let Launched { process, mut socket } = launched;
    let (input, output) = socket.split();
    let result = tokio::select! {
        () = worker.stop.cancelled() => Ok(()),
        result = read(worker, input) => result,
        result = write_frames(output, frames) => result,
    };

    worker.finish(process, result).await
}

/// Reads until the socket closes. Fails with `InvalidData` if the worker breaks the protocol.
async fn read(worker: &Arc<Worker>, socket: ReadHalf<'_>) -> io::Result<()> {
    let mut input = BufReader::with_capacity(BUFFER_BYTES, socket);
    let mut reader = Reader { worker, connections: JoinMap::new() };
    let requests = Arc::new(Semaphore::new(MAX_OPEN_REQUESTS));
    let mut used = Duration::ZERO;

    loop {
        let permit = requests.clone().acquire_owned().await.map_err(io::Error::other)?;
        let frame = read_event_frame(&mut input).await?;

        let stopwatch = Stopwatch::start();
        let event = decode_event(&frame).ok_or(Violation);
        let result = event.and_then(|event| reader.handle(event, permit));
        result.map_err(|Violation| io::ErrorKind::InvalidData)?;

        used += stopwatch.elapsed();
        if used > TIME_SLICE {
            worker.state.lock().host_cpu += std::mem::take(&mut used);
            yield_now().await;
        }
    }
}

impl Reader<'_> {
    /// Events for a call that the host has cancelled are ignored, because they may have been on their
    /// way.
    fn handle(&mut self, event: Event, permit: OwnedSemaphorePermit) -> Result<(), Violation> {
        match event {
            Event::Ready(_) => return Err(Violation),
            Event::Created(id, result) => self.finish_creation(id, result)?,
            Event::Finished(id, answer) => self.finish_call(id, answer)?,
            Event::Request(id, request) => self.serve(id, request, permit)?,
            Event::Disconnect(id) => drop(self.connections.abort(&id)),
            Event::Log(call, entry) => {
                if let Some(log) = self.with_call(call, |call| Some(call.log.clone()))? {
                    log.write(entry);
                }
            }
            Event::EndSpan { call, span, result } => {
                let span = self.with_call(call, |call| call.spans.remove(&span))?;
                if let Some((span, result)) = span.zip(result) {
                    span.end(to_operation_result(&result));
                }
            }
            Event::Waiting { in_host_call, is_late } => {
                let mut state = self.worker.state.lock();
                let calls = in_host_call.min(state.watchdog.tasks());
                self.worker.set_in_host_call(&mut state, calls);
                if is_late {
                    self.worker.tenant.concurrency.throttle();
                }
            }
            Event::Computing { version, calls } => {
                if let Some(version) = self.worker.state.lock().objects.get(&version) {
                    version.set_computing(calls);
                }
            }
        }
        Ok(())
    }

    fn finish_creation(&self, id: Id, result: Result<(), LoadError>) -> Result<(), Violation> {
        let mut state = self.worker.state.lock();
        if state.calls.contains_key(&id) || !state.watchdog.finish_task(id) {
            return Err(Violation);
        }

        state.last_used = Instant::now();
        if let Some(creation) = state.objects.get(&id).and_then(|object| object.creation.as_ref()) {
            drop(creation.set(result.map_err(escape_error)));
        }
        Ok(())
    }

    fn finish_call(&self, id: Id, mut answer: Option<Box<Answer>>) -> Result<(), Violation> {
        let mut state = self.worker.state.lock();
        if let Some(answer) = answer.as_mut().filter(|it| it.result.is_ok())
            && state.watchdog.has_expired(id)
        {
            answer.result = Err(expired_answer());
        }
        if state.objects.contains_key(&id) || !state.watchdog.finish_task(id) {
            return Err(Violation);
        }

        state.last_used = Instant::now();
        let call = state.calls.remove(&id);
        drop(state);
        // The call's log and effects are dropped before its caller goes on.
        if let Some(caller) = call.map(|call| call.answer) {
            drop(caller.send(answer));
        }
        Ok(())
    }

    /// Returns `None` if the call was cancelled.
    fn with_call<T>(
        &self,
        id: Id,
        take: impl FnOnce(&mut OpenCall) -> Option<T>,
    ) -> Result<Option<T>, Violation> {
        let mut state = self.worker.state.lock();
        if !state.watchdog.has_task(id) {
            return Err(Violation);
        }
        Ok(state.calls.get_mut(&id).and_then(take))
    }

    fn serve(
        &mut self,
        id: Id,
        request: Request,
        permit: OwnedSemaphorePermit,
    ) -> Result<(), Violation> {
        let reply = match request {
            Request::Publish { call, destination, message } => {
                let outbox = self.with_call(call, |call| call.effects.outbox.clone())?;
                outbox.map(|outbox| Reply::Published(outbox.add(&destination, message.into())))
            }
            Request::StartSpan { call, operation } => {
                self.with_call(call, |call| start_span(call, id, &operation))?
            }
            Request::Query { call, text, parameters } => {
                let statement = Statement { text, parameters: parameters.0 };
                let queries = self.with_call(call, |call| call.queries.clone())?;
                if queries.is_some_and(|queries| queries.try_send((id, statement)).is_ok()) {
                    return Ok(());
                }
                None
            }
            Request::Dial { version, request } => {
                let state = self.worker.state.lock();
                let client = state.objects.get(&version).and_then(|version| version.http.clone());
                let may_dial = !state.calls.is_empty() && request.host.len() <= MAX_HOST_NAME_BYTES;
                drop(state);

                if may_dial && let Some(client) = client {
                    while self.connections.try_join_next().is_some() {}
                    self.connections
                        .spawn(id, dial(self.worker.clone(), client, id, request, permit));
                    return Ok(());
                }
                None
            }
        };

        let reply = Command::Reply(id, reply.unwrap_or(Reply::Refused));
        self.worker.send(Frame::new(&reply).holding(permit));
        Ok(())
    }
}

/// Connects, and keeps the connection open until the future is dropped.
async fn dial(
    worker: Arc<Worker>,
    client: Arc<HttpClient>,
    id: Id,
    mut request: SocketRequest,
    permit: OwnedSemaphorePermit,
) {
    request.timeout = request.timeout.min(MAX_DIAL_TIME);
    let frame = |reply| Frame::new(&Command::Reply(id, reply));
    let (Socket { stream, is_private, .. }, socket_permit) =
        match worker.charge(client.dial(request)).await {
            Ok(connected) => connected,
            Err(error) => return worker.send(frame(Reply::NotConnected(error)).holding(permit)),
        };

    let socket = Arc::new(WorkerSocket::new(stream, socket_permit));
    worker.state.lock().sockets.add(&socket);
    worker.send(frame(Reply::Connected { is_private }).with_file(socket.clone()).holding(permit));
    drop(client);
    let _close_on_drop = CloseGuard(worker, socket);
    pending().await
}

struct CloseGuard(Arc<Worker>, Arc<WorkerSocket>);

impl Drop for CloseGuard {
    fn drop(&mut self) {
        self.0.close_socket(&self.1);
    }
}

/// The parent limits the number of its children.
fn start_span(call: &mut OpenCall, id: Id, operation: &SpanOperation) -> Option<Reply> {
    let span = call.effects.span.as_ref()?.start_child(match operation {
        SpanOperation::Request { method, host, port } => {
            Operation::Request { method, host, port: *port }
        }
        SpanOperation::Statement(text) => Operation::Statement(text),
    })?;

    let context = span.context();
    call.spans.insert(id, span);
    Some(Reply::Span(context))
}

fn to_operation_result(result: &SpanResult) -> OperationResult<'_> {
    match result {
        SpanResult::Done => OperationResult::Done,
        SpanResult::Status(status) => OperationResult::Status(*status),
        SpanResult::SqlState(code) => OperationResult::SqlState(code),
        SpanResult::Failed(kind) => {
            let known = FAILURE_KINDS.into_iter().find(|known| known == kind);
            OperationResult::Failed(known.unwrap_or("_OTHER"))
        }
    }
}

/// An honest worker may have been frozen after its guest had answered, so the handler isn't blamed.
fn expired_answer() -> FaultData {
    FaultData {
        kind: FaultKind::Host,
        detail: "the tenant's worker sent the answer after the deadline".to_owned(),
        backtrace: Default::default(),
        last_logs: Default::default(),
    }
}

fn escape_error(mut error: LoadError) -> LoadError {
    let (LoadError::Rejected(text) | LoadError::Incompatible(text) | LoadError::Host(text)) =
        &mut error;
    *text = escape(text, MAX_LINE_BYTES);
    error
}
