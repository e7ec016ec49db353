//! Answers a function for Lambda that deletes its own message, or changes its visibility.
//!
//! Such a request never reaches SQS, because only the call's outcome settles a message. A request
//! that this module doesn't recognize is safe too: SQS refuses the host's receipt handles.

use std::time::Duration;

use bytes::Bytes;
use http::Response;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use pumphouse_contract::lambda::RECEIPT_HANDLE_PREFIX;
use pumphouse_contract::{Fault, Outcome};
use serde_json::{Value, json};

/// Limits what the host parses. A full batch is much smaller.
const MAX_BODY_BYTES: usize = 16 * 1024;

/// SQS refuses a longer one.
const MAX_VISIBILITY_SECONDS: u64 = 12 * 60 * 60;

const DELETION_IGNORED: &str =
    "; the function had deleted its message, but only returning removes it";

/// One request about the call's own message.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    Delete,
    Visibility(Duration),
}

impl Change {
    /// Each action also exists with the suffix `Batch`. Some SDKs omit a timeout of 0.
    fn parse(action: &str, timeout: Option<&str>) -> Option<Self> {
        match action.strip_suffix("Batch").unwrap_or(action) {
            "DeleteMessage" => Some(Self::Delete),
            "ChangeMessageVisibility" => {
                let seconds = timeout.unwrap_or("0").parse().ok()?;
                (seconds <= MAX_VISIBILITY_SECONDS)
                    .then(|| Self::Visibility(Duration::from_secs(seconds)))
            }
            _ => None,
        }
    }
}

/// What a call has asked SQS to do with its own message.
#[derive(Debug, Clone, Copy, Default)]
pub struct MessageRequests {
    visibility: Option<Duration>,
    is_deleted: bool,
}

impl MessageRequests {
    pub(crate) fn add(&mut self, change: Change) {
        match change {
            Change::Delete => self.is_deleted = true,
            Change::Visibility(timeout) => self.visibility = Some(timeout),
        }
    }

    /// Makes the last visibility timeout the delay of the message's retry. Explains why a deleted
    /// message returns.
    pub fn apply_to(self, result: &mut Result<Outcome, Fault>) {
        match result {
            Ok(Outcome::Defer(delay)) => *delay = delay.or(self.visibility),
            Ok(Outcome::Ack | Outcome::Reject(_)) => {}
            Err(fault) => {
                fault.retry_delay = self.visibility;
                if self.is_deleted {
                    fault.detail.push_str(DELETION_IGNORED);
                }
            }
        }
    }
}

/// Returns `None` unless this is a request to SQS whose receipt handles are all from the host.
pub(crate) fn answer(headers: &HeaderMap, body: &[u8]) -> Option<(Response<Bytes>, Change)> {
    if body.len() > MAX_BODY_BYTES {
        return None;
    }

    let (content_type, (text, change)) = if let Some(target) = headers.get("x-amz-target") {
        let action = target.to_str().ok()?.strip_prefix("AmazonSQS.")?;
        ("application/x-amz-json-1.0", answer_json(action, body)?)
    } else if headers.get(AUTHORIZATION)?.to_str().ok()?.contains("/sqs/aws4_request") {
        ("text/xml", answer_query(str::from_utf8(body).ok()?)?)
    } else {
        return None;
    };

    let mut response = Response::new(text.into());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    Some((response, change))
}

fn answer_json(action: &str, body: &[u8]) -> Option<(String, Change)> {
    // Saves parsing the requests of other actions.
    Change::parse(action, None)?;

    let request: Value = serde_json::from_slice(body).ok()?;
    let change_in = |entry: &Value| {
        Change::parse(action, entry.get("VisibilityTimeout").map(Value::to_string).as_deref())
    };
    let Some(entries) = request.get("Entries").and_then(Value::as_array) else {
        let change = change_in(&request)?;
        return are_from_host(&[handle_in(&request)]).then(|| ("{}".to_owned(), change));
    };

    let change = change_in(entries.last()?)?;
    let handles: Vec<_> = entries.iter().map(handle_in).collect();
    let successful: Vec<_> = entries.iter().map(|entry| json!({ "Id": entry.get("Id") })).collect();
    are_from_host(&handles)
        .then(|| (json!({ "Successful": successful, "Failed": [] }).to_string(), change))
}

fn handle_in(entry: &Value) -> &str {
    entry.get("ReceiptHandle").and_then(Value::as_str).unwrap_or_default()
}

/// SDKs from before November 2023 send a form, and expect XML.
fn answer_query(form: &str) -> Option<(String, Change)> {
    let action = *values_in(form, "Action").first()?;
    let change = Change::parse(action, values_in(form, "VisibilityTimeout").pop())?;
    if !are_from_host(&values_in(form, "ReceiptHandle")) {
        return None;
    }

    let entry = |id| format!("<{action}ResultEntry><Id>{id}</Id></{action}ResultEntry>");
    let entries: String = values_in(form, "Id").into_iter().map(entry).collect();
    let result = format!("<{action}Result>{entries}</{action}Result>");
    Some((format!("<{action}Response>{result}</{action}Response>"), change))
}

/// The values of `name`, also in entries such as `DeleteMessageBatchRequestEntry.1.Id`. Actions,
/// ids, numbers and the prefix of handles have no characters that need decoding.
fn values_in<'a>(form: &'a str, name: &str) -> Vec<&'a str> {
    let fields = form.split('&').filter_map(|field| field.split_once('='));
    fields.filter(|(key, _)| key.rsplit('.').next() == Some(name)).map(|(_, value)| value).collect()
}

fn are_from_host(handles: &[&str]) -> bool {
    !handles.is_empty() && handles.iter().all(|handle| handle.starts_with(RECEIPT_HANDLE_PREFIX))
}
