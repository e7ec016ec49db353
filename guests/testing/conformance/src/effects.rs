//! Runs the test handler's commands `publish` and `sql`. The table in `lib.rs` lists their keys.

use std::time::Duration;

use pumphouse_sdk::sql::{self, Row, ToSql};
use pumphouse_sdk::{Failure, Message, OutgoingMessage, log};
use serde_json::Value;

pub(crate) fn publish(command: &Value, cause: &Message) -> Result<(), Failure> {
    let mut message = OutgoingMessage::new(match command["bytes"].as_u64() {
        Some(size) => "x".repeat(size.try_into()?),
        None => to_text(&command["body"]).unwrap_or_default(),
    })
    .caused_by(cause);
    for (name, value) in command["headers"].as_object().into_iter().flatten() {
        message = message.header(name, to_text(value).unwrap_or_default());
    }
    message.content_type = to_text(&command["content_type"]);
    message.ordering_key = to_text(&command["key"]);
    message.delay = command["delay_ms"].as_u64().map(Duration::from_millis);

    let destination = command["to"].as_str().unwrap_or_default();
    let times = command["times"].as_u64().unwrap_or(1);
    (0..times).try_for_each(|_| pumphouse_sdk::publish(destination, message.clone()))
}

/// Runs the statement, and logs its rows as a JSON array. Each row is an array of texts and nulls.
pub(crate) fn query(command: &Value) -> Result<(), Failure> {
    let statement = command["statement"].as_str().unwrap_or_default();
    let values: Vec<_> =
        command["parameters"].as_array().into_iter().flatten().map(to_text).collect();
    let parameters: Vec<_> = values.iter().map(|value| value as &dyn ToSql).collect();

    let rows = sql::query(statement, &parameters)
        .map_err(|error| Failure::Error(format!("{}: {}", error.code, error.message)))?;

    let rows: Vec<_> = rows.iter().map(to_texts).collect::<Result<_, _>>()?;
    log::line(log::Level::Info, "sql", &serde_json::to_string(&rows)?);
    Ok(())
}

fn to_texts(row: &Row) -> Result<Vec<Option<String>>, sql::Error> {
    (0..row.columns().len()).map(|position| row.get(position)).collect()
}

fn to_text(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}
