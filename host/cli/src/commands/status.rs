//! `pumphouse status`: shows the subscriptions and handlers of a running host.

use anyhow::Result;
use serde_json::Value;

use crate::args::Status;
use crate::commands::client::Client;
use crate::commands::table::{Column, table};
use crate::exit::{Exit, say};

pub(crate) fn status(arguments: &Status) -> Result<Exit> {
    let client = match Client::found(arguments.admin, arguments.config.as_deref())? {
        Ok(client) => client,
        Err(exit) => return Ok(exit),
    };
    let answer = client.get("/status")?;
    if arguments.json {
        say(&answer);
        return Ok(Exit::Done);
    }
    if let Some(problem) = answer.get("configuration_problem").and_then(Value::as_str) {
        say(format!(
            "the configuration file has errors, and an earlier one is in use: {problem}\n"
        ));
    }
    let rows = |list: &str, fields: &[&str]| -> Vec<Vec<String>> {
        let all = answer.get(list).and_then(Value::as_array).into_iter().flatten();
        all.map(|one| fields.iter().map(|field| text(one, field)).collect()).collect()
    };
    let subscriptions =
        rows("subscriptions", &["name", "condition", "in_flight", "handler", "problem"]);
    let columns = [
        Column::Left("SUBSCRIPTION"),
        Column::Left("STATE"),
        Column::Right("IN FLIGHT"),
        Column::Left("HANDLER"),
        Column::Left("PROBLEM"),
    ];
    say(table(&columns, &subscriptions));
    let handlers = rows("handlers", &["name", "digest", "problem"]);
    let columns = [Column::Left("HANDLER"), Column::Left("VERSION"), Column::Left("PROBLEM")];
    say(format!("\n{}", table(&columns, &handlers)));
    Ok(Exit::Done)
}

fn text(one: &Value, field: &str) -> String {
    match one.get(field) {
        None | Some(Value::Null) => String::new(),
        // Enough of the digest to distinguish versions.
        Some(Value::String(text)) if field == "digest" => text.chars().take(12).collect(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}
