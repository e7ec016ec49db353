//! The second stage of the quickstart's pipeline. Its subscription skips repeats, so it needn't.

use pumphouse_sdk::{Failure, Message, Outcome, log};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    let key = message.header("idempotency-key").unwrap_or_default();
    log::info(format!("shipped {}, idempotency-key={key}", message.body_str()?));
    Ok(Outcome::ack())
}
