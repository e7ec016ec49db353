//! Stand-ins for what stays in the host. Each forwards its uses over the socket.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::{
    BoxFuture, ChildSpan, Operation, OperationResult, Outbox, ParentSpan, QueryResult, Queryable,
    SqlError, Statement, TransactionStatus,
};
use pumphouse_contract::{Outgoing, TraceContext};
use pumphouse_http::{DialError, Dialer, Socket, SocketRequest};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::connection::{request, request_blocking, send, send_later};
use crate::protocol::{Bounded, Event, Id, Publication, Reply, Request, SpanOperation, SpanResult};
use crate::schedule::CallObserver;
use crate::tenant::{LogEntry, LogSink};

/// The SQLSTATE `program_limit_exceeded`.
const LIMIT_EXCEEDED: &str = "54000";
/// A span needs only the beginning of a text.
const MAX_SPAN_TEXT_BYTES: usize = 1024;
/// Shorter host calls usually end before they are reported.
pub(super) const REPORT_DELAY: Duration = Duration::from_millis(5);

/// The log and the outbox of one call.
pub(super) struct CallProxy {
    pub(super) call: Id,
    pub(super) logs_requests: bool,
}

impl LogSink for CallProxy {
    fn write(&self, entry: LogEntry) {
        send_later(&Event::Log(self.call, entry));
    }

    fn logs_requests(&self) -> bool {
        self.logs_requests
    }
}

impl Outbox for CallProxy {
    fn add(&self, destination: &str, message: Outgoing) -> Result<(), String> {
        let Outgoing { headers, content_type, ordering_key, delay, body, .. } = message;
        let headers =
            headers.iter().filter_map(|(name, it)| Some((name.into(), it.as_str()?.into())));
        let headers =
            Bounded::new(headers.collect()).ok_or("the message has more than 1,000 headers")?;
        let message = Publication { headers, content_type, ordering_key, delay, body };

        let (call, destination) = (self.call, destination.to_owned());
        match request_blocking(Request::Publish { call, destination, message }) {
            (_, Reply::Published(result)) => result,
            _ => Err("the message is too large".to_owned()),
        }
    }
}

/// The transaction of one call.
pub(super) struct TransactionProxy {
    pub(super) call: Id,
    /// Each reply updates it.
    pub(super) status: Mutex<TransactionStatus>,
}

impl Queryable for TransactionProxy {
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        Box::pin(async {
            let too_large =
                || Box::new(SqlError::new(LIMIT_EXCEEDED, "the statement is too large"));
            let Statement { text, parameters } = statement;
            let parameters = Bounded::new(parameters).ok_or_else(too_large)?;
            match request(Request::Query { call: self.call, text, parameters }).await {
                (_, Reply::Rows(result, status), _) => {
                    *self.status.lock() = status;
                    result
                }
                _ => Err(too_large()),
            }
        })
    }

    fn status(&self) -> TransactionStatus {
        *self.status.lock()
    }
}

/// The span of a call's delivery.
pub(super) struct ParentSpanProxy {
    pub(super) call: Id,
    pub(super) context: TraceContext,
}

impl ParentSpan for ParentSpanProxy {
    fn context(&self) -> TraceContext {
        self.context
    }

    fn start_child(&self, operation: Operation<'_>) -> Option<Box<dyn ChildSpan>> {
        if !self.context.sampled {
            return None;
        }

        let short = |text: &str| shorten(text.trim_start(), MAX_SPAN_TEXT_BYTES);
        let operation = match operation {
            Operation::Request { method, host, port } => {
                SpanOperation::Request { method: short(method), host: short(host), port }
            }
            Operation::Statement(text) => SpanOperation::Statement(short(text)),
            Operation::Commit | Operation::Send { .. } => return None,
        };

        let call = self.call;
        let (span, Reply::Span(context)) = request_blocking(Request::StartSpan { call, operation })
        else {
            return None;
        };
        Some(Box::new(ChildSpanProxy { call, span, context, result: None }))
    }
}

struct ChildSpanProxy {
    call: Id,
    span: Id,
    context: TraceContext,
    result: Option<SpanResult>,
}

impl ChildSpan for ChildSpanProxy {
    fn context(&self) -> TraceContext {
        self.context
    }

    fn end(mut self: Box<Self>, result: OperationResult<'_>) {
        self.result = Some(match result {
            OperationResult::Done => SpanResult::Done,
            OperationResult::Failed(kind) => SpanResult::Failed(kind.to_owned()),
            OperationResult::Status(status) => SpanResult::Status(status),
            OperationResult::SqlState(code) => SpanResult::SqlState(code.to_owned()),
        });
    }
}

impl Drop for ChildSpanProxy {
    fn drop(&mut self) {
        send(&Event::EndSpan { call: self.call, span: self.span, result: self.result.take() });
    }
}

/// Gets the sockets of one version.
#[derive(Debug)]
pub(super) struct DialerProxy {
    pub(super) version: Id,
}

impl Dialer for DialerProxy {
    fn dial(&self, server: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>> {
        Box::pin(async {
            match request(Request::Dial { version: self.version, request: server }).await {
                (open, Reply::Connected { is_private }, Some(socket)) => {
                    Ok(Socket { stream: socket.into(), is_private, guard: Some(Box::new(open)) })
                }
                (_, Reply::NotConnected(error), _) => Err(error),
                _ => Err(DialError::UNAVAILABLE),
            }
        })
    }
}

/// The tenant's concurrency limiter, which decides how many messages the host receives.
#[derive(Default)]
pub(super) struct LimiterProxy {
    in_host_call: AtomicUsize,
    is_late: AtomicBool,
    changed: Notify,
}

impl LimiterProxy {
    pub(super) async fn report_changes(self: Arc<Self>) {
        let mut reported = 0;
        loop {
            self.changed.notified().await;
            sleep(REPORT_DELAY).await;

            let in_host_call = self.in_host_call.load(SeqCst);
            let is_late = self.is_late.swap(false, SeqCst);
            if is_late || in_host_call != reported {
                send(&Event::Waiting { in_host_call, is_late });
                reported = in_host_call;
            }
        }
    }
}

impl CallObserver for LimiterProxy {
    fn enter_host_call(&self) {
        self.in_host_call.fetch_add(1, SeqCst);
        self.changed.notify_one();
    }

    fn leave_host_call(&self) {
        self.in_host_call.fetch_sub(1, SeqCst);
        self.changed.notify_one();
    }

    fn throttle(&self) {
        self.is_late.store(true, SeqCst);
        self.changed.notify_one();
    }
}
