//! Presents the messages that a handler has published. Escapes all of their text.

use pumphouse_admin::JsonMessage;
use pumphouse_config::format_duration;
use pumphouse_contract::{Message, Outgoing};
use pumphouse_pump::AddressedMessage;
use pumphouse_telemetry::Escaped;
use serde_json::{Value, json};

/// The fields of a message as in `peek --json`, with `destination` and `delay_ms`.
pub(crate) fn as_json(AddressedMessage { destination, message }: &AddressedMessage) -> Value {
    let mut json = json!(JsonMessage::new(&to_message(message), ""));

    if let Some(fields) = json.as_object_mut() {
        // Only a received message has these.
        fields.retain(|name, _| !matches!(name.as_str(), "id" | "source" | "delivery_count"));
        fields.insert("destination".to_owned(), (**destination).into());
        if let Some(delay) = message.delay {
            fields.insert("delay_ms".to_owned(), (delay.as_millis() as u64).into());
        }
    }
    json
}

/// The whole message, in several lines.
pub(crate) fn in_full(addressed: &AddressedMessage) -> String {
    let json = JsonMessage::new(&to_message(&addressed.message), "");
    let mut lines = vec![format!("→ {}", address(addressed))];

    let content_type = json.content_type.map(|value| ("content-type".to_owned(), value));
    for (name, value) in content_type.iter().chain(&json.headers) {
        lines.push(format!("{}: {}", Escaped(name), Escaped(value)));
    }
    lines.push(match json.body_base64 {
        Some(body) => format!("base64 {body}"),
        None => Escaped(&json.body.unwrap_or_default()).to_string(),
    });
    lines.join("\n    ")
}

/// Such as `shipping (key A-1, delay 5s)`.
pub(crate) fn address(AddressedMessage { destination, message }: &AddressedMessage) -> String {
    let key = message.ordering_key.as_deref().map(|key| format!("key {}", Escaped(key)));
    let delay = message.delay.map(|delay| format!("delay {}", format_duration(delay)));

    let options: Vec<_> = key.into_iter().chain(delay).collect();
    if options.is_empty() {
        Escaped(destination).to_string()
    } else {
        format!("{} ({})", Escaped(destination), options.join(", "))
    }
}

pub(super) fn to_message(message: &Outgoing) -> Message {
    let Outgoing { headers, content_type, ordering_key, body, .. } = message.clone();
    Message { headers, content_type, ordering_key, body, ..Message::default() }
}
