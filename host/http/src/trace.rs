//! Passes the trace context of a message on to the servers that its handler calls.

use http::header::{HeaderMap, HeaderName, HeaderValue};
use pumphouse_contract::Message;
use pumphouse_contract::trace::{TRACEPARENT, TraceContext};

const TRACESTATE: &str = "tracestate";

/// The specification asks programs to forward at least this many characters.
const MAX_TRACESTATE_LEN: usize = 512;

/// Returns the message's trace context as headers.
pub(crate) fn trace_headers(message: &Message) -> Vec<(HeaderName, HeaderValue)> {
    let Some(context) = TraceContext::of(&message.headers) else { return Vec::new() };
    let state = message.headers.text_in_any_case(TRACESTATE);
    let state = state.filter(|state| !state.is_empty() && state.len() <= MAX_TRACESTATE_LEN);
    let headers =
        [(TRACEPARENT, Some(context.to_string())), (TRACESTATE, state.map(str::to_owned))];
    let valid = headers.into_iter().filter_map(|(name, value)| {
        Some((HeaderName::from_static(name), HeaderValue::try_from(value?).ok()?))
    });
    valid.collect()
}

/// Adds the message's trace context, unless the guest has set its own.
pub(crate) fn add_trace(headers: &mut HeaderMap, trace: &[(HeaderName, HeaderValue)]) {
    if headers.contains_key(TRACEPARENT) {
        return;
    }
    for (name, value) in trace {
        headers.insert(name.clone(), value.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_contract::HeaderValue as Value;

    const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    fn forwarded(headers: &[(&'static str, &str)]) -> Vec<(String, String)> {
        let headers = headers.iter().map(|(name, value)| (*name, Value::from(*value))).collect();
        let trace = trace_headers(&Message { headers, ..Message::default() });
        let text = |value: &HeaderValue| value.to_str().unwrap().to_owned();
        trace.iter().map(|(name, value)| (name.to_string(), text(value))).collect()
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
        let trace = vec![
            (HeaderName::from_static("traceparent"), HeaderValue::from_static("ours")),
            (HeaderName::from_static("tracestate"), HeaderValue::from_static("a=1")),
        ];
        let mut from_guest = HeaderMap::new();
        from_guest.insert("traceparent", HeaderValue::from_static("theirs"));
        add_trace(&mut from_guest, &trace);
        assert_eq!((from_guest["traceparent"].to_str().unwrap(), from_guest.len()), ("theirs", 1));
        let mut empty = HeaderMap::new();
        add_trace(&mut empty, &trace);
        assert_eq!(empty.len(), 2);
    }
}
