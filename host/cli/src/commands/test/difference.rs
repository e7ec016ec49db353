//! Compares what a case expects with what the handler did. Each difference is a text for people.

use bytes::Bytes;
use http::{HeaderValue, Request};
use pumphouse_config::format_duration;
use pumphouse_contract::{CallReport, Fault, MissingGrant, Outcome, Outgoing};
use pumphouse_pump::AddressedMessage;
use pumphouse_telemetry::Escaped;

use super::case::{Exchange, Expected, ExpectedMessage};
use super::{diff, json};
use crate::output::render;

/// The fault of a batch may quote only the start of a rejection.
const MAX_QUOTED_CHARACTERS: usize = 40;
/// What our SDKs say if the handler answers several messages with one rejection.
const REJECTED_BATCH: &str = "the whole batch was rejected";

const VALUES_HINT: &str = "\nhint: that advice is for a host, and tests read no variables or files; add the value to [secrets] or [settings] in the case";

pub(super) fn of_outcome(expected: &Expected, call: &CallReport) -> Option<String> {
    let (outcome, reason, error) = match &call.result {
        Ok(Outcome::Ack) => ("ack", None, ""),
        Ok(Outcome::Defer(_)) => ("defer", None, ""),
        Ok(Outcome::Reject(rejection)) => {
            ("reject", Some(rejection.reason), rejection.description.as_str())
        }
        Err(fault) => ("fault", None, fault.detail.as_str()),
    };
    let is_expected = outcome == expected.outcome
        && (expected.reason.is_none() || reason == expected.reason)
        && expected.error_contains.as_ref().is_none_or(|part| error.contains(part));
    if is_expected {
        return None;
    }

    let reason = expected.reason.map(|reason| format!(" ({reason})")).unwrap_or_default();
    let part = expected.error_contains.as_ref().map(|part| format!(" with {part:?} in its error"));
    let actual = render::result(&call.into());
    let hint = match &call.result {
        Err(fault) if fault.missing_grant == Some(MissingGrant::SettingOrSecret) => VALUES_HINT,
        _ => "",
    };
    Some(format!(
        "expected: {}{reason}{}\nactual:   {actual}{}{hint}",
        expected.outcome,
        part.unwrap_or_default(),
        render::backtrace(call),
    ))
}

/// Describes a batch whose failure no message explains. A host would retry the messages one by one,
/// so all would be handled in the end. The case still fails, because the handler would have to
/// process each message twice.
pub(super) fn of_failed_batch(fault: &Fault, has_only_acks: bool) -> String {
    let call = CallReport::fault(fault.clone());
    let (result, backtrace) = (render::result(&(&call).into()), render::backtrace(&call));
    let alone = if has_only_acks { "each message succeeds" } else { "no message has this error" };
    format!("{alone} alone, but their batch {result}{backtrace}")
}

/// Whether a message's separate call shows that it has caused the fault of its batch.
pub(super) fn explains_fault(expected: &Expected, alone: &CallReport, batch: &Fault) -> bool {
    match &alone.result {
        Ok(Outcome::Ack | Outcome::Defer(_)) => false,
        Ok(Outcome::Reject(rejection)) => {
            batch.detail.contains(REJECTED_BATCH) || has_text(batch, &rejection.description)
        }
        Err(fault) if fault.detail == batch.detail => true,
        Err(fault) => match fault.backtrace.first() {
            Some(place) => batch.backtrace.first() == Some(place),
            None => expected.error_contains.as_ref().is_some_and(|it| batch.detail.contains(it)),
        },
    }
}

/// Whether this is the text of the fault's error. The fault may have shortened or escaped it.
fn has_text(Fault { detail, .. }: &Fault, text: &str) -> bool {
    let plain = text.chars().take_while(|it| !it.is_control());
    let start = String::from_iter(plain.take(MAX_QUOTED_CHARACTERS));
    if start != text {
        return !start.is_empty() && detail.contains(&start);
    }
    // A short text, such as "no", may be a part of any error.
    detail == text
        || detail.ends_with(&format!(": {text}"))
        || detail.contains(&format!(": {text} ("))
}

