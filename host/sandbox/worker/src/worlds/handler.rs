//! Runs components that export `pumphouse:handler`.

use std::borrow::Cow;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::ports::Invocation;
use pumphouse_contract::{HeaderValue, Headers, Outcome, Reason, Rejection};
use wasmtime::Store;
use wasmtime::component::Func;

use crate::guest::Guest;
use crate::guest::bindings::pumphouse::handler::types as wit;

pub(super) type Input<'a> = wit::Message<'a>;
pub(super) type Output = Result<wit::Outcome, String>;

pub(super) type BatchInput<'a> = &'a [wit::Message<'a>];
pub(super) type BatchOutput = Result<Vec<wit::Outcome>, String>;

/// Passes one message to the guest and returns its answer, or the text of its error.
pub(super) async fn call(
    function: Func,
    store: &mut Store<Guest>,
    invocation: &Invocation,
) -> wasmtime::Result<Result<Outcome, String>> {
    let texts = Vec::from_iter(headers_as_text(&invocation.message.headers));
    let headers = borrow_all(&texts);

    let function = function.typed::<(Input<'_>,), (Output,)>(&*store)?;
    let (answer,) = function.call_async(store, (to_message(invocation, &headers),)).await?;
    Ok(answer.map(to_outcome))
}

/// Passes a batch to the guest and returns its answers, or the text of its error. The guest may
/// return a list of the wrong length.
pub(super) async fn call_batch(
    function: Func,
    store: &mut Store<Guest>,
    batch: &[&Invocation],
) -> wasmtime::Result<Result<Vec<Outcome>, String>> {
    let texts = batch.iter().map(|it| Vec::from_iter(headers_as_text(&it.message.headers)));
    let texts = Vec::from_iter(texts);
    let headers = Vec::from_iter(texts.iter().map(|texts| borrow_all(texts)));
    let messages =
        Vec::from_iter(batch.iter().zip(&headers).map(|(it, headers)| to_message(it, headers)));

    let function = function.typed::<(BatchInput<'_>,), (BatchOutput,)>(&*store)?;
    let (answer,) = function.call_async(store, (&messages,)).await?;
    Ok(answer.map(|outcomes| outcomes.into_iter().map(to_outcome).collect()))
}

fn borrow_all<'a>(headers: &'a [(&str, Cow<'_, str>)]) -> Vec<(&'a str, &'a str)> {
    headers.iter().map(|(name, text)| (*name, &**text)).collect()
}

fn to_message<'a>(invocation: &'a Invocation, headers: &'a [(&str, &str)]) -> wit::Message<'a> {
    let message = &*invocation.message;
    wit::Message {
        id: &message.id,
        source: &invocation.source,
        delivery_count: invocation.count.0,
        headers,
        content_type: message.content_type.as_deref(),
        ordering_key: message.ordering_key.as_deref(),
        published_at: message.published_at.map(|time| time.0),
        body: &message.body,
    }
}

/// The names and values that a guest sees. Binary values are encoded as base64.
pub(super) fn headers_as_text(headers: &Headers) -> impl Iterator<Item = (&str, Cow<'_, str>)> {
    headers.iter().map(|(name, value)| match value {
        HeaderValue::Binary(bytes) => (name, Cow::Owned(BASE64.encode(bytes))),
        HeaderValue::Text(text) | HeaderValue::Number(text) => (name, Cow::Borrowed(text.as_str())),
    })
}

fn to_outcome(outcome: wit::Outcome) -> Outcome {
    match outcome {
        wit::Outcome::Ack => Outcome::Ack,
        wit::Outcome::Defer(millis) => Outcome::Defer(millis.map(Duration::from_millis)),
        wit::Outcome::Reject(wit::Rejection { reason, description }) => {
            let reason = match reason {
                wit::RejectionReason::Unacceptable => Reason::Unacceptable,
                wit::RejectionReason::DeliveryError => Reason::DeliveryError,
                wit::RejectionReason::None => Reason::None,
            };
            Outcome::Reject(Rejection { reason, description })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    #[test]
    fn a_guest_sees_numbers_in_digits_and_bytes_in_base64() {
        let headers: Headers = [
            ("text", HeaderValue::from("a")),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"\xff\xfe"))),
            ("number", HeaderValue::Number("7".into())),
            ("more", HeaderValue::Binary(Bytes::from_static(b"x"))),
        ]
        .into_iter()
        .collect();
        let texts: Vec<_> = headers_as_text(&headers).collect();
        assert_eq!(
            texts.iter().map(|(name, text)| (*name, &**text)).collect::<Vec<_>>(),
            [("text", "a"), ("raw", "//4="), ("number", "7"), ("more", "eA==")]
        );
    }
}
