//! Answers a function for Lambda that deletes its own message, or changes its visibility.
//!
//! Such a request succeeds and has no effect, because only the call's outcome settles a message. A
//! request that this module doesn't recognize is safe too: SQS refuses the host's receipt handles.

use bytes::Bytes;
use http::Response;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use pumphouse_contract::lambda::RECEIPT_HANDLE_PREFIX;
use serde_json::{Value, json};

/// Each also exists with the suffix `Batch`.
const ACTIONS: [&str; 2] = ["DeleteMessage", "ChangeMessageVisibility"];

/// Limits what the host parses. A full batch is much smaller.
const MAX_BODY_BYTES: usize = 16 * 1024;

/// Returns `None` unless this is a request to SQS whose receipt handles are all from the host.
pub(crate) fn answer(headers: &HeaderMap, body: &[u8]) -> Option<Response<Bytes>> {
    if body.len() > MAX_BODY_BYTES {
        return None;
    }

    let (content_type, text) = if let Some(target) = headers.get("x-amz-target") {
        let action = target.to_str().ok()?.strip_prefix("AmazonSQS.")?;
        ("application/x-amz-json-1.0", answer_json(action, body)?)
    } else if headers.get(AUTHORIZATION)?.to_str().ok()?.contains("/sqs/aws4_request") {
        ("text/xml", answer_query(str::from_utf8(body).ok()?)?)
    } else {
        return None;
    };

    let mut response = Response::new(text.into());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    Some(response)
}

fn answer_json(action: &str, body: &[u8]) -> Option<String> {
    if !takes_handles(action) {
        return None;
    }

    let request: Value = serde_json::from_slice(body).ok()?;
    let Some(entries) = request.get("Entries").and_then(Value::as_array) else {
        return are_from_host(&[handle_in(&request)]).then(|| "{}".to_owned());
    };

    let handles: Vec<_> = entries.iter().map(handle_in).collect();
    let successful: Vec<_> = entries.iter().map(|entry| json!({ "Id": entry.get("Id") })).collect();
    are_from_host(&handles).then(|| json!({ "Successful": successful, "Failed": [] }).to_string())
}

fn handle_in(entry: &Value) -> &str {
    entry.get("ReceiptHandle").and_then(Value::as_str).unwrap_or_default()
}

/// SDKs from before November 2023 send a form, and expect XML.
fn answer_query(form: &str) -> Option<String> {
    let action = *values_in(form, "Action").first()?;
    if !takes_handles(action) || !are_from_host(&values_in(form, "ReceiptHandle")) {
        return None;
    }

    let entry = |id| format!("<{action}ResultEntry><Id>{id}</Id></{action}ResultEntry>");
    let entries: String = values_in(form, "Id").into_iter().map(entry).collect();
    Some(format!("<{action}Response><{action}Result>{entries}</{action}Result></{action}Response>"))
}

/// The values of `name`, also in entries such as `DeleteMessageBatchRequestEntry.1.Id`. Actions,
/// ids and the prefix of handles have no characters that need decoding.
fn values_in<'a>(form: &'a str, name: &str) -> Vec<&'a str> {
    let fields = form.split('&').filter_map(|field| field.split_once('='));
    fields.filter(|(key, _)| key.rsplit('.').next() == Some(name)).map(|(_, value)| value).collect()
}

fn takes_handles(action: &str) -> bool {
    ACTIONS.contains(&action.strip_suffix("Batch").unwrap_or(action))
}

fn are_from_host(handles: &[&str]) -> bool {
    !handles.is_empty() && handles.iter().all(|handle| handle.starts_with(RECEIPT_HANDLE_PREFIX))
}
