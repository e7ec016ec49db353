//! A handler with a bug, for tests of dead letters: it fails for invoices without a currency.

use pumphouse_sdk::{Failure, Message, Outcome};
use serde::Deserialize;

pumphouse_sdk::handler!(handle);

#[derive(Deserialize)]
struct Invoice {
    amount: u64,
    currency: Option<String>,
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    let invoice: Invoice = message.json()?;
    let currency = invoice.currency.ok_or("missing key 'currency'")?;
    println!("charged {} {currency}", invoice.amount);
    Ok(Outcome::ack())
}
