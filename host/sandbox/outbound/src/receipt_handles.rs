//! Answers in place of SQS when a handler that was written for AWS Lambda deletes its own message,
//! or changes the message's visibility timeout. The request names the message by a receipt handle,
//! which the host made up when it built the Lambda event.
//!
//! Such a request never reaches SQS, because only the call's outcome decides what happens to a
//! message. A request that this module doesn't recognize does no harm either: SQS refuses the
//! host's made-up receipt handles.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http::Response;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use pumphouse_contract::lambda::position_in_receipt_handle;
use pumphouse_contract::{Fault, Outcome};
use serde_json::{Value, json};

/// Larger requests aren't parsed. A request for a full batch of messages is much smaller.
const MAX_BODY_BYTES: usize = 16 * 1024;

/// The longest visibility timeout that SQS accepts.
const MAX_VISIBILITY_SECONDS: u64 = 12 * 60 * 60;

const DELETION_IGNORED: &str =
    "; the function had deleted its message, but only returning removes it";

/// One request about one of the call's own messages.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    Delete,
    Visibility(Duration),
}

impl Change {
    /// Returns `None` for any other action of SQS, or an invalid timeout. Each action also exists
    /// with the suffix `Batch`. A missing timeout means 0, because some SDKs omit that value.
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

/// The changes in one request, each with the position of its message in the call's batch.
type Changes = Vec<(usize, Change)>;

/// What a call has asked SQS to do with its own messages, by their positions in its batch.
#[derive(Debug, Default)]
pub struct MessageRequests {
    visibilities: BTreeMap<usize, Duration>,
    has_deleted: bool,
}

impl MessageRequests {
    pub(crate) fn add(&mut self, changes: Changes) {
        for (position, change) in changes {
            match change {
                Change::Delete => self.has_deleted = true,
                Change::Visibility(timeout) => _ = self.visibilities.insert(position, timeout),
            }
        }
    }

    /// Adjusts the call's result. The last visibility timeout that the call set for a message
    /// becomes the delay of its retry, unless the outcome has a delay. If the call deleted a
    /// message and then failed, the fault's text explains why the message comes back.
    pub fn apply_to(self, result: &mut Result<Vec<Outcome>, Fault>) {
        let visibility = |position| self.visibilities.get(&position).copied();
        match result {
            Ok(outcomes) => {
                for (position, outcome) in outcomes.iter_mut().enumerate() {
                    if let Outcome::Defer(delay) = outcome {
                        *delay = delay.or(visibility(position));
                    }
                }
            }
            // A fault's delay applies only if the call had a single message, which is at position
            // 0.
            Err(fault) => {
                fault.retry_delay = visibility(0);
                if self.has_deleted {
                    fault.detail.push_str(DELETION_IGNORED);
                }
            }
        }
    }
}

/// Returns the response that SQS would give, and the changes that the request asks for. `None`
/// unless this is a request to SQS whose receipt handles are all from the host.
pub(crate) fn answer(headers: &HeaderMap, body: &[u8]) -> Option<(Response<Bytes>, Changes)> {
    if body.len() > MAX_BODY_BYTES {
        return None;
    }

    let (content_type, (text, changes)) = if let Some(target) = headers.get("x-amz-target") {
        let action = target.to_str().ok()?.strip_prefix("AmazonSQS.")?;
        ("application/x-amz-json-1.0", answer_json(action, body)?)
    } else if headers.get(AUTHORIZATION)?.to_str().ok()?.contains("/sqs/aws4_request") {
        ("text/xml", answer_query(str::from_utf8(body).ok()?)?)
    } else {
        return None;
    };

    let mut response = Response::new(text.into());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    Some((response, changes))
}

fn answer_json(action: &str, body: &[u8]) -> Option<(String, Changes)> {
    // Returns early for other actions, so that their bodies aren't parsed.
    Change::parse(action, None)?;

    let request: Value = serde_json::from_slice(body).ok()?;
    let change_in = |entry: &Value| {
        let timeout = entry.get("VisibilityTimeout").map(Value::to_string);
        parse_entry(action, entry.get("ReceiptHandle")?.as_str()?, timeout.as_deref())
    };
    let Some(entries) = request.get("Entries").and_then(Value::as_array) else {
        return Some(("{}".to_owned(), vec![change_in(&request)?]));
    };

    let changes = all_or_none(entries.iter().map(change_in))?;
    let successful: Vec<_> = entries.iter().map(|entry| json!({ "Id": entry.get("Id") })).collect();
    Some((json!({ "Successful": successful, "Failed": [] }).to_string(), changes))
}

/// Answers a request in the older protocol of SQS. SDKs from before November 2023 send a form, and
/// expect XML. The fields of an entry share a prefix, such as `DeleteMessageBatchRequestEntry.1.`.
/// The form needs no URL decoding, because the values that we read contain no special characters.
fn answer_query(form: &str) -> Option<(String, Changes)> {
    let fields: BTreeMap<_, _> = form.split('&').filter_map(|it| it.split_once('=')).collect();
    let action = *fields.get("Action")?;
    let ending_with = |name: &'static str| {
        fields.iter().filter_map(move |(key, value)| Some((key.strip_suffix(name)?, *value)))
    };

    let changes = all_or_none(ending_with("ReceiptHandle").map(|(prefix, handle)| {
        let timeout = fields.get(format!("{prefix}VisibilityTimeout").as_str());
        parse_entry(action, handle, timeout.copied())
    }))?;

    let entry = |(_, id)| format!("<{action}ResultEntry><Id>{id}</Id></{action}ResultEntry>");
    let entries: String = ending_with(".Id").map(entry).collect();
    let result = format!("<{action}Result>{entries}</{action}Result>");
    Some((format!("<{action}Response>{result}</{action}Response>"), changes))
}

fn parse_entry(action: &str, handle: &str, timeout: Option<&str>) -> Option<(usize, Change)> {
    Some((position_in_receipt_handle(handle)?, Change::parse(action, timeout)?))
}

/// `None` if there are no entries, or if one isn't about a message of the call.
fn all_or_none(entries: impl Iterator<Item = Option<(usize, Change)>>) -> Option<Changes> {
    entries.collect::<Option<Changes>>().filter(|changes| !changes.is_empty())
}
