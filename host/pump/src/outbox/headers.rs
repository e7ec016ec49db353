//! The headers that the host removes from a handler's messages, and those that it adds.

use pumphouse_contract::copy::names;
use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{Headers, TraceContext};

const TRACESTATE: &str = "tracestate";
/// The specification asks programs to forward at least this many characters.
const MAX_TRACESTATE_LEN: usize = 512;

/// The host's names that are in none of the lists of [`names`]. Transports pack metadata into
/// `pumphouse`.
const OTHER_NAMES: [&str; 5] = [
    names::REDRIVEN_FROM,
    names::FIRST_MESSAGE_ID,
    names::FIRST_PUBLISHED_AT,
    names::IDEMPOTENCY_KEY,
    "pumphouse",
];
/// The transports' own attributes, and those with which Pub/Sub marks its dead letters.
const PREFIXES: [&str; 2] = ["pumphouse-", "CloudPubSubDeadLetterSource"];

/// Whether a reader could take a header with this name for the host's word (P-6).
pub(super) fn is_host_metadata(name: &str) -> bool {
    let lists: [&[&str]; 4] = [&names::RESERVED, &names::HISTORY, &names::COUNTERS, &OTHER_NAMES];
    let has_prefix = |prefix: &str| {
        name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
    };

    lists.into_iter().flatten().any(|reserved| name.eq_ignore_ascii_case(reserved))
        || PREFIXES.into_iter().any(has_prefix)
}

/// Passes the incoming trace context on, unless the handler has set a valid one (P-4). The parent
/// stays the same: the host exports no spans, so a new id would refer to nothing.
pub(super) fn continue_trace(headers: &mut Headers, incoming: &Headers) {
    if TraceContext::of(headers).is_some() {
        return;
    }
    let Some(context) = TraceContext::of(incoming) else { return };

    headers.retain(|name| {
        !name.eq_ignore_ascii_case(TRACEPARENT) && !name.eq_ignore_ascii_case(TRACESTATE)
    });
    headers.set(TRACEPARENT, context.to_string());

    if let Some(state) = incoming.text_in_any_case(TRACESTATE)
        && (1..=MAX_TRACESTATE_LEN).contains(&state.len())
        && state.bytes().all(|byte| matches!(byte, b' '..=b'~'))
    {
        headers.set(TRACESTATE, state);
    }
}
