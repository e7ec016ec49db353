//! Checks and handles every event that a worker sends to the host. A worker may be compromised.
//!
//! An event names no tenant, handler or database, only ids. The host looks them up in the tables of
//! this worker, so an event can reach only what the host has given to that worker. The receiver of
//! a request then checks its content: `tenant/call_log.rs` for a log line, `dial.rs` and the crate
//! `net` for a connection, the crate `sql` for a statement, `identity/on_demand.rs` for a token,
//! and the call's outbox for a published message.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use pumphouse_contract::batch::check_length;
use pumphouse_contract::hold::{MAX_HOLD, MIN_HOLD};
use pumphouse_contract::ports::{Operation, OperationResult, Statement};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{
    BatchReport, CallReport, CallUsage, Fault, FaultKind, Outcome, Outgoing, Rejection,
};
use pumphouse_protocol::common::{Stopwatch, escape};
use pumphouse_protocol::network::FAILURE_KINDS;
use pumphouse_protocol::{
    Answer, Command, Event, FaultData, Id, Lines, LoadError, MAX_LINE_BYTES, MAX_RESULT_BYTES,
    MAX_TAIL_LINE_BYTES, Publication, Reply, Request, SpanOperation, SpanResult, decode_event,
};
use tokio::io::BufReader;
use tokio::net::unix::ReadHalf;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::yield_now;

use super::connection::{BUFFER_BYTES, Frame, read_event_frame, write_frames};
use super::dial::Connections;
use super::launcher::Launched;
use super::process::Exit;
use super::state::{MemoryRequest, OpenCall};
use super::worker::Worker;
use crate::identity::TokenQueue;

/// While this many requests await their replies, the host stops reading events. An honest worker
/// stays below it: it asks for at most 1,024 connections for HTTP at a time, and 768 for TCP.
const MAX_OPEN_REQUESTS: usize = 2_048;
const MAX_HOST_NAME_BYTES: usize = 255;
/// A larger frame counts towards its tenant's memory while it is read. The host allocates the whole
/// buffer first, and the worker may never finish sending.
const LARGE_FRAME_BYTES: usize = 1 << 20;

/// How long the host works on one worker's events before other tasks get the thread.
const TIME_SLICE: Duration = Duration::from_micros(500);
/// The longest delay that a guest can express.
const MAX_DELAY: Duration = Duration::from_millis(u64::MAX);
/// Limits each count in a call's usage, so that sums of them don't overflow.
const MAX_COUNT: u64 = 1 << 36;

/// The error for an event that no honest worker sends. The host then kills the worker.
struct Violation;

struct Reader<'a> {
    worker: &'a Arc<Worker>,
    connections: Connections,
}

