//! Formats events as lines of JSON.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;
use tracing::Event;

use super::fields::Fields;
use super::text::escape_invisible;

#[derive(Serialize)]
struct Line<'a> {
    timestamp: &'a str,
    level: &'a str,
    target: &'a str,
    message: &'a Value,
    #[serde(flatten)]
    fields: &'a BTreeMap<&'static str, Value>,
}

/// One flat object: time, level, target and message, then the other fields.
pub(super) fn json_line(timestamp: &str, event: &Event<'_>, Fields(fields): Fields) -> String {
    let mut fields: BTreeMap<_, _> =
        fields.into_iter().map(|(name, value)| (key(name), value)).collect();
    let metadata = event.metadata();

    // Records from the `log` crate have their target in a field.
    let log_target = fields.remove("log.target");
    fields.retain(|name, _| !name.starts_with("log."));
    let message = fields.remove("message").unwrap_or_default();
    let line = Line {
        timestamp,
        level: metadata.level().as_str(),
        target: log_target.as_ref().and_then(Value::as_str).unwrap_or(metadata.target()),
        message: &message,
        fields: &fields,
    };

    let json = serde_json::to_string(&line).unwrap_or_default();
    format!("{}\n", escape_invisible(&json))
}

/// The JSON key for a field. Appends `_` if the name would collide with one of the line's fixed
/// keys.
fn key(field: &str) -> &str {
    match field {
        "timestamp" => "timestamp_",
        "level" => "level_",
        "target" => "target_",
        name => name,
    }
}
