//! `pumphouse peek`: shows the messages in an embedded queue.

use anyhow::{Result, ensure};
use pumphouse_admin::{JsonMessage, MessageList};
use pumphouse_contract::copy::names::ORIGINAL_MESSAGE_ID;
use pumphouse_telemetry::Escaped;

use crate::args::Peek;
use crate::exit::{Exit, print};
use crate::input::check_name;
use crate::output::render::count;
use crate::remote::client::Client;

pub(crate) fn peek(arguments: &Peek) -> Result<Exit> {
    check_name("queue", &arguments.queue)?;
    let max = if arguments.id.is_some() { usize::MAX } else { arguments.max };
    let path = format!("/v1/queues/{}/messages?max={max}", arguments.queue);
    let mut response: MessageList = Client::find(&arguments.host)?.get(&path)?;
    if let Some(id) = &arguments.id {
        let searched = response.messages.len();
        response.messages.retain(|message| {
            message.id == *id
                || message
                    .headers
                    .iter()
                    .any(|(name, value)| name == ORIGINAL_MESSAGE_ID && value == id)
        });
        ensure!(
            !response.messages.is_empty(),
            "none of the first {searched} messages has the id {id}"
        );
    }

    if arguments.json {
        print(serde_json::to_string(&response)?);
        return Ok(Exit::Done);
    }

    response.messages.iter().for_each(show);
    print(format!("{} shown", response.messages.len()));
    Ok(Exit::Done)
}

fn show(message: &JsonMessage) {
    let state = message.state.as_deref().unwrap_or_default();
    // Say "from this queue", because a dead letter also has a `deliveryCount` header, which counts
    // the deliveries from its original queue.
    let deliveries = match message.delivery_count {
        0 => String::new(),
        times => format!(", delivered {} from this queue", count(times.into(), "time")),
    };

    print(format!("{} ({state}{deliveries})", message.id));
    for (name, value) in &message.headers {
        print(format!("  {}: {}", Escaped(name), Escaped(value)));
    }

    match &message.body_base64 {
        Some(body) => print(format!("  base64 {body}")),
        None => print(format!("  {}", Escaped(message.body.as_deref().unwrap_or_default()))),
    }
}
