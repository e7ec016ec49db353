//! The headers that the host removes from a handler's messages, and those that it adds.
//!
//! Codes such as P-6 refer to `docs/how-it-works/rules.md`.

use pumphouse_contract::copy::names;
use pumphouse_contract::trace::{AWS_TRACE_HEADER, TRACEPARENT, TRACESTATE};
use pumphouse_contract::{Headers, Outgoing, TraceContext, is_content_type};

/// The header in which most brokers store a message's media type.
const CONTENT_TYPE: &str = "content-type";
/// The media type that the SDKs set for a JSON body.
const JSON: &str = "application/json";

/// The W3C's specification of trace contexts asks programs to forward at least this many
/// characters.
const MAX_TRACESTATE_LEN: usize = 512;

/// The host's header names that are in none of the lists of [`names`]. If a broker allows only a
/// few headers, the host packs several of a dead letter's headers into one, called `pumphouse`.
const OTHER_NAMES: [&str; 5] = [
    names::REDRIVEN_FROM,
    names::FIRST_MESSAGE_ID,
    names::FIRST_PUBLISHED_AT,
    names::IDEMPOTENCY_KEY,
    "pumphouse",
];
/// The prefixes of the headers that the host adds when it publishes, and of those that Pub/Sub adds
/// to its own dead letters.
const PREFIXES: [&str; 2] = ["pumphouse-", names::MOVED_PREFIX];

/// Returns the headers without those that imitate the host's metadata. Builds a new list, because
/// removing entries would keep the old list's capacity, which no memory limit counts.
pub(super) fn without_host_metadata(headers: &Headers) -> Headers {
    let kept = headers.iter().filter(|(name, _)| !is_host_metadata(name));
    kept.map(|(name, value)| (name, value.clone())).collect()
}

/// Whether a reader could mistake a header with this name for the host's metadata (P-6).
#[must_use]
pub fn is_host_metadata(name: &str) -> bool {
    let lists: [&[&str]; 4] = [&names::RESERVED, &names::HISTORY, &names::COUNTERS, &OTHER_NAMES];
    let has_prefix = |prefix: &str| {
        name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
    };

    lists.into_iter().flatten().any(|reserved| name.eq_ignore_ascii_case(reserved))
        || PREFIXES.into_iter().any(has_prefix)
}

/// Resolves the conflict if the handler has set both `message.content_type` and a header such as
/// `content-type`.
///
/// Such a header was usually forwarded from the incoming message and describes the old body, so
/// `message.content_type` is used. The exception is the SDKs' default, `application/json`: a header
/// with a more exact JSON type, such as `application/cloudevents+json`, replaces it.
///
/// Publishing writes the media type as `content-type` anyway, so that header is removed. A header
/// with another spelling, such as `contentType`, stays, because consumers may look for that
/// spelling. Its value becomes the chosen media type.
pub(super) fn merge_content_type(message: &mut Outgoing) {
    let Some(own) = &mut message.content_type else { return };
    let headers = message.headers.iter().filter(|(name, _)| is_content_type(name));
    let headers = Vec::from_iter(headers.map(|(name, value)| (name.to_owned(), value.clone())));

    let mut texts = headers.iter().filter_map(|(_, value)| value.as_str());
    if own == JSON
        && let Some(exact) = texts.find(|text| is_json(text))
    {
        exact.clone_into(own);
    }

    message.headers.retain(|name| !is_content_type(name));
    if let Some((name, _)) = headers.iter().find(|(name, _)| name != CONTENT_TYPE) {
        message.headers.set(name, own.as_str());
    }
}

fn is_json(media_type: &str) -> bool {
    let without_parameters = media_type.split(';').next().unwrap_or_default().trim();
    without_parameters == JSON || without_parameters.ends_with("+json")
}

/// Gives an outgoing message the trace headers that continue the incoming message's trace, unless
/// the handler has set a valid context itself (P-4). The new parent is the delivery's `span`. If
/// traces are off, the incoming parent is kept, because a new id would refer to a span that nobody
/// has recorded.
pub(super) fn continue_trace(
    headers: &mut Headers,
    incoming: &Headers,
    span: Option<&TraceContext>,
) {
    let received = TraceContext::of(incoming);
    // A context that equals the incoming one doesn't count as the handler's choice, because the
    // handler may just have passed on all headers.
    if TraceContext::of(headers).is_some_and(|own| span.is_none() || Some(own) != received) {
        return;
    }
    if headers.get(AWS_TRACE_HEADER).is_none()
        && let Some(xray) = incoming.text(AWS_TRACE_HEADER).filter(|it| can_forward(it))
    {
        headers.set(AWS_TRACE_HEADER, xray);
    }
    let Some(context) = span.copied().or(received) else { return };

    headers.retain(|name| {
        !name.eq_ignore_ascii_case(TRACEPARENT) && !name.eq_ignore_ascii_case(TRACESTATE)
    });
    headers.set(TRACEPARENT, context.to_string());

    if let Some(state) = incoming.text_in_any_case(TRACESTATE)
        && context.continues(incoming)
        && can_forward(state)
    {
        headers.set(TRACESTATE, state);
    }
}

fn can_forward(value: &str) -> bool {
    (1..=MAX_TRACESTATE_LEN).contains(&value.len())
        && value.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_with_a_forwarded_content_type_has_only_one() {
        for (own, header, expected) in [
            (JSON, "application/json", JSON),
            (JSON, "text/plain; charset=utf-8", JSON),
            (JSON, "application/json; charset=utf-8", "application/json; charset=utf-8"),
            (JSON, "application/cloudevents+json", "application/cloudevents+json"),
            ("text/csv", "application/json", "text/csv"),
        ] {
            let mut message = Outgoing {
                headers: [(CONTENT_TYPE, header), ("topic", "orders")].into_iter().collect(),
                content_type: Some(own.to_owned()),
                ..Outgoing::default()
            };
            merge_content_type(&mut message);
            assert_eq!(message.content_type.as_deref(), Some(expected));
            assert_eq!(message.headers, [("topic", "orders")].into_iter().collect());
        }
    }

    #[test]
    fn another_spelling_of_the_header_describes_the_new_body() {
        let mut message = Outgoing {
            headers: [("contentType", "text/xml")].into_iter().collect(),
            content_type: Some(JSON.to_owned()),
            ..Outgoing::default()
        };
        merge_content_type(&mut message);
        assert_eq!(message.headers, [("contentType", JSON)].into_iter().collect());
    }
}
