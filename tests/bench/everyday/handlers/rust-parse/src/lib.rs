use pumphouse_sdk::{Failure, Message, Outcome};
use serde::Deserialize;

pumphouse_sdk::handler!(handle);

#[derive(Deserialize)]
struct Order {
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    quantity: u64,
    cents: u64,
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    let order: Order = message.json()?;
    if order.items.iter().map(|item| item.quantity * item.cents).sum::<u64>() == 0 {
        return Err(Failure::delivery_error("the order is empty"));
    }
    Ok(Outcome::ack())
}
