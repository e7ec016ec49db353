//! Shows retries in the quickstart. It defers the message `once` one time, and all others always.

use std::time::Duration;

use pumphouse_sdk::{Message, Outcome, log};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Outcome {
    log::info(format!("id={} count={}", message.id, message.delivery_count));
    match (message.body.as_slice(), message.delivery_count) {
        (b"once", 0) => Outcome::defer_for(Duration::from_secs(2)),
        (b"once", _) => Outcome::ack(),
        _ => Outcome::defer(), // the subscription's `retry` chooses the delay
    }
}
