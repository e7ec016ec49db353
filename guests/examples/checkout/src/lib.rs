//! The first stage of the quickstart's pipeline: publishes a request to ship each order.

use pumphouse_sdk::{Failure, Message, Outcome, publish};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    publish("shipping", format!("parcel for {}", message.body_str()?))?;
    Ok(Outcome::ack()) // the message leaves only now
}
