//! `pumphouse tail`: shows the deliveries of a running host as they happen.

use std::time::Duration;

use anyhow::Result;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::routing::is_all_handlers;
use serde::Deserialize;
use serde_json::Value;

use crate::args::Tail;
use crate::exit::{Exit, note, try_print};
use crate::input::check_name;
use crate::output::render::{count, first_messages, indented, list, result, text};
use crate::remote::client::Client;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Deserialize)]
struct Page {
    deliveries: Vec<Value>,
    skipped: u64,
    next: u64,
}

pub(crate) fn tail(arguments: &Tail) -> Result<Exit> {
    let client = Client::find(&arguments.host)?;
    let mut path = "/v1/deliveries?".to_owned();
    if let Some(name) = &arguments.subscription {
        check_name("subscription", name)?;
        path += &format!("subscription={name}&");
    }

    let mut page: Page = client.get(&path)?;
    note("waiting for deliveries on this host; press Ctrl-C to stop");
    loop {
        std::thread::sleep(POLL_INTERVAL);
        page = client.get(&format!("{path}after={}", page.next))?;
        if page.skipped > 0 {
            note(format!("{} deliveries skipped: too many to show", page.skipped));
        }

        for delivery in &page.deliveries {
            if !try_print(if arguments.json { delivery.to_string() } else { describe(delivery) }) {
                return Ok(Exit::Done);
            }
        }
    }
}

fn describe(delivery: &Value) -> String {
    let [at, id] = ["at", "message_id"].map(|name| text(delivery, name));
    let receiver = describe_receiver(delivery);
    let time = at.split('T').next_back().unwrap_or_default();
    let attempt = delivery.get("delivery_count").and_then(Value::as_u64).unwrap_or_default() + 1;
    let took = match delivery.get("duration_seconds").and_then(Value::as_f64) {
        Some(seconds) => format!("{:.1}ms", seconds * 1000.0),
        None => "no call".to_owned(),
    };

    let result = result(delivery);
    let output = indented(delivery, "output");
    let mut lines =
        vec![format!("{time}  {receiver}  {id}  delivery {attempt}  {took:>7}  {result}{output}")];
    lines.extend(first_messages(list(delivery, "published"), describe_published));
    lines.join("\n  → ")
}

/// The subscription and the version. Names the handler too, unless it gets all messages.
fn describe_receiver(delivery: &Value) -> String {
    let [subscription, handler, digest] =
        ["subscription", "handler", "version"].map(|name| text(delivery, name));
    let version = short_digest(&digest);

    if is_all_handlers(&handler) {
        format!("{subscription} (unmatched)")
    } else if delivery.get("has_single_handler") == Some(&Value::Bool(false)) {
        format!("{subscription}/{handler}@{version}")
    } else {
        format!("{subscription}@{version}")
    }
}

fn describe_published(message: &Value) -> String {
    let [destination, key] = ["destination", "idempotency_key"].map(|name| text(message, name));
    let bytes = message.get("body_bytes").and_then(Value::as_u64).unwrap_or_default();
    format!("{destination}  {}  idempotency-key {key}", count(bytes, "byte"))
}