/// Compares the messages in the order in which the handler published them.
pub(super) fn of_published(expected: &Expected, actual: &[AddressedMessage]) -> Vec<String> {
    let Some(expected) = &expected.published else { return Vec::new() };

    let wanted: Vec<_> = expected.iter().map(|message| &*message.destination).collect();
    let used: Vec<_> = actual.iter().map(|message| &*message.destination).collect();
    if wanted != used {
        let (wanted, used) = (list_destinations(&wanted), list_destinations(&used));
        return vec![format!("published other messages\nexpected: {wanted}\nactual:   {used}")];
    }

    let mut differences = Vec::new();
    for (number, (expected, actual)) in (1..).zip(expected.iter().zip(actual)) {
        let name = format!("published message {number} (to {})", Escaped(&actual.destination));
        let found = of_message(expected, &actual.message);
        differences.extend(found.iter().map(|difference| format!("{name} {difference}")));
    }
    differences
}

fn list_destinations(names: &[&str]) -> String {
    if names.is_empty() {
        return "none".to_owned();
    }
    render::first_messages(names, |name| format!("to {}", Escaped(name))).join(", ")
}

fn of_message(expected: &ExpectedMessage, actual: &Outgoing) -> Vec<String> {
    let mut differences = Vec::new();
    let mut compare = |what: &str, expected: Option<&str>, actual: Vec<&str>| {
        let Some(expected) = expected.filter(|value| !actual.contains(value)) else { return };
        let actual: Vec<_> = actual.iter().map(|value| format!("{value:?}")).collect();
        let actual = if actual.is_empty() { "none".to_owned() } else { actual.join(", ") };
        differences.push(format!(
            "has a wrong or missing {what}\nexpected: {expected:?}\nactual:   {actual}"
        ));
    };

    for (name, value) in &expected.headers {
        let headers = actual.headers.iter().filter(|(other, _)| other == name);
        let values = headers.filter_map(|(_, value)| value.as_str()).collect();
        compare(&format!("header `{name}`"), Some(value), values);
    }
    for (what, expected, actual) in [
        ("content type", &expected.content_type, &actual.content_type),
        ("ordering key", &expected.ordering_key, &actual.ordering_key),
    ] {
        compare(what, expected.as_deref(), actual.as_deref().into_iter().collect());
    }
    let delay = format_duration(actual.delay.unwrap_or_default());
    compare("delay", expected.delay.map(format_duration).as_deref(), vec![&delay]);

    differences.extend(expected.body.as_ref().and_then(|body| of_body(body, &actual.body)));
    differences
}

/// The differences in the headers and the body.
pub(super) fn of_request(expected: &Exchange, request: &Request<Bytes>) -> Vec<String> {
    let mut differences = Vec::new();
    for (name, value) in &expected.headers {
        let sent: Vec<&HeaderValue> = request.headers().get_all(name).iter().collect();
        if !sent.contains(&value) {
            let sent: Vec<_> = sent.iter().map(|value| quote(value)).collect();
            let sent = if sent.is_empty() { "no such header".to_owned() } else { sent.join(", ") };
            differences.push(format!(
                "has a wrong or missing header `{name}`\nexpected: {}\nactual:   {sent}",
                quote(value)
            ));
        }
    }

    differences.extend(expected.body.as_ref().and_then(|body| of_body(body, request.body())));
    differences
}

fn quote(value: &HeaderValue) -> String {
    format!("{:?}", String::from_utf8_lossy(value.as_bytes()))
}

/// A diff of two bodies, or `None` if they are equal. If both are JSON, spaces and the order of
/// keys don't count, because they differ between libraries.
fn of_body(expected: &[u8], actual: &[u8]) -> Option<String> {
    let (expected, actual) = match (json::normalize(expected), json::normalize(actual)) {
        (Some(expected), Some(actual)) => (expected, actual),
        _ => (escape_lines(expected), escape_lines(actual)),
    };
    let diff = diff::of_lines(&expected, &actual)?;
    Some(format!("has a different body (- expected, + actual)\n{diff}"))
}

/// Turns a body into text for a diff. Escapes invalid UTF-8, carriage returns and backslashes, so
/// that different bodies always give different texts.
fn escape_lines(body: &[u8]) -> String {
    let mut text = String::new();
    for chunk in body.utf8_chunks() {
        text += &chunk.valid().replace('\\', r"\\").replace('\r', r"\r");
        text += &chunk.invalid().escape_ascii().to_string();
    }
    text + "\n"
}
