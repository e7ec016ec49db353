use pumphouse_sdk::{Failure, Message, Outcome, Request, fetch, secret, setting};
use serde::{Deserialize, Serialize};

pumphouse_sdk::handler!(handle);

#[derive(Deserialize)]
struct Order {
    id: u64,
    shipping: u64,
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    quantity: u64,
    cents: u64,
}

#[derive(Serialize)]
struct Summary {
    id: u64,
    cents: u64,
}

#[derive(Deserialize)]
struct Answer {
    accepted: bool,
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    let order: Order = message.json()?;
    let items: u64 = order.items.iter().map(|item| item.quantity * item.cents).sum();

    let request = Request::post(format!("{}/orders", setting("SERVICE_URL")?))
        .header("authorization", format!("Bearer {}", secret("SERVICE_TOKEN")?))
        .json(&Summary { id: order.id, cents: items + order.shipping })?;
    let answer: Answer = fetch(request)?.error_for_status()?.json()?;
    if !answer.accepted {
        return Err(Failure::delivery_error("the service refused an order"));
    }
    Ok(Outcome::ack())
}
