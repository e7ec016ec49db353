//! Helpers for the span of a message's delivery and for its child spans.

use opentelemetry::trace::{
    Link, Span as _, SpanContext, Status, TraceContextExt, TraceFlags, TraceState,
};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::Span;
use pumphouse_contract::TraceContext;

/// Maximum length of an attribute whose text comes from a message's sender or from a handler.
pub(crate) const MAX_TEXT_BYTES: usize = 256;

/// Marks the span as failed. The status gets no description, because the text of an error may quote
/// the contents of the queue's message.
pub(crate) fn set_error(span: &mut Span, kind: String) {
    span.set_attribute(KeyValue::new("error.type", kind));
    span.set_status(Status::error(""));
}

/// Returns the span's trace context, or `None` if the tracer's provider has been shut down.
pub(crate) fn context_of(span: &Span) -> Option<TraceContext> {
    let context = span.span_context();
    let trace_id = u128::from_be_bytes(context.trace_id().to_bytes());
    let span_id = u64::from_be_bytes(context.span_id().to_bytes());
    TraceContext::new(trace_id, span_id, context.is_sampled())
}

pub(crate) fn link_to(context: Option<TraceContext>) -> Vec<Link> {
    context.map(|context| Link::with_context(to_span_context(context, true))).into_iter().collect()
}

pub(crate) fn as_parent(context: Option<TraceContext>, is_remote: bool) -> Context {
    context.map_or_else(Context::new, |context| {
        Context::new().with_remote_span_context(to_span_context(context, is_remote))
    })
}

pub(crate) fn to_span_context(context: TraceContext, is_remote: bool) -> SpanContext {
    let TraceContext { trace_id, parent_id, sampled } = context;
    let flags = TraceFlags::default().with_sampled(sampled);
    SpanContext::new(trace_id.into(), parent_id.into(), flags, is_remote, TraceState::NONE)
}