/// Exchanges frames with a worker until it ends. Returns how it ended, and the processor time that
/// it has used since it was last measured.
pub(super) async fn run_connection(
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
    let mut reader = Reader { worker, connections: Connections::new(worker.clone()) };
    let requests = Arc::new(Semaphore::new(MAX_OPEN_REQUESTS));
    let mut used = Duration::ZERO;

    loop {
        let permit = requests.clone().acquire_owned().await.map_err(io::Error::other)?;
        let mut _memory = None;
        let count = |length| {
            let budget = &worker.tenant.budget;
            _memory = (length > LARGE_FRAME_BYTES).then(|| budget.count_buffer(length as u64));
        };
        let frame = read_event_frame(&mut input, count).await?;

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
    /// Handles one event. If the event is a request, `permit` counts it towards `MAX_OPEN_REQUESTS`
    /// until its reply is written.
    ///
    /// Events for a call that the host has cancelled are ignored. They are no violation, because
    /// the worker may have sent them before it saw the cancellation.
    fn handle(&mut self, event: Event, permit: OwnedSemaphorePermit) -> Result<(), Violation> {
        match event {
            Event::Ready(_) => return Err(Violation),
            Event::Created(id, result) => self.finish_creation(id, result)?,
            Event::Finished(id, answer) => self.finish_call(id, answer)?,
            Event::Request(id, request) => self.handle_request(id, request, permit)?,
            Event::Disconnect(id) => self.connections.close(id),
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
        // Take the sender out of the call first. That drops the call's references to its log,
        // outboxes and spans before the caller gets the answer and goes on.
        if let Some(caller) = call.map(|call| call.answer) {
            drop(caller.send(answer));
        }
        Ok(())
    }

    /// Applies `take` to a running call. Returns `None` if the host has cancelled the call, and a
    /// violation if the worker has no unfinished task with this id.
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

    /// Returns the queue for a version's Google tokens. Returns `None` if the worker runs no call
    /// or lacks this version, or if the version has no service account.
    fn find_tokens(&self, version: Id) -> Option<TokenQueue> {
        let state = self.worker.state.lock();
        if state.calls.is_empty() {
            return None;
        }
        state.objects.get(&version)?.tokens.clone()
    }

    fn handle_request(
        &mut self,
        id: Id,
        request: Request,
        permit: OwnedSemaphorePermit,
    ) -> Result<(), Violation> {
        let reply = match request {
            Request::Publish { call, cause, destination, message } => {
                let outbox = self.with_call(call, |call| call.outboxes.get(cause).cloned())?;
                // The host's own outboxes never wait.
                let message = check_publication(message);
                let result = outbox.and_then(|it| it.add(&destination, message).now_or_never());
                result.map(Reply::Published)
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
            Request::Memory { call, bytes } => {
                if let Some(requests) =
                    self.with_call(call, |call| Some(call.memory_requests.clone()))?
                {
                    requests.replace(MemoryRequest { id, bytes, permit });
                    return Ok(());
                }
                None
            }
            Request::Dial { version, request } => {
                let state = self.worker.state.lock();
                let connector =
                    state.objects.get(&version).and_then(|version| version.connector.clone());
                let may_dial = !state.calls.is_empty() && request.host.len() <= MAX_HOST_NAME_BYTES;
                drop(state);

                if may_dial && let Some(connector) = connector {
                    self.connections.dial_http(id, connector, request, permit);
                    return Ok(());
                }
                None
            }
            Request::DialTcp { call, host, port } => {
                if let Some(access) = self.with_call(call, |call| call.tcp.clone())?
                    && host.len() <= MAX_HOST_NAME_BYTES
                {
                    self.connections.dial_tcp(id, access, host, port, permit);
                    return Ok(());
                }
                None
            }
            Request::GoogleToken { version, kind } => {
                if let Some(tokens) = self.find_tokens(version) {
                    let worker = self.worker.clone();
                    tokens.request(kind, move |result| {
                        let reply = Command::Reply(id, Reply::GoogleToken(result));
                        worker.send(Frame::new(&reply).holding(permit));
                    });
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

/// Starts a child of the delivery's span. Returns `None` if the call has no span, or if
/// `start_child` refuses because the delivery has too many.
fn start_span(call: &mut OpenCall, id: Id, operation: &SpanOperation) -> Option<Reply> {
    let span = call.span.as_ref()?.start_child(match operation {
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

/// The fault that replaces an answer that came too late. It is the host's fault and not the
/// handler's, because the handler may have answered in time, and its worker was then frozen before
/// it could send the answer.
fn expired_answer() -> FaultData {
    FaultData {
        kind: FaultKind::Host,
        detail: "the tenant's worker sent the answer after the deadline".to_owned(),
        backtrace: Default::default(),
        last_logs: Default::default(),
        missing_grant: None,
        retry_delay: None,
    }
}

fn escape_error(mut error: LoadError) -> LoadError {
    let (LoadError::Rejected(text)
    | LoadError::Incompatible(text)
    | LoadError::Host(text)
    | LoadError::NoFile(text)) = &mut error;
    *text = escape(text, MAX_LINE_BYTES);
    error
}

/// Keeps only the fields that a handler may choose. The call's outbox then checks the destination
/// and the sizes.
pub fn check_publication(message: Publication) -> Outgoing {
    let Publication { headers, content_type, ordering_key, delay, body } = message;
    let headers = headers.0.into_iter().collect();
    let delay = delay.map(|delay| delay.clamp(Duration::from_millis(1), MAX_DELAY));
    Outgoing { headers, content_type, ordering_key, delay, body, ..Outgoing::default() }
}

/// Turns a worker's answer into a report, and caps its sizes and times. The call had this many
/// `messages`, and took `elapsed`. The host can't verify the outcomes, the fault's kind or the
/// usage, so they remain the worker's claims.
pub fn check_answer(answer: Answer, messages: usize, elapsed: Duration) -> BatchReport {
    let result = match answer.result {
        Ok(outcomes) => check_length(outcomes.0.into_iter().map(check_outcome).collect(), messages),
        Err(FaultData { kind, detail, backtrace, last_logs, missing_grant, retry_delay }) => {
            Err(Fault {
                kind,
                detail: escape(&detail, MAX_LINE_BYTES),
                backtrace: escape_lines(&backtrace),
                last_logs: escape_lines(&last_logs),
                missing_grant,
                retry_delay: retry_delay.map(|it| it.min(MAX_DELAY)),
            })
        }
    };

    let usage = CallUsage {
        cpu: answer.usage.cpu.min(elapsed),
        instantiation: answer.usage.instantiation.min(elapsed),
        memory_peak: answer.usage.memory_peak.min(MAX_COUNT),
        host_calls: answer.usage.host_calls.min(MAX_COUNT),
        bytes_in: answer.usage.bytes_in.min(MAX_COUNT),
        bytes_out: answer.usage.bytes_out.min(MAX_COUNT),
        requests: answer.usage.requests.min(MAX_COUNT),
        sent_bytes: answer.usage.sent_bytes.min(MAX_COUNT),
        has_written: answer.usage.has_written,
    };
    let hold = answer.hold.map(|hold| hold.clamp(MIN_HOLD, MAX_HOLD));
    let waited = answer.waited.min(elapsed);
    CallReport {
        result,
        usage,
        waited,
        output: escape_lines(&answer.output),
        hold,
        was_aborted: false,
        has_write_after_commit: false,
        trouble: None,
        diagnosis: None,
    }
}

fn check_outcome(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Ack => Outcome::Ack,
        Outcome::Defer(delay) => Outcome::Defer(delay.map(|it| it.min(MAX_DELAY))),
        Outcome::Reject(Rejection { reason, description }) => {
            let description = shorten(&description, MAX_RESULT_BYTES);
            Outcome::Reject(Rejection { reason, description })
        }
    }
}

fn escape_lines(lines: &Lines) -> Vec<String> {
    lines.0.iter().map(|line| escape(line, MAX_TAIL_LINE_BYTES)).collect()
}
