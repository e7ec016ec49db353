//! `pumphouse peek`: shows the messages in an embedded queue.

use anyhow::{Result, bail};
use serde_json::Value;

use crate::args::Peek;
use crate::commands::client::Client;
use crate::exit::{Exit, print};
use crate::host;

pub(crate) fn peek(arguments: &Peek) -> Result<Exit> {
    let config = host::load(&arguments.config)?.config;
    let is_invalid = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    if arguments.queue.is_empty() || arguments.queue.contains(is_invalid) {
        bail!("invalid queue name {:?}; use letters, digits, `-`, `_` and `.`", arguments.queue);
    }
    let path = format!("/v1/queues/{}/messages?max={}", arguments.queue, arguments.max);
    let response = Client::from_config(&config)?.get(&path)?;
    if arguments.json {
        print(&response);
        return Ok(Exit::Done);
    }
    let messages = response.get("messages").and_then(Value::as_array).cloned().unwrap_or_default();
    for message in &messages {
        show(message);
    }
    print(format!("{} shown", messages.len()));
    Ok(Exit::Done)
}

fn show(message: &Value) {
    let text = |name: &str| message.get(name).map(printable).unwrap_or_default();
    print(format!("{} ({}, delivered {} times)", text("id"), text("state"), text("deliveries")));
    for header in message.get("headers").and_then(Value::as_array).into_iter().flatten() {
        if let Some([name, value]) = header.as_array().map(Vec::as_slice) {
            print(format!("  {}: {}", printable(name), printable(value)));
        }
    }
    let body = message.get("body").filter(|body| !body.is_null());
    print(format!(
        "  {}",
        body.map_or_else(|| format!("base64 {}", text("body_base64")), printable)
    ));
}

/// Text without quotation marks, and with control characters escaped to protect the terminal.
fn printable(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    text.chars()
        .flat_map(|c| if c.is_control() { c.escape_default().collect::<Vec<_>>() } else { vec![c] })
        .collect()
}
