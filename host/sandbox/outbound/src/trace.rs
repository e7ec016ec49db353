//! Records the spans of requests, and passes the trace context on to their servers.

use std::sync::Arc;

use http::header::{HeaderMap, HeaderValue};
use pumphouse_contract::Message;
use pumphouse_contract::ports::ParentSpan;
use pumphouse_contract::trace::{TRACEPARENT, TraceContext};

const TRACESTATE: &str = "tracestate";

/// A longer `tracestate` isn't forwarded. W3C Trace Context asks programs to forward at least this
/// many characters.
const MAX_TRACESTATE_LEN: usize = 512;

/// The trace that the requests of one call belong to. With the default value, they belong to no
/// trace.
#[derive(Default)]
pub struct CallTrace {
    /// `None` if traces are off.
    pub(crate) span: Option<Arc<dyn ParentSpan>>,
    context: Option<TraceContext>,
    state: Option<HeaderValue>,
}

impl CallTrace {
    /// Requests become children of `span`. Without a span, they carry the message's trace context.
    #[must_use]
    pub fn new(message: &Message, span: Option<Arc<dyn ParentSpan>>) -> Self {
        let headers = &message.headers;
        let context =
            span.as_ref().map(|span| span.context()).or_else(|| TraceContext::of(headers));

        let state = if let Some(state) = headers.text_in_any_case(TRACESTATE)
            && (1..=MAX_TRACESTATE_LEN).contains(&state.len())
            && context.is_some_and(|context| context.continues(headers))
        {
            HeaderValue::try_from(state).ok()
        } else {
            None
        };
        Self { span, context, state }
    }

    /// Adds the trace context, unless the guest has set its own. `request` is the context of the
    /// request's span, if it has one.
    pub(crate) fn add_to(&self, headers: &mut HeaderMap, request: Option<TraceContext>) {
        let Some(context) = request.or(self.context) else { return };
        if headers.contains_key(TRACEPARENT) {
            return;
        }

        if let Ok(context) = HeaderValue::try_from(context.to_string()) {
            headers.insert(TRACEPARENT, context);
        }
        if let Some(state) = &self.state {
            headers.insert(TRACESTATE, state.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_contract::HeaderValue as Value;

    const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    fn trace(headers: &[(&'static str, &str)]) -> CallTrace {
        let headers = headers.iter().map(|(name, value)| (*name, Value::from(*value))).collect();
        CallTrace::new(&Message { headers, ..Message::default() }, None)
    }

    fn forwarded(headers: &[(&'static str, &str)]) -> Vec<(String, String)> {
        let mut added = HeaderMap::new();
        trace(headers).add_to(&mut added, None);
        let text = |value: &HeaderValue| value.to_str().unwrap().to_owned();
        added.iter().map(|(name, value)| (name.to_string(), text(value))).collect()
    }

    #[test]
    fn only_a_valid_trace_context_is_forwarded() {
        assert_eq!(forwarded(&[]), []);
        assert_eq!(forwarded(&[("traceparent", "nonsense"), ("tracestate", "a=1")]), []);
        assert_eq!(forwarded(&[("tracestate", "a=1")]), []);
        let parent = ("traceparent".to_owned(), PARENT.to_owned());
        assert_eq!(forwarded(&[("traceparent", PARENT)]), std::slice::from_ref(&parent));
        let state = ("tracestate".to_owned(), "a=1".to_owned());
        assert_eq!(
            forwarded(&[("tracestate", "a=1"), ("traceparent", PARENT)]),
            [parent.clone(), state]
        );
        assert_eq!(forwarded(&[("Traceparent", PARENT), ("TraceState", "a=1")]).len(), 2);
        let long = "x".repeat(513);
        let broken = [("traceparent", PARENT), ("tracestate", "a\r\nx: 1")];
        assert_eq!(forwarded(&broken), std::slice::from_ref(&parent));
        assert_eq!(forwarded(&[("traceparent", PARENT), ("tracestate", &long)]), [parent]);
    }

    #[test]
    fn a_trace_context_from_the_guest_is_kept() {
        let trace = trace(&[("traceparent", PARENT), ("tracestate", "a=1")]);
        let mut from_guest = HeaderMap::new();
        from_guest.insert("traceparent", HeaderValue::from_static("theirs"));
        trace.add_to(&mut from_guest, None);
        assert_eq!((from_guest["traceparent"].to_str().unwrap(), from_guest.len()), ("theirs", 1));
        let mut empty = HeaderMap::new();
        trace.add_to(&mut empty, None);
        assert_eq!(empty.len(), 2);
    }
}
