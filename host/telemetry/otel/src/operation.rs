//! The spans for a handler's HTTP requests, SQL statements and outgoing messages. They are children
//! of the span for the message's delivery. A handler could put secrets into a method or a
//! statement, so spans name those only with words from fixed lists.

use opentelemetry::KeyValue;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind};
use opentelemetry_sdk::trace::Span;
use pumphouse_contract::TraceContext;
use pumphouse_contract::ports::{ChildSpan, Operation, OperationResult, Sink};
use pumphouse_contract::text::shorten;

use crate::span::{MAX_TEXT_BYTES, context_of, link_to, set_error};

/// The value that OpenTelemetry's conventions use for anything that isn't in a list.
const OTHER: &str = "_OTHER";

const METHODS: [&str; 10] =
    ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS", "QUERY", "TRACE", "CONNECT"];

const COMMANDS: [&str; 17] = [
    "SELECT",
    "INSERT",
    "UPDATE",
    "DELETE",
    "MERGE",
    "WITH",
    "CALL",
    "DO",
    "SET",
    "LOCK",
    "SAVEPOINT",
    "RELEASE",
    "ROLLBACK",
    "CREATE",
    "ALTER",
    "DROP",
    "TRUNCATE",
];

const DATABASE_SYSTEM: &str = "postgresql";
const SQLSTATE_LEN: usize = 5;

/// Returns the name, kind and attributes of an operation's span.
pub(crate) fn describe(operation: Operation<'_>) -> SpanBuilder {
    match operation {
        Operation::Request { method, host, port } => describe_request(method, host, port),
        Operation::Statement(text) => describe_statement(command_of(text)),
        Operation::Commit => describe_statement(Some("COMMIT")),
        Operation::Send { sink, link } => describe_send(sink).with_links(link_to(link)),
    }
}

fn describe_request(method: &str, host: &str, port: u16) -> SpanBuilder {
    let method = METHODS.into_iter().find(|known| *known == method);

    SpanBuilder::from_name(method.unwrap_or("HTTP")).with_kind(SpanKind::Client).with_attributes([
        KeyValue::new("http.request.method", method.unwrap_or(OTHER)),
        KeyValue::new("server.address", shorten(host, MAX_TEXT_BYTES)),
        KeyValue::new("server.port", i64::from(port)),
    ])
}

fn describe_statement(command: Option<&'static str>) -> SpanBuilder {
    let system = KeyValue::new("db.system.name", DATABASE_SYSTEM);
    let operation = command.map(|command| KeyValue::new("db.operation.name", command));

    SpanBuilder::from_name(command.unwrap_or(DATABASE_SYSTEM))
        .with_kind(SpanKind::Client)
        .with_attributes([system].into_iter().chain(operation))
}

fn command_of(statement: &str) -> Option<&'static str> {
    let word = statement.trim_start().split(|c: char| !c.is_ascii_alphabetic()).next()?;
    COMMANDS.into_iter().find(|command| command.eq_ignore_ascii_case(word))
}

fn describe_send(sink: &dyn Sink) -> SpanBuilder {
    let name = format!("send {}", sink.name());

    SpanBuilder::from_name(name).with_kind(SpanKind::Producer).with_attributes([
        KeyValue::new("messaging.system", sink.system()),
        KeyValue::new("messaging.operation.name", "send"),
        KeyValue::new("messaging.operation.type", "send"),
        KeyValue::new("messaging.destination.name", sink.name().to_owned()),
    ])
}

pub(crate) struct OperationSpan {
    span: Span,
    context: TraceContext,
}

impl OperationSpan {
    pub(crate) fn new(span: Span) -> Option<Self> {
        Some(Self { context: context_of(&span)?, span })
    }
}

impl ChildSpan for OperationSpan {
    fn context(&self) -> TraceContext {
        self.context
    }

    fn end(mut self: Box<Self>, result: OperationResult<'_>) {
        let span = &mut self.span;
        match result {
            OperationResult::Done => {}
            OperationResult::Failed(kind) => set_error(span, kind.to_owned()),
            OperationResult::Status(status) => {
                span.set_attribute(KeyValue::new("http.response.status_code", i64::from(status)));
                if status >= 400 {
                    set_error(span, status.to_string());
                }
            }
            OperationResult::SqlState(code) => {
                let code = if code.len() == SQLSTATE_LEN { code } else { OTHER };
                span.set_attribute(KeyValue::new("db.response.status_code", code.to_owned()));
                set_error(span, code.to_owned());
            }
        }
        span.end();
    }
}

impl Drop for OperationSpan {
    fn drop(&mut self) {
        if self.span.is_recording() {
            set_error(&mut self.span, "cancelled".to_owned());
        }
    }
}
