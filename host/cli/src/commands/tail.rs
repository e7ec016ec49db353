//! `pumphouse tail`: shows the deliveries of a running host as they happen.

use std::time::Duration;

use anyhow::Result;
use pumphouse_admin::{Delivery, DeliveryList, PublishedMessage};
use pumphouse_contract::names::short_digest;
use pumphouse_contract::routing::is_all_handlers;
use serde_json::json;

use crate::args::Tail;
use crate::exit::{Exit, note, try_print};
use crate::input::check_name;
use crate::output::render::{count, escape, first_messages_of, indented, result};
use crate::remote::client::Client;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) fn tail(arguments: &Tail) -> Result<Exit> {
    let client = Client::find(&arguments.host)?;
    let mut path = "/v1/deliveries?".to_owned();
    if let Some(name) = &arguments.subscription {
        check_name("subscription", name)?;
        path += &format!("subscription={name}&");
    }

    let mut page: DeliveryList = client.get(&path)?;
    note("waiting for deliveries on this host; press Ctrl-C to stop");
    loop {
        std::thread::sleep(POLL_INTERVAL);
        page = client.get(&format!("{path}after={}", page.next))?;
        if page.skipped > 0 {
            note(format!("{} deliveries skipped: too many to show", page.skipped));
        }

        for delivery in &page.deliveries {
            let text =
                if arguments.json { json!(delivery).to_string() } else { describe(delivery) };
            if !try_print(text) {
                return Ok(Exit::Done);
            }
        }
    }
}

fn describe(delivery: &Delivery) -> String {
    let (at, id) = (escape(&delivery.at), escape(&delivery.message_id));
    let receiver = describe_receiver(delivery);
    let time = at.split('T').next_back().unwrap_or_default();
    let attempt = u64::from(delivery.delivery_count) + 1;
    let took = match delivery.duration_seconds {
        Some(seconds) => format!("{:.1}ms", seconds * 1000.0),
        None => "no call".to_owned(),
    };

    let batch = delivery.batch_size.map(|size| format!("batch of {size}  ")).unwrap_or_default();
    let result = batch + &result(&delivery.result);
    let output = indented(delivery.output.as_deref().unwrap_or_default());
    let mut lines =
        vec![format!("{time}  {receiver}  {id}  delivery {attempt}  {took:>7}  {result}{output}")];
    lines.extend(first_messages_of(
        delivery.published_count,
        &delivery.published,
        describe_published,
    ));
    lines.join("\n  → ")
}

/// The subscription and the version. Names the handler too, unless it gets all messages.
fn describe_receiver(delivery: &Delivery) -> String {
    let (subscription, handler) = (escape(&delivery.subscription), escape(&delivery.handler));
    let version = escape(short_digest(&delivery.version));

    if is_all_handlers(&handler) {
        format!("{subscription} (unmatched)")
    } else if !delivery.has_single_handler {
        format!("{subscription}/{handler}@{version}")
    } else {
        format!("{subscription}@{version}")
    }
}

fn describe_published(message: &PublishedMessage) -> String {
    let (destination, key) = (escape(&message.destination), escape(&message.idempotency_key));
    format!("{destination}  {}  idempotency-key {key}", count(message.body_bytes as u64, "byte"))
}
