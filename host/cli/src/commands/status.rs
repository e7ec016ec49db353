//! `pumphouse status`: shows the subscriptions and handlers of a running host.

use anyhow::Result;
use serde_json::Value;

use crate::args::Status;
use crate::commands::client::Client;
use crate::commands::table::{Column, table};
use crate::exit::{Exit, print};

pub(crate) fn status(arguments: &Status) -> Result<Exit> {
    let client = Client::find(&arguments.host)?;
    let response = client.get("/status")?;
    if arguments.json {
        print(&response);
        return Ok(Exit::Done);
    }
    if let Some(problem) = response.get("configuration_problem").and_then(Value::as_str) {
        print(format!(
            "the configuration file has errors, and an earlier one is in use: {problem}\n"
        ));
    }
    let rows = |list: &str, fields: &[&str]| -> Vec<Vec<String>> {
        let all = response.get(list).and_then(Value::as_array).into_iter().flatten();
        all.map(|entry| fields.iter().map(|field| text(entry, field)).collect()).collect()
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
    print(table(&columns, &subscriptions));
    let handlers = rows("handlers", &["name", "digest", "problem"]);
    let columns = [Column::Left("HANDLER"), Column::Left("VERSION"), Column::Left("PROBLEM")];
    print(format!("\n{}", table(&columns, &handlers)));
    Ok(Exit::Done)
}

fn text(entry: &Value, field: &str) -> String {
    match entry.get(field) {
        None | Some(Value::Null) => String::new(),
        // Enough of the digest to distinguish versions.
        Some(Value::String(text)) if field == "digest" => text.chars().take(12).collect(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}
