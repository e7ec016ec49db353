use pumphouse_sdk::{Failure, Message, Outcome, OutgoingMessage, publish};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    publish("events", OutgoingMessage::new(message.body))?;
    Ok(Outcome::ack())
}
