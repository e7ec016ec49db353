//! Converts messages to the JSON of the columns `message` and `headers`, and back. Messages in this
//! format may already wait in queues, so it must not change.

mod body;
mod headers;

use std::time::Duration;

use pumphouse_contract::{Message, Outgoing, TextError, text_error};

/// The limits for the JSON text of a body and of its headers. A source reads no more than this, and
/// a sink writes no more.
pub(crate) const MAX_BODY_BYTES: usize = 8 << 20;
pub(crate) const MAX_HEADER_BYTES: usize = 1 << 20;

/// The longest delay or lease. It is the same as the embedded broker's longest delay.
pub(crate) const MAX_DELAY: Duration = Duration::from_hours(7 * 24);

/// A message with this header and an empty body is a row whose `message` is SQL's NULL.
const NULL_BODY: &str = "pumphouse-null-body";

/// A message to insert.
pub(crate) struct NewRow {
    /// Empty for SQL's NULL.
    pub(crate) body: String,
    pub(crate) headers: String,
    pub(crate) delay: Duration,
}

/// Converts a message to a row. Fails if the message exceeds a limit.
pub(crate) fn encode(message: &Outgoing) -> Result<NewRow, TextError> {
    let is_null = message.body.is_empty() && message.headers.get(NULL_BODY).is_some();
    let (body, encoding) =
        if is_null { (String::new(), None) } else { body::encode(&message.body) };
    let headers = headers::encode(message, encoding);
    for (part, bytes, max) in
        [("body", body.len(), MAX_BODY_BYTES), ("headers", headers.len(), MAX_HEADER_BYTES)]
    {
        if bytes > max {
            return Err(text_error!("{part} too large: {bytes} bytes as JSON, limit {max}"));
        }
    }

    let delay = message.delay.unwrap_or_default();
    if delay > MAX_DELAY {
        return Err(text_error!("delay too long: {delay:?}, limit 7 days"));
    }
    Ok(NewRow { body, headers, delay })
}

/// Returns the message without its id and time. If it's undecodable, also returns why.
pub(crate) fn decode(body: &str, headers: &str) -> (Message, Option<String>) {
    let (mut message, encoding) = headers::decode(headers);
    if body.is_empty() {
        message.headers.set(NULL_BODY, "true");
    }
    let decoded = body::decode(body, encoding.as_deref());

    let error = decoded.as_ref().err().map(ToString::to_string);
    message.body = decoded.unwrap_or_else(|_| body.into()).into();
    (message, error)
}
