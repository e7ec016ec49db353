//! The headers that the host removes from a handler's messages, and those that it adds.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::copy::names;
use pumphouse_contract::host_headers::{
    is_dead_letter, is_internal, is_redriven, is_reserved, remove_redrive_headers,
    without_rejection,
};
use pumphouse_contract::lambda::TYPES_HEADER;
use pumphouse_contract::trace::{AWS_TRACE_HEADER, TRACEPARENT, TRACESTATE};
use pumphouse_contract::{HeaderValue, Headers, Outgoing, TraceContext, is_content_type};

/// The header in which most brokers store a message's media type.
const CONTENT_TYPE: &str = "content-type";
/// The media type that the SDKs set for a JSON body.
const JSON: &str = "application/json";

/// The W3C's specification of trace contexts asks programs to forward at least this many
/// characters.
const MAX_TRACESTATE_LEN: usize = 512;

/// Returns a handler's headers without the host's metadata that it has forwarded from `incoming`.
/// A header with a reserved name stays if the sender of `incoming` has written it (P-6).
///
/// # Errors
/// A reserved name that the handler has added.
pub(super) fn without_forwarded_metadata<'a>(
    headers: &'a Headers,
    incoming: &Headers,
) -> Result<Headers, &'a str> {
    let mut reserved = headers.iter().map(|(name, _)| name).filter(|it| is_reserved(it)).peekable();
    if reserved.peek().is_none() {
        return Ok(headers.clone());
    }

    let mut sent = without_rejection(incoming);
    remove_redrive_headers(&mut sent, &names::REDRIVE);
    let is_sent = |name: &str| sent.get_in_any_case(name).is_some();
    let is_forwarded = |name: &str| {
        is_sent(name)
            || incoming.get_in_any_case(name).is_some()
            || names::WASI_MESSAGING.contains(&name)
    };
    if let Some(added) = reserved.find(|name| !is_forwarded(name)) {
        return Err(added);
    }

    let mut headers = without_rejection(headers);
    headers.retain(|name| !is_reserved(name) || is_sent(name));
    Ok(headers)
}

/// Returns the headers without those that would make a reader take the message for a dead letter or
/// a redrive (C-7), or decode it wrongly. Builds a new list, because removing entries would keep
/// the old list's capacity, which no memory limit counts.
pub(super) fn without_forgeries(headers: &Headers) -> Headers {
    let without = |headers: &Headers, is_removed: &dyn Fn(&str) -> bool| -> Headers {
        let kept = headers.iter().filter(|(name, _)| !is_removed(name));
        kept.map(|(name, value)| (name, value.clone())).collect()
    };

    let headers = without(headers, &|name| is_internal(name) && name != TYPES_HEADER);
    if is_dead_letter(&headers) || is_redriven(&headers) {
        return without(&headers, &is_reserved);
    }
    headers
}

/// The value of a header that identifies a message, as a handler sees it. `None` if it is empty,
/// because unrelated messages would then be duplicates of each other.
pub(crate) fn key_in<'a>(headers: &'a Headers, name: &str) -> Option<Cow<'a, str>> {
    headers.get_in_any_case(name).filter(|value| !value.is_empty()).map(to_text)
}

pub(super) fn to_text(value: &HeaderValue) -> Cow<'_, str> {
    value.as_str().map_or_else(|| BASE64.encode(value.as_bytes()).into(), Cow::from)
}

/// Removes each `idempotency-key` that isn't the handler's own, because it is empty or equals that
/// of the incoming message. Returns whether there was one of the second kind.
pub(super) fn remove_forwarded_key(headers: &mut Headers, incoming: &Headers) -> bool {
    let incoming_key = key_in(incoming, names::IDEMPOTENCY_KEY);
    let mut was_forwarded = false;

    let kept = headers.iter().filter(|(name, value)| {
        if !name.eq_ignore_ascii_case(names::IDEMPOTENCY_KEY) {
            return true;
        }
        let is_forwarded = Some(to_text(value)) == incoming_key;
        was_forwarded |= is_forwarded;
        !is_forwarded && !value.is_empty()
    });
    *headers = kept.map(|(name, value)| (name, value.clone())).collect();
    was_forwarded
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
    if headers.get_in_any_case(AWS_TRACE_HEADER).is_none()
        && let Some(xray) = incoming.text_in_any_case(AWS_TRACE_HEADER).filter(|it| can_forward(it))
    {
        headers.set(AWS_TRACE_HEADER, xray);
    }
    let Some(context) = span.copied().or(received) else { return };

    headers.retain(|name| !name.eq_ignore_ascii_case(TRACEPARENT));
    headers.set(TRACEPARENT, context.to_string());

    let state = incoming.text_in_any_case(TRACESTATE);
    if headers.text_in_any_case(TRACESTATE).is_some_and(|own| Some(own) != state) {
        return;
    }
    headers.retain(|name| !name.eq_ignore_ascii_case(TRACESTATE));
    if let Some(state) = state.filter(|state| context.continues(incoming) && can_forward(state)) {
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
