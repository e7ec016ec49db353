//! Proxies for the things that stay in the host while a call runs in a tenant's worker process: the
//! log, outboxes for published messages, the transaction, spans, Google tokens and the opening of
//! sockets. Each proxy forwards its uses over the socket to the host.

use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::ports::{
    BoxFuture, ChildSpan, GoogleToken, GoogleTokenError, GoogleTokenKind, Operation,
    OperationResult, Outbox, OutboxError, ParentSpan, QueryResult, Queryable, SqlError, Statement,
    TransactionStatus,
};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Outgoing, TraceContext};
use pumphouse_outbound::tcp::TcpDialer;
use pumphouse_outbound::{Dialer, Socket};
use pumphouse_protocol::network::{DialError, SocketRequest};
use pumphouse_protocol::{
    Bounded, Event, Id, LogEntry, Publication, Reply, Request, SpanOperation, SpanResult,
};

use super::connection::SupervisorConnection;
use crate::guest::{LogSink, TokenSource};

/// The SQLSTATE `program_limit_exceeded`.
const LIMIT_EXCEEDED: &str = "54000";
/// A span needs only the beginning of a text.
const MAX_SPAN_TEXT_BYTES: usize = 1024;

/// The log and the TCP sockets of one call.
pub(super) struct CallProxy {
    pub(super) connection: Arc<SupervisorConnection>,
    pub(super) call: Id,
    pub(super) logs_requests: bool,
}

impl LogSink for CallProxy {
    fn write(&self, entry: LogEntry) {
        self.connection.send_later(&Event::Log(self.call, entry));
    }

    fn logs_requests(&self) -> bool {
        self.logs_requests
    }
}

/// The outbox of one message of a call.
pub(super) struct OutboxProxy {
    pub(super) connection: Arc<SupervisorConnection>,
    pub(super) call: Id,
    /// The message's position in the call's batch.
    pub(super) cause: usize,
}

impl Outbox for OutboxProxy {
    /// Leaves the thread to other calls meanwhile, so that the host answers many per wake-up.
    fn add<'a>(
        &'a self,
        destination: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<(), OutboxError>> {
        Box::pin(async move {
            let Outgoing { headers, content_type, ordering_key, delay, body, .. } = message;
            let headers =
                headers.iter().filter_map(|(name, it)| Some((name.into(), it.as_str()?.into())));
            let headers = Bounded::new(headers.collect()).ok_or_else(|| {
                OutboxError::Refused("the message has more than 1,000 headers".to_owned())
            })?;
            let message = Publication { headers, content_type, ordering_key, delay, body };

            let (call, cause, destination) = (self.call, self.cause, destination.to_owned());
            let request = Request::Publish { call, cause, destination, message };
            match self.connection.request(request).await {
                (_, Reply::Published(result), _) => result,
                _ => Err(OutboxError::Refused("the message is too large".to_owned())),
            }
        })
    }
}

/// The transaction of one call.
pub(super) struct TransactionProxy {
    pub(super) connection: Arc<SupervisorConnection>,
    pub(super) call: Id,
    /// The transaction's status, which the reply to each statement updates.
    pub(super) status: Mutex<TransactionStatus>,
}

impl Queryable for TransactionProxy {
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        Box::pin(async {
            let too_large =
                || Box::new(SqlError::new(LIMIT_EXCEEDED, "the statement is too large"));
            let Statement { text, parameters } = statement;
            let parameters = Bounded::new(parameters).ok_or_else(too_large)?;
            match self
                .connection
                .request(Request::Query { call: self.call, text, parameters })
                .await
            {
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
    pub(super) connection: Arc<SupervisorConnection>,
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
        let (span, Reply::Span(context)) =
            self.connection.request_blocking(Request::StartSpan { call, operation })
        else {
            return None;
        };
        let connection = self.connection.clone();
        Some(Box::new(ChildSpanProxy { connection, call, span, context, result: None }))
    }
}

struct ChildSpanProxy {
    connection: Arc<SupervisorConnection>,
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
        self.connection.send(&Event::EndSpan {
            call: self.call,
            span: self.span,
            result: self.result.take(),
        });
    }
}

/// Gets the Google tokens of one version.
pub(super) struct TokenProxy {
    pub(super) connection: Arc<SupervisorConnection>,
    pub(super) version: Id,
}

impl TokenSource for TokenProxy {
    fn fetch(&self, kind: GoogleTokenKind) -> BoxFuture<'_, Result<GoogleToken, GoogleTokenError>> {
        let request = Request::GoogleToken { version: self.version, kind };
        Box::pin(async move {
            match self.connection.request(request).await {
                (_, Reply::GoogleToken(result), _) => result,
                _ => Err(GoogleTokenError::Unavailable("the host refused the request".into())),
            }
        })
    }
}

/// Gets the sockets of one version.
#[derive(Debug)]
pub(super) struct DialerProxy {
    pub(super) connection: Arc<SupervisorConnection>,
    pub(super) version: Id,
}

impl Dialer for DialerProxy {
    fn dial(&self, server: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>> {
        let request = Request::Dial { version: self.version, request: server };
        Box::pin(request_socket(self.connection.clone(), request))
    }
}

impl TcpDialer for CallProxy {
    fn dial(&self, host: String, port: u16) -> BoxFuture<'static, Result<Socket, DialError>> {
        let request = Request::DialTcp { call: self.call, host, port };
        Box::pin(request_socket(self.connection.clone(), request))
    }
}

async fn request_socket(
    connection: Arc<SupervisorConnection>,
    request: Request,
) -> Result<Socket, DialError> {
    match connection.request(request).await {
        (open, Reply::Connected { is_private }, Some(socket)) => {
            Ok(Socket { stream: socket.into(), is_private, guard: Some(Box::new(open)) })
        }
        (_, Reply::NotConnected(error), _) => Err(error),
        _ => Err(DialError::Unavailable),
    }
}
